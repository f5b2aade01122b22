//! A workflow: an operation that is larger than one job of one VM, such as a drain.
//!
//! Most workflows do their work through other records, which a later request replaces. This record gives the work an id, and keeps
//! its result. It never changes after its end. Clusters before version 8 have none.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::records::operation::{MigrationRequest, Target};
use crate::values::id::{ClusterId, Epoch, NodeId, OperationId, Revision, Timestamp, VmId};
use crate::values::message::Message;
use crate::values::reply::Reason;
use crate::values::secret::Digest;

/// Number of finished workflows that the state keeps.
pub const FINISHED_MAX: usize = 500;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Workflow {
    pub id: OperationId,
    pub task: Task,
    /// None if the work concerns the whole cluster.
    pub project: Option<String>,
    pub target: Target,
    pub actor: String,
    /// The revision that began the workflow. An entry begins at most one.
    pub began: Revision,
    pub started_at: Timestamp,
    /// The VMs of an evacuation, a rebalancing or a return.
    pub vms: Vec<MovedVm>,
    /// The problems of a shutdown or a site file, the changes of a move, or the cells that a rollout has not reached.
    pub notes: Vec<Message>,
    pub end: Option<(Timestamp, Ending)>,
    pub revision: Revision,
    /// Set for [`Task::Adoption`]. From cluster version 9.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub adoption: Option<Box<Adoption>>,
    /// Set for [`Task::CellAdoption`]. From cluster version 10.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cell_adoption: Option<Box<CellAdoption>>,
}

/// A machine that a top has adopted. Only the machine stores its order, which can contain credentials.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CellAdoption {
    pub spare_id: String,
    /// The name of the cell.
    pub name: String,
    pub purpose: Purpose,
    /// The machine reports with this secret. Unless it is a further node, this is also the secret of the cell.
    pub secret: Digest,
    /// After a theft, the digests of the keys of the cell's repositories.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stolen_keys: Vec<Digest>,
    /// The latest report of the machine. Empty before the first.
    pub step: String,
    pub warnings: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Purpose {
    /// `cell` is known when the machine has created its cluster.
    NewCell {
        labels: BTreeMap<String, String>,
        cell: Option<ClusterId>,
    },
    FurtherNode(ClusterId),
    Replacement {
        cell: ClusterId,
        is_stolen: bool,
    },
}

impl Purpose {
    pub fn cell(&self) -> Option<ClusterId> {
        match *self {
            Self::NewCell { cell, .. } => cell,
            Self::FurtherNode(cell) | Self::Replacement { cell, .. } => Some(cell),
        }
    }
}

/// A spare that takes the place of a dead node. Only the spare stores its code and its join token.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Adoption {
    pub old: NodeId,
    /// The name of both nodes.
    pub node: String,
    /// The peer address of the new node.
    pub peer_addr: String,
    pub spare_id: String,
    pub spare_addr: String,
    /// Whether the spare has confirmed its order to join.
    pub is_confirmed: bool,
    /// The VMs that depend on the dead node. After the end, those that were not back.
    pub vms: Vec<VmId>,
}

/// The kind of a workflow, with the records that show its progress.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Task {
    Drain(NodeId),
    /// The VMs that a drain has moved away migrate back.
    Return(NodeId),
    Evacuation(VmId),
    /// `postponed` migrations of the plan could not be queued.
    Rebalance {
        migrates: bool,
        postponed: u32,
    },
    /// By the revision that began the run. Each resumption is a new workflow.
    RollingReboot(Revision),
    Shutdown,
    KeyRotation,
    Move {
        vm: VmId,
        to: ClusterId,
    },
    SiteApplication,
    Rollout {
        number: u32,
        is_undo: bool,
    },
    /// By the id of the upgrade.
    Upgrade(Uuid),
    /// By the node that the spare replaces.
    Adoption(NodeId),
    CellAdoption,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ending {
    Succeeded,
    /// By this caller.
    Cancelled(String),
    /// A later request replaced the work.
    Superseded,
    Failed(Message),
    /// Some VMs have not arrived, or have not stopped.
    Incomplete,
    /// The guests with these names lost their memory in the migrations of a drain.
    GuestsRestarted(Vec<String>),
    TargetDeleted,
    /// The cluster was recovered, and the result was lost.
    Recovered,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MovedVm {
    pub vm: VmId,
    pub stage: MoveStage,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MoveStage {
    /// The leader has not begun the migration.
    Queued,
    Migrating(OperationId),
    /// The VM is placed again. It is meant to leave the given node.
    Placing(Option<NodeId>),
    Arrived,
    Refused(Reason),
    NotMigrated(OperationId),
    NotStarted(Message),
    /// The VM was placed on its former node again.
    Stayed,
    Deleted,
    /// The migration waits for other moves of a rebalancing. It was planned for the placement `epoch`.
    Planned {
        epoch: Epoch,
        to: NodeId,
        options: MigrationRequest,
    },
}

impl MoveStage {
    pub fn is_open(&self) -> bool {
        matches!(self, Self::Queued | Self::Planned { .. } | Self::Migrating(_) | Self::Placing(_))
    }
}

impl Task {
    /// Whether a repeated request continues the running workflow.
    pub fn is_repeatable(self) -> bool {
        matches!(self, Self::Drain(_) | Self::Return(_) | Self::KeyRotation | Self::Rollout { .. })
    }
}
