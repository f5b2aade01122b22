//! `holm volume …` as typed.

use clap::{Args, Subcommand, ValueEnum};

use super::delete::Delete;
use super::project::ListOfProject;

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Register shared storage as a volume, for use with `holm vm create --volume`.
    ///
    /// Every node must be able to reach the storage. The command does not change its data.
    Create(Create),
    /// List the volumes.
    List(ListOfProject),
    /// Show a volume and the VMs that use it.
    Show(Target),
    /// Unregister a volume that no VM uses. Its data is kept.
    Delete(Delete),
}

#[derive(Debug, Args)]
pub struct Target {
    /// The name or id of the volume.
    pub volume: String,
}

#[derive(Debug, Args)]
pub struct Create {
    /// The name. Use 1 to 63 letters, digits, `-`, `_` and `.`.
    pub name: String,
    /// The path of the storage, which must be the same on every node, for example `/dev/disk/by-id/wwn-0x5000c5`.
    #[arg(long)]
    pub path: String,
    /// Allow any number of VMs to read the volume, and none to write to it. A read-only volume does not need a lock.
    #[arg(long, conflicts_with = "lock")]
    pub read_only: bool,
    /// How the storage blocks writes from a node that has lost the volume.
    #[arg(long, value_enum, default_value_t = Lock::None)]
    pub lock: Lock,
}

/// How the storage locks out a former writer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Lock {
    /// No lock. Use this for pinned VMs.
    None,
    /// A SCSI-3 persistent reservation on the disk. Failover VMs require this lock.
    PersistentReservation,
}
