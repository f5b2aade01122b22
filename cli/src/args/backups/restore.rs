//! `holm backup restore` as typed.

use clap::Args;

use crate::args::value::BoundedWait;

#[derive(Debug, Args)]
pub struct Restore {
    /// The name of a VM for its newest intact backup, or the id of a backup. The VM stays in the project of the backup,
    /// unless you add --project. For a detached volume, write `volume:NAME`.
    #[arg(value_name = "VM|ID", required_unless_present = "all")]
    pub backup: Option<String>,
    /// Restore every VM and detached volume of every project that is missing or has lost its node.
    #[arg(long, conflicts_with_all = ["backup", "name", "replace_disk", "node"])]
    pub all: bool,
    /// The name of the VM or volume to create, or to overwrite with --replace-disk [default: the name in the backup].
    #[arg(long, value_name = "NAME")]
    pub name: Option<String>,
    /// Overwrite the root disk and the local volumes of the existing VM. The VM must be off, unless you add --stop.
    /// Its current disks move to the trash.
    #[arg(long)]
    pub replace_disk: bool,
    /// With --replace-disk, overwrite only this disk: `root`, or the name of a volume in the backup. You can repeat this option.
    /// Write `volume:root` for a volume named `root`.
    #[arg(long = "only-disk", value_name = "DISK", requires = "replace_disk", conflicts_with = "all")]
    pub only_disks: Vec<String>,
    /// With --replace-disk, shut the VM down first.
    #[arg(long, requires = "replace_disk", conflicts_with = "all")]
    pub stop: bool,
    /// Use only the backups in this repository.
    #[arg(long, value_name = "NAME")]
    pub repository: Option<String>,
    /// Place the VM or volume only on this node, given by name or id.
    #[arg(long, conflicts_with = "replace_disk")]
    pub node: Option<String>,
    /// Do not start the VM after the restore.
    #[arg(long)]
    pub off: bool,
    /// Restore a damaged backup with zeros in place of the lost data, and leave the VM off. Fails if any data is lost.
    #[arg(long, conflicts_with = "all")]
    pub salvage: bool,
    #[command(flatten)]
    pub wait: BoundedWait,
}
