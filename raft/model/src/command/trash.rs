//! Commands about the trash, and about the differences between records and files.

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::command::vm::CreateVm;
use crate::records::node_files::{FoundDisk, NodeFiles};
use crate::values::id::{BootId, ImageId, NodeId, Revision, SnapshotId, TrashId, VmId};
use crate::values::resources::Size;

/// Deletes a VM without the trash.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PurgeVm {
    pub vm: VmId,
    pub expected: Option<Revision>,
}

/// Brings the disks of an item back, as a VM or as volumes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoreTrash {
    pub item: TrashId,
    /// The name of the new VM or volume. None keeps the former one.
    pub name: Option<String>,
    /// Replaces the disks of the VM or the volume that still exists.
    pub replaces: bool,
    /// Leaves a new VM off.
    pub off: bool,
    /// The image for the record of a VM whose own image was deleted.
    pub image: Option<ImageId>,
    /// The same for its kernel and its initramfs. From cluster version 8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kernel: Option<ImageId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub initramfs: Option<ImageId>,
    pub admitted: Option<Revision>,
    /// Whether the top has reserved its quota for the item's VM.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_reserved: bool,
}

/// On a top: reserves quota of the actor's project for a VM that returns from a cell's trash, until the cell reports it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReserveQuota {
    pub vm: VmId,
    /// None ends the reservation.
    pub size: Option<Size>,
}

/// Deletes items permanently.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EmptyTrash {
    pub items: Vec<TrashId>,
}

/// The changes in the trash of one node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportTrash {
    pub node: NodeId,
    /// Pending items whose files have arrived, and directories without a record.
    pub found: Vec<TrashContent>,
    pub expired: Vec<TrashId>,
    /// Items of which no file is left.
    pub gone: Vec<TrashId>,
}

/// The files in the directory of one item.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrashContent {
    pub id: TrashId,
    pub disks: Vec<FoundDisk>,
    pub snapshots: Vec<SnapshotId>,
}

/// The result of a node's comparison of its files with the records.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportFiles {
    pub node: NodeId,
    pub boot_id: BootId,
    /// The revision that the node had applied before it looked at the files.
    pub seen: Revision,
    /// VMs whose root disk was found, although the record does not show that.
    pub present: Vec<VmId>,
    /// VMs whose root disk was not found.
    pub missing: Vec<VmId>,
    pub files: NodeFiles,
}

/// Gives an orphan a record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdoptOrphan {
    pub node: NodeId,
    pub orphan: Uuid,
    /// The name of a new volume or snapshot.
    pub name: Option<String>,
    /// The record for a VM that has none.
    pub vm: Option<Box<CreateVm>>,
}

/// Moves an orphan to the trash.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteOrphan {
    pub node: NodeId,
    pub orphan: Uuid,
    /// Powers a running orphan off.
    pub force: bool,
}

/// Lets a node use the file system that it has now, in place of the one that it had.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AcceptStorage {
    pub node: NodeId,
}
