//! Commands that apply to operations of every kind. Each kind has its own command that begins it.

use serde::{Deserialize, Serialize};

use crate::records::operation::JobResult;
use crate::records::vm::LostData;
use crate::values::id::{NodeId, OperationId, Revision};

/// Records a milestone that the operation's node has reached. Progress between milestones stays out of the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdvanceOperation {
    pub operation: OperationId,
    pub node: NodeId,
    pub milestone: Milestone,
    /// With the `Commit` of a restore, the data that its disks lack. From cluster version 8.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub losses: Vec<LostData>,
}

/// A point in an operation that the log must order against a cancellation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Milestone {
    /// The node is about to make a change that cannot be undone.
    Commit,
    /// The node has durably completed the work.
    Succeed,
}

/// Ends a running operation without its result.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CancelOperation {
    pub operation: OperationId,
    /// Allows cancelling an operation that is committing.
    pub force: bool,
    /// Whether the client gave up because its input is damaged. The operation then counts as failed.
    pub damaged_input: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expected: Option<Revision>,
}

/// Reports the end of a job from the node that performed it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FinishJob {
    pub operation: OperationId,
    pub node: NodeId,
    pub result: JobResult,
}
