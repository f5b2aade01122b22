//! The reasons why a step on a resource fails.

use std::io;
use std::path::PathBuf;

use holm_model::DiskId;

use super::Unavailable;
use crate::{disk, storage};

/// Why a resource was not observed or changed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
    /// A program has reported a failure. `command` has no options, because one of them is a secret.
    #[error("`{command}` failed: {output}")]
    Failed { command: String, exit_code: Option<i32>, output: String },
    #[error(
        "`{command}` did not finish within {limit_s} s. Run `dmesg` on the node to see whether a disk hangs"
    )]
    TimedOut { command: String, limit_s: u64 },
    #[error("cannot run `{command}`")]
    Spawn {
        command: String,
        #[source]
        source: io::Error,
    },
    #[error("an earlier change of the VM's DRBD resource has not finished yet")]
    Busy,
    /// The files cannot continue the data that this primary has served. The node must step down first.
    #[error("DRBD cannot continue with the copy of disk {disk} while the VM runs: {reason}")]
    AttachRefused { disk: DiskId, reason: String },
    #[error("the DRBD devices of slot {slot} still belong to the resource {resource}")]
    SlotInUse { slot: u16, resource: String },
    #[error("disk {0} is still open, so it cannot leave the DRBD resource")]
    Open(DiskId),
    #[error("disk {0} is not attached to DRBD on this node")]
    NotAttached(DiskId),
    #[error("disk {0} is still attached to DRBD on this node")]
    StillAttached(DiskId),
    #[error("the VM has no DRBD resource on this node")]
    NotConfigured,
    #[error("the DRBD resource must be disconnected first")]
    NotStandAlone,
    #[error("the DRBD resource is not connected")]
    NotConnected,
    #[error("the other node does not acknowledge writes at the moment")]
    PeerSilent,
    #[error("disk {0} cannot grow until the other node has enlarged its copy")]
    PeerTooSmall(DiskId),
    #[error(
        "the copy of disk {0} on this node is incomplete, because its resynchronisation did not finish. \
         Use the other copy, or restore a backup"
    )]
    Inconsistent(DiskId),
    #[error("the file of disk {0} is missing from this node. Use the other copy, or restore a backup")]
    MissingDisk(DiskId),
    #[error(
        "the root disk is a qcow2 file that the first release created, and only raw disks can have two copies. \
         Run `holm vm set --copies 1` for this VM"
    )]
    Qcow2,
    #[error(
        "the VM has two root disks on this node, {} and {}. Move the outdated file to another directory",
        plain.display(),
        copied.display()
    )]
    TwoRootDisks { plain: PathBuf, copied: PathBuf },
    #[error(
        "the copies of disk {disk} differ, and this node lacks the space to keep its version before the repair. \
         Free {mib} MiB on it"
    )]
    NoSpaceForDifferences { disk: DiskId, mib: u64 },
    #[error("cannot understand this line of /proc/drbd: {0}")]
    UnknownStatus(String),
    #[error("cannot set up a loop device")]
    Loop(#[source] io::Error),
    #[error(transparent)]
    Create(#[from] disk::Error),
    #[error(transparent)]
    Storage(#[from] storage::Error),
    #[error("cannot read or write a file of the copy")]
    Io(#[from] io::Error),
}

impl Error {
    /// The exit code of the program that failed.
    pub(super) fn exit_code(&self) -> Option<i32> {
        match self {
            Self::Failed { exit_code, .. } => *exit_code,
            _ => None,
        }
    }
}
