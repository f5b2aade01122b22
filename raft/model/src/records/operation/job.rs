//! Jobs: the operations that a VM's node performs without a client.

use serde::{Deserialize, Serialize};

use super::copy::{CaptureImage, CloneDisks, RebuildRoot, RestoreDisks};
use crate::records::disk_snapshot::{RevertToSnapshot, TakeSnapshot};
use crate::values::id::SnapshotId;

/// The kind of a job, with its data.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Job {
    /// Takes a snapshot of the VM.
    Snapshot(TakeSnapshot),

    /// Replaces the VM's disks with those of a snapshot.
    Revert(RevertToSnapshot),

    /// Gives a new VM copies of the disks of another VM.
    Clone(CloneDisks),

    /// Replaces the VM's root disk with a new one.
    Rebuild(RebuildRoot),

    /// Stores the VM's root disk as a new image.
    Image(CaptureImage),
    /// Gives the VM the disks of an item in the trash.
    RestoreTrash(RestoreDisks),
}

/// The end of a job, as its node reports it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum JobResult {
    Done,
    /// The node has given up and removed its unfinished files. The reason comes from the host.
    Failed {
        reason: String,
    },
    /// As `Failed`, because the file system lacks space. From cluster version 7.
    NoSpace {
        reason: String,
    },
}

impl Job {
    /// The name of the kind.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Snapshot { .. } => "snapshot",
            Self::Revert { .. } => "snapshot-restore",

            Self::Clone { .. } => "clone",
            Self::Rebuild { .. } => "rebuild",
            Self::Image(_) => "image",
            Self::RestoreTrash(_) => "trash-restore",
        }
    }

    /// The snapshot that the job reads, which cannot be deleted meanwhile.
    pub fn source_snapshot(&self) -> Option<SnapshotId> {
        match self {
            Self::Snapshot(_) => None,
            Self::Revert(job) => Some(job.snapshot),

            Self::Clone(CloneDisks { snapshot, .. }) | Self::Image(CaptureImage { snapshot, .. }) => {
                snapshot.as_ref().map(|snapshot| snapshot.id)
            }
            Self::Rebuild { .. } | Self::RestoreTrash(_) => None,
        }
    }

    /// Whether the job writes the VM's disks, so that the VM must not run meanwhile.
    pub fn needs_vm_off(&self) -> bool {
        matches!(
            self,
            Self::Revert { .. } | Self::Clone { .. } | Self::Rebuild { .. } | Self::RestoreTrash(_)
        )
    }

    /// Whether the VM has no data without the job, and is deleted if the job does not succeed.
    pub fn creates_vm(&self) -> bool {
        matches!(self, Self::Clone { .. } | Self::RestoreTrash(RestoreDisks { creates_vm: true, .. }))
    }
}
