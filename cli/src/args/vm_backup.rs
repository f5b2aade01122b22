//! `holm vm backup` and `holm vm restore` as typed.

use std::time::Duration;

use clap::Args;
use uuid::Uuid;

use super::value::{BoundedWait, duration};

#[derive(Debug, Args)]
#[command(group(clap::ArgGroup::new("which").required(true).args(["vms", "all"])))]
pub struct Backup {
    /// Names or ids.
    #[arg(value_name = "VM")]
    pub vms: Vec<String>,
    /// Save all VMs of the project.
    #[arg(long)]
    pub all: bool,
    /// With --all: the VMs of all projects.
    #[arg(long, requires = "all")]
    pub all_projects: bool,
    /// A directory of this machine, or `s3://BUCKET/FOLDER`. The address of the store is read from AWS_ENDPOINT_URL, its
    /// credentials from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
    #[arg(long, value_name = "PLACE")]
    pub to: String,
    /// Keep so many backups of each VM there, and delete older ones.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    pub keep: Option<u32>,
    /// How long a guest may be paused at most, where the file system of its node cannot clone its disk.
    #[arg(long, value_name = "DURATION", value_parser = duration, default_value = "60s")]
    pub max_pause: Duration,
    /// Write to the directory even if it is below a mount point of /etc/fstab or systemd that is not mounted.
    #[arg(long)]
    pub allow_unmounted: bool,
}

#[derive(Debug, Args)]
pub struct Restore {
    /// The folder of one backup, as `holm vm backup` printed it, or the folder above it for the latest backup of the VM.
    #[arg(value_name = "BACKUP", required_unless_present = "abandon")]
    pub from: Option<String>,
    /// The name of the VM to create, or with --replace-disk to overwrite [default: the name in the backup].
    #[arg(long, value_name = "NAME")]
    pub name: Option<String>,
    /// Overwrite the disk of the existing VM, which must be off, with one of its own backups.
    #[arg(long)]
    pub replace_disk: bool,
    /// Use a backup of the VM with this id. Needed to choose between VMs that had the same name, and to overwrite a disk with
    /// the backup of another VM.
    #[arg(long, value_name = "ID")]
    pub from_vm: Option<Uuid>,
    /// Give up the unfinished restore of this VM. A VM that the restore created is deleted, and any other keeps its disk.
    #[arg(long, value_name = "VM", conflicts_with_all = ["from", "name", "replace_disk", "from_vm", "node", "off"])]
    pub abandon: Option<String>,
    /// Place the VM on this node only, by name or id.
    #[arg(long, conflicts_with = "replace_disk")]
    pub node: Option<String>,
    /// Leave the VM off.
    #[arg(long)]
    pub off: bool,
    #[command(flatten)]
    pub wait: BoundedWait,
}
