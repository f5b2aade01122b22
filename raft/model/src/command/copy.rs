//! Commands that copy a VM, replace its root disk, or boot it from another image.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::values::id::{ImageId, NodeId, OperationId, Revision, SnapshotId, VmId};

/// Creates a VM on the node of `source`, and begins the job that copies the disks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CloneVm {
    pub id: VmId,
    pub name: String,
    pub source: VmId,
    pub snapshot: Option<SnapshotId>,
    /// Whether the clone stays off when it has its disks.
    pub off: bool,
    /// Whether the guest gets the user data even if the source may already have run it.
    pub runs_user_data: bool,
    /// As in [`CreateVm`](super::CreateVm).
    pub admitted: Option<Revision>,
    /// The revision that the source must have.
    pub expected: Option<Revision>,
}

/// Begins the job that stores the root disk of a VM or of its snapshot as a new image.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateVmImage {
    pub id: ImageId,
    pub name: String,
    pub vm: VmId,
    pub snapshot: Option<SnapshotId>,
    pub expected: Option<Revision>,
    /// Properties in addition to those of the VM's image.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub properties: BTreeMap<String, String>,
}

/// Reports that a node has stored the bytes of a new image. This creates the image and ends its job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VmImageStored {
    pub operation: OperationId,
    pub node: NodeId,
    pub size_bytes: u64,
    pub sha256: String,
}

/// Begins the job that replaces the root disk of a VM.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RebuildVm {
    pub vm: VmId,
    pub image: ImageId,
    pub expected: Option<Revision>,
}

/// Begins or ends the rescue of a VM, and boots the VM.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetVmRescue {
    pub vm: VmId,
    /// The image to boot. None ends the rescue.
    pub image: Option<ImageId>,
    /// As in [`SetVmPower`](super::SetVmPower).
    pub admitted: Option<Revision>,
    pub expected: Option<Revision>,
}
