//! Commands of a [rolling reboot](crate::rolling_reboot).

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::command::node::DrainRequest;
use crate::records::host_update::{UpdateOrder, UpdateReport};
use crate::records::node::{DrainMigration, DrainPinned};
use crate::records::rolling_reboot::RebootOptions;
use crate::values::id::{BootId, Incarnation, NodeId, Revision};
use crate::values::message::Message;

/// Begins a rolling reboot in place of any that has ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BeginReboot {
    pub nodes: Vec<NodeId>,
    pub options: RebootOptions,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub update: Option<Box<UpdateOrder>>,
}

/// Continues a rolling reboot that failed or was cancelled. No node that has rebooted is rebooted again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResumeReboot {
    /// The revision that began the run.
    pub run: Revision,
    pub options: RebootOptions,
}

/// Ends a rolling reboot at once.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CancelReboot {
    /// The revision that began the run.
    pub run: Revision,
}

/// The leader's decision about a rolling reboot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdvanceReboot {
    /// Revision of the sender's `BeginLeadership`.
    pub leadership: Revision,
    /// The revision of the record on which the decision is based.
    pub expected: Revision,
    pub decision: RebootDecision,
}

/// The ways in which the leader changes a rolling reboot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RebootDecision {
    /// Ends any turn that is complete, and begins that of the next node. The run succeeds if none is left.
    Next,
    /// Begins the node's maintenance.
    Drain(DrainRequest),
    /// Requests the reboot.
    Request,
    /// Withdraws a request that the node has not accepted. The node stays drained.
    Withdraw,
    /// Records that the node has reported a new boot.
    Recover,
    /// Records that a recovering node has a problem, or is healthy again.
    Settle {
        is_healthy: bool,
    },
    /// Ends the node's maintenance.
    Reopen,
    Fail(Message),
    /// Lets an update that waits for the top begin its turns.
    Proceed,
    /// Records that the guests of an updated node have passed.
    Approve,
    /// Returns the node of a run that has ended to service, and starts the guests that were stopped for it.
    Restore,
}

/// A node's answer to the request to reboot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportReboot {
    pub node: NodeId,
    pub boot_id: BootId,
    /// A new id for each attempt to answer a request.
    pub incarnation: Incarnation,
    pub report: RebootReport,
}

/// The answers of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RebootReport {
    /// The node will run its reboot command if this entry is accepted. `request` is the revision that requested the reboot.
    Accepted { request: Revision },
    /// The reboot command failed. The reason comes from the host.
    Failed { reason: String },
    /// The progress of the update `id`. Any boot and any process of the node can report it.
    Update { id: Uuid, report: Box<UpdateReport> },
}

impl DrainRequest {
    /// The drain of a node that is to reboot.
    pub fn for_reboot(options: RebootOptions, stop_timeout_s: u32) -> Self {
        let (has_fallback, max_pause_ms) = (options.allows_restart, Some(options.max_pause_ms));
        Self {
            stop_timeout_s,
            pinned: if has_fallback { DrainPinned::Stop } else { DrainPinned::Keep },
            migration: Some(DrainMigration { has_fallback, max_pause_ms, ..DrainMigration::default() }),
        }
    }
}
