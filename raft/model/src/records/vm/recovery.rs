//! Recovery of a VM from failures, and its way from one node to another.

use serde::{Deserialize, Serialize};

use crate::records::vm::hold::Hold;
use crate::records::vm::power::StopMode;
use crate::values::defaults::is_default;
use crate::values::id::{NodeId, OperationId, Revision, Timestamp};
use crate::values::message::Message;

/// Progress of a VM's recovery.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Recovery {
    /// The VM lost or left its node by a fence, a drain, a rebalance or an evacuation: it waits for a host without a
    /// time-out, since perhaps nobody is there to ask again.
    #[serde(skip_serializing_if = "is_default")]
    pub failing_over: bool,
    /// Why the VM lost or left its node; cleared when it runs again.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lost_host: Option<Message>,
    /// Number of rounds of failed builds since the VM last ran: the pause before the next round doubles each time.
    #[serde(skip_serializing_if = "is_default")]
    pub build_rounds: u32,
    /// Number of hosts in `excluded` that are from earlier rounds.
    #[serde(skip_serializing_if = "is_default")]
    pub tried_before: u32,
    /// Restarts by the restart policy within [`RESTART_WINDOW_MS`](super::RESTART_WINDOW_MS).
    #[serde(skip_serializing_if = "is_default")]
    pub restarts: u32,
    /// Time of the first of these restarts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restarts_since: Option<Timestamp>,
    /// While the VM is RESTARTING: when its next run begins.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next_restart_at: Option<Timestamp>,
    /// When the present `task_state` began.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub task_since: Option<Timestamp>,
    /// Revision at which the availability was last set; a node names it when it binds the VM to its lease.
    #[serde(skip_serializing_if = "is_default")]
    pub availability_revision: Revision,
    /// Set while the VM is to leave its node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub vacate: Option<Vacate>,
    /// The host that the VM was moved to: it takes that host before better ones, if it fits there.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub move_to: Option<NodeId>,
    /// The node whose drain stopped the VM; the VM is started again when that drain is over.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stopped_for: Option<NodeId>,
    /// The VM had a real guest when its last claim ended.
    #[serde(skip_serializing_if = "is_default")]
    pub was_real: bool,
    /// The restore that has brought the VM's disks, and waits until it runs. From cluster version 8.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub starts_for: Option<OperationId>,
    /// The job or the migration that has succeeded, and whose last step is the present start.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub starts_after: Option<OperationId>,
    /// While the VM is off after a failed start or a crash loop: when Holm starts it again.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub retry_at: Option<Timestamp>,
    /// The number of the latest runs under this claim that could not be started.
    #[serde(skip_serializing_if = "is_default")]
    pub failed_starts: u32,
    /// When the VM was last ordered to leave a node on which it could not work.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub left_fault_at: Option<Timestamp>,
    /// It needs `Feature::IncompleteVms`.
    #[serde(skip_serializing_if = "is_default")]
    pub hold: Hold,
}

impl Recovery {
    pub(super) fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

/// Why and how a VM leaves its node: it is stopped, its epoch is released, and it is placed anew.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vacate {
    pub since: Timestamp,
    /// The drain, preemption or rebalancing that makes the VM leave.
    pub reason: Message,
    pub stop: StopMode,
    /// The host it is moved to, if it fits there by then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<NodeId>,
}
