//! `holm trash …` and `holm orphan …` as typed.

use clap::{Args, Subcommand};

use super::project::ListOfProject;
use super::value::BoundedWait;

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// List the deleted and replaced disks that you can still restore, newest first.
    List(List),
    /// Bring back a deleted VM or volume, or the former disks of a VM.
    ///
    /// A deleted VM returns with its settings and its snapshots, and starts if it was running.
    Restore(Restore),
    /// Delete items permanently.
    ///
    /// An item that an open rollout holds is deleted only by its id. One that may be the only copy of a disk needs its name or id.
    Empty(Empty),
}

#[derive(Debug, Args)]
pub struct List {
    /// List only the items with this name. On a top, NAME@CELL or @CELL lists the trash of that cell.
    pub name: Option<String>,
    #[command(flatten)]
    pub projects: ListOfProject,
}

#[derive(Debug, Args)]
pub struct Restore {
    /// The name or id of the item. Add @CELL for an item in a cell.
    pub item: String,
    /// Restore under another name. For the disks of a VM that still exists, this creates a second VM.
    #[arg(long)]
    pub name: Option<String>,
    /// Give the disks back to the VM that had them. Its present disks move to the trash, and a running VM restarts.
    #[arg(long, conflicts_with_all = ["name", "off", "image", "kernel", "initramfs"])]
    pub replace_disk: bool,
    /// Delete the snapshots that only the item has, if the restore cannot bring them back.
    #[arg(long)]
    pub discard_snapshots: bool,
    /// Leave the restored VM off.
    #[arg(long)]
    pub off: bool,
    /// The image to record for a VM whose own image was deleted. It does not change the data.
    #[arg(long)]
    pub image: Option<String>,
    /// The kernel for a VM whose own kernel was deleted.
    #[arg(long, value_name = "IMAGE")]
    pub kernel: Option<String>,
    /// The initramfs for a VM whose own initramfs was deleted.
    #[arg(long, value_name = "IMAGE")]
    pub initramfs: Option<String>,
    #[command(flatten)]
    pub wait: BoundedWait,
}

#[derive(Debug, Args)]
pub struct Empty {
    /// The name or id of one item [default: all items of the project].
    pub item: Option<String>,
    /// Delete the items of all projects.
    #[arg(long, conflicts_with = "item")]
    pub all_projects: bool,
}

#[derive(Debug, Subcommand)]
pub enum OrphanVerb {
    /// List the VMs, volumes and snapshots that nodes have without a record.
    List,
    /// Give an orphan a record, so that you can use it again.
    ///
    /// A VM that has a record moves to the orphan's node, and the files on its former node move to the trash. A running guest is
    /// not interrupted.
    Adopt(Adopt),
    /// Move an orphan to the trash.
    Delete(DeleteOrphan),
}

#[derive(Debug, Args)]
pub struct Orphan {
    /// The id or name of the orphan.
    pub orphan: String,
    /// The node, if several nodes have this orphan.
    #[arg(long)]
    pub node: Option<String>,
}

#[derive(Debug, Args)]
pub struct Adopt {
    #[command(flatten)]
    pub target: Orphan,
    /// The name for a VM, a volume or a snapshot that has no record.
    #[arg(long)]
    pub name: Option<String>,
    /// The image that the VM was created from. A VM without a record needs it.
    #[arg(long)]
    pub image: Option<String>,
    /// The kernel that the VM has booted with, unless Holm finds it by its checksum.
    #[arg(long, value_name = "IMAGE", requires = "image")]
    pub kernel: Option<String>,
    /// The initramfs that the VM has booted with, unless Holm finds it by its checksum.
    #[arg(long, value_name = "IMAGE", requires = "image")]
    pub initramfs: Option<String>,
    /// Give the VM no seed, even if neither its latest run nor its image shows that it had none.
    #[arg(long, requires = "image")]
    pub no_seed: bool,
}

#[derive(Debug, Args)]
pub struct DeleteOrphan {
    #[command(flatten)]
    pub target: Orphan,
    /// Power the VM off if it is running.
    #[arg(long)]
    pub force: bool,
}
