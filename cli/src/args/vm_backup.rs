//! `holm vm backup` and `holm vm restore` as typed.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use uuid::Uuid;

use super::value::{BoundedWait, duration};

#[derive(Debug, Args)]
#[command(group(clap::ArgGroup::new("which").required(true).args(["vms", "all"])))]
pub struct Backup {
    /// The names or ids of the VMs.
    #[arg(value_name = "VM")]
    pub vms: Vec<String>,
    /// Back up all VMs that you can see, or those of the project in --project. Fails if a detached volume has data, unless
    /// it is left out of backups.
    #[arg(long)]
    pub all: bool,
    /// With --all, back up the VMs of all projects, even with --project.
    #[arg(long, requires = "all")]
    pub all_projects: bool,
    /// The destination, which is a directory on this machine or `s3://BUCKET/FOLDER`. For S3, set the store's address
    /// in AWS_ENDPOINT_URL, and the credentials in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
    #[arg(long, value_name = "PLACE")]
    pub to: String,
    /// Keep this many backups of each VM in the destination, and delete older ones.
    #[arg(long, value_name = "N", value_parser = super::value::count)]
    pub keep: Option<u32>,
    /// Read the passphrase from this file [default: the variable HOLM_BACKUP_PASSPHRASE, a prompt, or without a terminal
    /// /etc/holm/backup-passphrase].
    #[arg(long, value_name = "FILE")]
    pub passphrase_file: Option<PathBuf>,
    /// The maximum time for which a guest is paused if its node's file system cannot clone the disk.
    #[arg(long, value_name = "DURATION", value_parser = duration, default_value = "60s")]
    pub max_pause: Duration,
    /// Write to the directory even if it is below a mount point from /etc/fstab or systemd that is not mounted.
    #[arg(long)]
    pub allow_unmounted: bool,
}

#[derive(Debug, Args)]
pub struct Restore {
    /// The folder of one backup, as printed by `holm vm backup`. To restore a VM's latest backup, give the parent
    /// folder. For a backup in a repository, use `holm backup restore`. The VM stays in the project of the backup, unless
    /// you add --project.
    #[arg(value_name = "BACKUP", required_unless_present = "abandon")]
    pub from: Option<String>,
    /// Read the passphrase from this file [default: the variable HOLM_BACKUP_PASSPHRASE, a prompt, or without a terminal
    /// /etc/holm/backup-passphrase].
    #[arg(long, value_name = "FILE", conflicts_with = "abandon")]
    pub passphrase_file: Option<PathBuf>,
    /// The name of the VM to create, or to overwrite with --replace-disk [default: the name in the backup].
    #[arg(long, value_name = "NAME")]
    pub name: Option<String>,
    /// Overwrite the root disk and the local volumes of the existing VM with one of its own backups. The VM must be off.
    /// Its current disks move to the trash.
    #[arg(long)]
    pub replace_disk: bool,
    /// With --replace-disk, overwrite only this disk: `root`, or the name of a volume in the backup. You can repeat this option.
    /// Write `volume:root` for a volume named `root`.
    #[arg(long = "only-disk", value_name = "DISK", requires = "replace_disk", conflicts_with = "abandon")]
    pub only_disks: Vec<String>,
    /// Use a backup of the VM with this id. You need this option to choose between VMs that had the same name, or to
    /// overwrite a disk with the backup of another VM.
    #[arg(long, value_name = "ID")]
    pub from_vm: Option<Uuid>,
    /// Abandon the unfinished restore of this VM. If the restore created the VM, the VM is deleted. Otherwise it
    /// keeps its disk.
    #[arg(long, value_name = "VM", conflicts_with_all = ["from", "name", "replace_disk", "from_vm", "node", "off"])]
    pub abandon: Option<String>,
    /// Place the VM only on this node, given by name or id.
    #[arg(long, conflicts_with = "replace_disk")]
    pub node: Option<String>,
    /// Do not start the VM after the restore.
    #[arg(long)]
    pub off: bool,
    #[command(flatten)]
    pub wait: BoundedWait,
}
