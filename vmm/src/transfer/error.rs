//! The reasons why a transfer ends early.

use std::io;
use std::time::Duration;

use holm_model::{DiskId, Epoch};

use crate::disk_floor::Shortage;
use crate::storage;

/// Why the disks were not transferred.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("the connection to the other node failed: {0}")]
    Link(io::Error),
    #[error("the connection to the other node was closed")]
    Closed,
    #[error("the other node did not respond for {} s", .0.as_secs())]
    Silent(Duration),
    #[error("the copy of the disks made no progress for {} s. Check the storage of both nodes", .0.as_secs())]
    Stalled(Duration),
    #[error("data was damaged on its way between the nodes")]
    Damaged,
    #[error("a newer connection has taken over the copy of the disks")]
    Superseded,
    #[error("the other node uses an incompatible protocol for disks. Install the same release on both nodes")]
    Version,
    #[error("the other node sent an invalid message: {0}")]
    Invalid(&'static str),
    /// The destination's error, as the sender gets it.
    #[error("{reason}")]
    Refused { reason: String, is_interruption: bool },
    #[error(
        "the destination already has a file for volume {0}, and a migration never replaces such a file. \
         Move `volumes/{0}.img` out of that node's directory of VMs, or choose another node"
    )]
    VolumeExists(DiskId),
    #[error("the destination has not yet deleted its earlier copy of volume {0}. Try again")]
    NotCleanedUp(DiskId),
    #[error("a node has not yet removed its replicated copy of the VM's disks. Try again")]
    HasCopy,
    #[error("the destination already uses epoch {0} of the VM for other disks")]
    EpochInUse(Epoch),
    #[error("the VM may have written to its disks since their copy was completed. Start the migration again")]
    Outdated,
    #[error("a disk of the VM was changed or replaced during the copy. Start the migration again")]
    Changed,
    #[error("the VM's disks on this node are an incomplete copy")]
    Incomplete,
    #[error("cannot read or write a disk file: {0}")]
    Io(io::Error),
    #[error(transparent)]
    NoSpace(#[from] Shortage),
    #[error(transparent)]
    Storage(storage::Error),
}

impl Error {
    /// Whether a new connection can resume the transfer. Other errors would only happen again.
    pub fn is_interruption(&self) -> bool {
        match self {
            Self::Refused { is_interruption, .. } => *is_interruption,
            Self::Link(_) | Self::Closed | Self::Silent(_) | Self::Stalled(_) | Self::Damaged => true,
            Self::Superseded | Self::NotCleanedUp(_) | Self::HasCopy => true,
            _ => false,
        }
    }

    /// The message with all its causes.
    pub(super) fn full_text(&self) -> String {
        let causes = std::iter::successors(Some(self as &dyn std::error::Error), |error| error.source());
        causes.map(ToString::to_string).collect::<Vec<_>>().join(": ")
    }
}

impl From<storage::Error> for Error {
    fn from(error: storage::Error) -> Self {
        match error {
            storage::Error::Io(error) => Self::Io(error),
            storage::Error::NoSpace(shortage) => Self::NoSpace(shortage),
            other => Self::Storage(other),
        }
    }
}

impl From<tokio::task::JoinError> for Error {
    fn from(error: tokio::task::JoinError) -> Self {
        Self::Io(io::Error::other(error))
    }
}

impl From<io::Error> for Error {
    fn from(error: io::Error) -> Self {
        Self::Io(error)
    }
}
