//! `holm volume …`, `holm disk …`, `holm vm attach` and `holm vm detach` as typed.

use clap::{ArgGroup, Args, Subcommand, ValueEnum};

use super::delete;
use super::project::ListOfProject;
use super::value::{BoundedWait, disk_gib};

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Create a local volume, or register shared storage as a volume.
    ///
    /// A local volume gets its node when you first attach it, and moves only when its VM migrates. To use a volume, run
    /// `holm vm attach` or `holm vm create --volume`.
    Create(Create),
    /// List the volumes.
    List(ListOfProject),
    /// Show a volume and the VMs that use it.
    Show(Target),
    /// Leave a local volume out of backups, or include it again.
    ///
    /// A restore never overwrites a volume that is left out, and its last backup does not expire.
    /// Snapshots, clones and second copies still include the volume.
    Set(Set),
    /// Grow a local volume, also while its VM is running.
    Resize(Resize),
    /// Delete volumes that no VM uses.
    ///
    /// A shared volume is only unregistered, and its data is kept. Deleting a local volume requires --delete-data.
    Delete(Delete),
}

#[derive(Debug, Subcommand)]
pub enum DiskVerb {
    /// List the root disks and local volumes, with their sizes and nodes.
    List(ListOfProject),
}

#[derive(Debug, Args)]
pub struct Target {
    /// The name or id of the volume.
    pub volume: String,
}

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("storage").required(true).multiple(true).args(["size_gib", "image", "path"])))]
pub struct Create {
    /// The name. Use 1 to 63 letters, digits, `-`, `_` and `.`.
    pub name: String,
    /// Create a local volume of this size, for example `100G`. A number without a unit means GiB.
    #[arg(long = "size", value_name = "SIZE", value_parser = disk_gib, conflicts_with_all = ["path", "read_only", "lock"])]
    pub size_gib: Option<u64>,
    /// Create a local volume with the data of this image. Without --size, it has the size of the image.
    #[arg(long, conflicts_with_all = ["path", "read_only", "lock"])]
    pub image: Option<String>,
    /// Register shared storage, without changing its data. The path must be the same on every node, for example
    /// `/dev/disk/by-id/wwn-0x5000c5`. This requires the administrator role.
    #[arg(long)]
    pub path: Option<String>,
    /// Allow any number of VMs to read a shared volume, and none to write to it. A read-only volume does not need a lock.
    #[arg(long, conflicts_with = "lock")]
    pub read_only: bool,
    /// How shared storage blocks writes from a node that has lost the volume.
    #[arg(long, value_enum, default_value_t = Lock::None)]
    pub lock: Lock,
    /// Leave the local volume out of the backups of its VM.
    #[arg(long, conflicts_with = "path")]
    pub no_backup: bool,
}

#[derive(Debug, Args)]
pub struct Set {
    /// The name or id of the volume.
    pub volume: String,
    /// Whether the backups of its VM include the volume.
    #[arg(long, value_enum)]
    pub backup: Backup,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Backup {
    On,
    Off,
}

#[derive(Debug, Args)]
pub struct Resize {
    /// The name or id of the volume.
    pub volume: String,
    /// The new size, for example `200G`. A number without a unit means GiB. A volume cannot shrink.
    #[arg(long = "size", value_name = "SIZE", value_parser = disk_gib)]
    pub size_gib: u64,
    #[command(flatten)]
    pub wait: BoundedWait,
}

#[derive(Debug, Args)]
#[group(id = "delete_volumes")]
pub struct Delete {
    #[command(flatten)]
    pub volumes: delete::Delete,
    /// Move the data of local volumes to the trash. You cannot use this option for a shared volume.
    #[arg(long)]
    pub delete_data: bool,
    /// Delete the data at once, instead of moving it to the trash.
    #[arg(long, requires = "delete_data")]
    pub purge: bool,
    #[command(flatten)]
    pub wait: BoundedWait,
}

#[derive(Debug, Args)]
pub struct Attachment {
    /// The name or id of the VM.
    pub vm: String,
    /// The name or id of the volume.
    pub volume: String,
    #[command(flatten)]
    pub wait: BoundedWait,
}

/// How the storage locks out a former writer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Lock {
    /// No lock. Use this for pinned VMs.
    None,
    /// A SCSI-3 persistent reservation on the disk. Failover VMs require this lock.
    PersistentReservation,
}
