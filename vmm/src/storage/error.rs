//! The reasons why a call to the storage fails.

use std::io;
use std::time::Duration;

use holm_model::{DiskId, SnapshotId};

use crate::disk_floor::Shortage;
use crate::{disk, hypervisor};

/// Why a disk was not captured, copied or changed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("the VM's state is unknown: {0}")]
    Unknown(String),
    /// The epoch has ended on this host.
    #[error("the VM was moved or deleted, so its disks on this node are outdated")]
    Moved,
    /// The directory has the disks of another epoch.
    #[error("{0}")]
    Occupied(String),
    #[error("no record permits the replacement of disk {0}")]
    NotPermitted(DiskId),
    #[error("the VM is still running. Stop it first")]
    Running,
    #[error("cannot pause the guest")]
    Pause(#[source] hypervisor::Error),
    /// The write would go below the free space floor.
    #[error(transparent)]
    NoSpace(#[from] Shortage),
    /// Refused before the guest was paused.
    #[error(
        "the guest was not paused, because the pause would take about {} s and the limit is {} s",
        estimate.as_secs() + 1,
        limit.as_secs()
    )]
    WouldTakeTooLong { estimate: Duration, limit: Duration },
    #[error("the guest was resumed after the limit of {} s, before the copy of its disk was complete", .0.as_secs())]
    TooLong(Duration),
    #[error("the VM was started or stopped during the copy")]
    Changed,
    #[error("the copy was cancelled")]
    Cancelled,
    /// The cluster records that this disk exists, or a [`Target`](super::Target) names a disk that was not captured.
    #[error("the file of disk {0} is missing from this node")]
    MissingDisk(DiskId),
    #[error("the files of snapshot {0} are missing from this node")]
    MissingSnapshot(SnapshotId),
    #[error("the source is a disk of {source_bytes} bytes, which does not fit into {size_gib} GiB")]
    TooSmall { source_bytes: u64, size_gib: u64 },
    #[error(
        "the root disk is a qcow2 file that the first release created, and such a disk cannot grow. \
         Attach a volume instead"
    )]
    Qcow2,
    #[error("cannot read or write a disk file")]
    Io(#[from] io::Error),
    /// A file operation in the VM's directory failed.
    #[error(transparent)]
    Directory(hypervisor::Error),
}

impl From<disk::Error> for Error {
    fn from(error: disk::Error) -> Self {
        match error {
            disk::Error::TooSmall { image_bytes, disk_gib } => {
                Self::TooSmall { source_bytes: image_bytes, size_gib: disk_gib }
            }
            disk::Error::TableFull { .. } | disk::Error::NotQcow2 => Self::Qcow2,
            disk::Error::NoSpace(shortage) => Self::NoSpace(shortage),
            disk::Error::Superseded => Self::Cancelled,
            disk::Error::Io(error) => Self::Io(error),
        }
    }
}

/// For a driver that prepares the disks of a run.
impl From<Error> for hypervisor::Error {
    fn from(error: Error) -> Self {
        match error {
            Error::Pause(error) | Error::Directory(error) => error,
            Error::Unknown(reason) => Self::Unknown(reason),
            Error::Occupied(reason) => Self::NotYet(reason),
            Error::Moved | Error::Running => Self::Refused(error.to_string()),
            Error::Io(cause) => Self::BuildFailed(format!("cannot read or write a disk file: {cause}")),
            other => Self::BuildFailed(other.to_string()),
        }
    }
}
