//! Commands about the copies of a VM's disks.

use serde::{Deserialize, Serialize};

use crate::records::mirror::record::{AttachmentId, Change, Generation};
use crate::values::id::{DiskId, NodeId, OperationId, Revision, SnapshotId, VmId};
use crate::values::message::Message;

/// A member's change of a mirror. Apply refuses it unless the record still has `generation`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangeMirror {
    pub vm: VmId,
    pub node: NodeId,
    pub generation: Generation,
    pub change: MirrorChange,
}

/// The changes that members make.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MirrorChange {
    /// A change that [`crate::mirror::plan`] has decided.
    Planned(Change),
    /// The only current copy has attached all disks. `pristine` lists those that the other node can create by itself.
    Seeded { attachment: AttachmentId, pristine: Vec<DiskId> },
    /// The owner has dropped its peer, and the mirror takes the VM's present list of disks.
    SetDisks,
    /// The owner has dropped its peer and has no guest. The files may now be replaced, or leave the mirror.
    GoOffline,
    /// The owner has moved the files of an offline mirror back into the VM's directory.
    Dissolve,
}

/// A member's report that does not affect which copy is current.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportMirror {
    pub vm: VmId,
    pub node: NodeId,
    pub report: MirrorReport,
}

/// The reports of members.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MirrorReport {
    /// Why the node cannot use its copy, or None when it can again.
    Problem(Option<String>),
    /// Why the node cannot replicate although its copy is usable, or None when it can again.
    Obstacle(Option<String>),
    /// The node durably holds the files of a snapshot.
    HasSnapshot(SnapshotId),
    /// The node no longer finds the files of a snapshot.
    LacksSnapshot(SnapshotId),
    /// The owner has compared all blocks.
    Verified { operation: OperationId, differing_bytes: u64 },
    /// The node has saved its version of all blocks that this verification has marked.
    SavedBlocks(OperationId),
}

/// The leader's choice of a node for a copy that is missing or dropped.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlaceCopy {
    /// Revision of the sender's `BeginLeadership`.
    pub leadership: Revision,
    pub vm: VmId,
    /// The node of the dropped member, which can be [`crate::mirror::NO_NODE`].
    pub replaces: NodeId,
    pub choice: CopyChoice,
}

/// The result of the search for a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CopyChoice {
    Node(NodeId),
    /// No node fits, for this reason.
    Refused(Message),
}

/// Begins a comparison of the copies, for a user or for the schedule.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VerifyCopies {
    pub vm: VmId,
}

/// An operator declares the copy on `node` to be the current one. Writes that only the other copy has are lost.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeepCopy {
    pub vm: VmId,
    pub node: NodeId,
    pub accept_data_loss: bool,
    pub expected: Option<Revision>,
}
