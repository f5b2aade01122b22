//! `holm vm backup` and `holm vm restore` as typed.

use std::time::Duration;

use clap::Args;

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
    /// The folder of a backup, or of a VM with several, of which the latest is taken; as `holm vm backup` printed it.
    #[arg(value_name = "BACKUP")]
    pub from: String,
    /// The name of the new VM [default: the name it had].
    #[arg(long, value_name = "NAME", conflicts_with = "replace_disk")]
    pub name: Option<String>,
    /// Put the disk back into the VM that has the name, which must be off, in place of the disk that it has now.
    #[arg(long)]
    pub replace_disk: bool,
    /// Place the VM on this node only, by name or id.
    #[arg(long, conflicts_with = "replace_disk")]
    pub node: Option<String>,
    /// Leave the VM off.
    #[arg(long)]
    pub off: bool,
    #[command(flatten)]
    pub wait: BoundedWait,
}
