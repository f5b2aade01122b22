//! The two copies of a VM's disks, which DRBD keeps equal (FENCING.md, rules 26 to 39).
//!
//! One DRBD resource holds the root disk and all local volumes of a VM, so they share one [`Record`]. [`plan`] decides a
//! node's steps from that record. A disk enters the mirror in three stages:
//!
//! ```text
//! Seeding ── Seeded, from the node with the data ──► Pristine ── the first Admit ──► InUse
//!    └───────────────────────────────────────────────────────────────────────────────┘
//! ```

mod facts;
pub mod plan;
mod policy;
pub mod record;
pub mod rule;
pub mod status;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

pub use self::facts::{MeshKey, ReplicationFacts};
pub use self::policy::{REPLACE_AFTER_MS, RESYNC_RATE_BYTES_PER_S, ReplicationPolicy, VERIFY_EVERY_MS};
use self::record::{CopyState, Member, Record};
use crate::values::id::{DiskId, NodeId, OperationId, Revision, SnapshotId, Timestamp};
use crate::values::message::Message;

/// The node of a copy that has not been placed. No node has this id.
pub const NO_NODE: NodeId = NodeId(0);
/// The TCP port of slot 0.
pub const FIRST_PORT: u16 = 17_000;
/// The number of slots, and therefore the most replicated VMs in a cluster.
pub const SLOTS: u16 = 1_000;
/// The DRBD volume numbers of one VM. Detached volumes keep theirs until the guest has released them.
pub const NUMBERS: u8 = 64;

/// The replication of one VM. It exists from the first placement until the VM is deleted or has one plain copy again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mirror {
    /// The revision that created this record.
    pub began: Revision,
    /// Selects the TCP port and the device numbers. Unique in the cluster.
    pub slot: u16,
    /// Its owner, destination and `run` follow the VM. A member can be [`NO_NODE`], or a node that was removed.
    pub record: Record,
    pub disks: Vec<MirroredDisk>,
    /// Whether DRBD has taken over the VM's files. Until then they end with the VM's claim, as those of any other VM.
    pub is_established: bool,
    /// Whether the owner keeps DRBD away from the files, so that they can be replaced or leave the mirror.
    pub is_offline: bool,
    /// Whether a verification has found differences, which the next resynchronisation repairs.
    pub needs_repair: bool,
    /// The members that have yet to save the blocks which a verification may mark. They are not admitted until then, because that
    /// would overwrite the blocks. It needs `Feature::SavedBlocks`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub unsaved_blocks: BTreeMap<NodeId, OperationId>,
    /// The running resynchronisation or verification. It does not block actions, so it is not the VM's `operation`.
    pub operation: Option<OperationId>,
    pub verification: Option<Verification>,
    /// When the copies were last compared, or when this record was created.
    pub checked_at: Timestamp,
    /// When each member that is not verified lost that state, or was chosen.
    pub behind_since: BTreeMap<NodeId, Timestamp>,
    /// Why a member cannot use its copy, as it has reported.
    pub problems: BTreeMap<NodeId, String>,
    /// Why a member whose own copy is usable cannot keep the other one equal, as it has reported.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub obstacles: BTreeMap<NodeId, String>,
    /// Why no node was found for a missing copy.
    pub refusal: Option<Message>,
    /// The members that hold the files of each ready snapshot.
    pub snapshots: BTreeMap<SnapshotId, BTreeSet<NodeId>>,
    /// The space in GiB that counts against each member, besides the claim and the records of volumes and snapshots.
    pub charged: BTreeMap<NodeId, u64>,
}

/// The root disk or a local volume in a mirror.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MirroredDisk {
    pub id: DiskId,
    /// The volume number in the DRBD resource.
    pub number: u8,
    pub size_gib: u64,
    /// The revision that declared one node's file to be the content of this disk. Copies of another lineage are unrelated.
    pub lineage: Revision,
    pub stage: Stage,
}

/// How a node gets the first copy of a lineage.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stage {
    /// The file of the only current copy becomes the content. The other node waits, and keeps its older copy.
    Seeding {
        /// Whether an operator chose the copy. A missing file is then an error, and is not created from the image.
        is_forced: bool,
    },
    /// The content began as the VM's image, or blank for a volume, and the nodes have never connected. The other node
    /// creates the same file, so that only the guest's writes travel.
    Pristine,
    /// A new copy begins empty and receives all data.
    InUse,
}

/// The result of the latest comparison of the copies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Verification {
    pub at: Timestamp,
    pub differing_bytes: u64,
}

/// The data of an operation on a mirror.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MirrorWork {
    /// The copy on this node catches up.
    Resync(NodeId),
    Verify,
}

impl Mirror {
    pub fn port(&self) -> u16 {
        FIRST_PORT + self.slot
    }

    /// The members that have a node.
    pub fn members(&self) -> impl Iterator<Item = Member> {
        self.record.members.into_iter().filter(|member| member.node != NO_NODE)
    }

    pub fn has_member(&self, node: NodeId) -> bool {
        self.members().any(|member| member.node == node)
    }

    /// The member that is not on `node`, if `node` is a member and the other copy has a node.
    pub fn other_than(&self, node: NodeId) -> Option<Member> {
        self.record.pair(node).map(|(_, other)| other).filter(|other| other.node != NO_NODE)
    }

    /// The dropped member. Its node can be [`NO_NODE`].
    pub fn dropped(&self) -> Option<Member> {
        self.record.members.into_iter().find(|member| member.state == CopyState::Dropped)
    }

    pub fn disk(&self, id: DiskId) -> Option<&MirroredDisk> {
        self.disks.iter().find(|disk| disk.id == id)
    }

    pub fn is_seeding(&self) -> bool {
        self.disks.iter().any(|disk| matches!(disk.stage, Stage::Seeding { .. }))
    }

    /// Whether the record shows that the copy on `node` may run the VM without the other one.
    pub fn stands_alone(&self, node: NodeId) -> bool {
        let is_proven = |(own, other): (Member, Member)| {
            own.state == CopyState::Verified || other.state == CopyState::Dropped || self.record.clean
        };
        !self.record.in_doubt && self.record.pair(node).is_some_and(is_proven)
    }

    /// Whether either copy could run the VM alone.
    pub fn is_redundant(&self) -> bool {
        !self.record.in_doubt && (self.record.both_verified() || self.record.clean)
    }
}
