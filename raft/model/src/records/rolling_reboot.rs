//! A rolling reboot: the hosts of some nodes reboot one after another. The state keeps only the latest one.
//!
//! ```text
//!   checking ─► draining ─► requested ─► rebooting ─► recovering ─► returning ─► the next node
//!               └────────────── the node is in maintenance ───────┘
//! ```
//!
//! The leader's controller makes every step except the one to `rebooting`, which the node makes before it runs its reboot command.
//! If the run ends before that step, the node returns to service. Afterwards it stays in maintenance, because its host may go down
//! at any time. A run that may stop guests or that [updates the hosts](crate::host_update) ends that maintenance when no reboot
//! is expected any more.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::records::host_update::{HostUpdate, UpdateReport, UpdateStage};
use crate::records::node::{HypervisorKind, Node};
use crate::values::defaults::is_default;
use crate::values::id::{BootId, Incarnation, NodeId, Revision, Timestamp, VmId};
use crate::values::message::Message;

/// The capability with which a node reports its setting. It is absent if the node does not allow reboots.
pub const CAPABILITY: &str = "reboot";
/// The value of [`CAPABILITY`] on a node that allows reboots.
pub const ALLOWED: &str = "allowed";
/// The value of [`CAPABILITY`] on a node of a development cluster.
pub const NEVER: &str = "never";
/// The value of [`CAPABILITY`] on a node that allows reboots, but lacks the program of its reboot command.
pub const NO_COMMAND: &str = "command-missing";
/// The reason of a maintenance that a rolling reboot began. A rolling reboot ends no other maintenance.
pub const MAINTENANCE_REASON: &str = "cluster-reboot";
/// The largest time limit of a step, and the longest time to settle.
pub const TIMEOUT_S_MAX: u32 = 24 * 3_600;

/// One rolling reboot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RollingReboot {
    /// The revision that began the run, which identifies it.
    pub began: Revision,
    pub started_at: Timestamp,
    pub actor: String,
    pub options: RebootOptions,
    /// The nodes whose turn is over, in order.
    pub done: Vec<NodeId>,
    /// The turn in progress, or the one in which the run stopped.
    pub turn: Option<Turn>,
    /// The nodes whose turn has not begun.
    pub pending: Vec<NodeId>,
    /// None while the run continues.
    pub end: Option<RebootEnd>,
    pub revision: Revision,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub update: Option<Box<HostUpdate>>,
}

/// The operator's choices.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RebootOptions {
    /// Whether VMs migrate back to their node after its reboot.
    pub return_vms: bool,
    /// The time limit of each step of a node.
    pub timeout_s: u32,
    /// The shortest time between a node's first report after its reboot and the end of its maintenance.
    pub settle_s: u32,
    /// The longest pause of a guest in a migration from or to its node.
    pub max_pause_ms: u64,
    /// Whether guests that cannot migrate stop for the reboot, and whether the cluster may lose its quorum meanwhile.
    #[serde(default, skip_serializing_if = "is_default")]
    pub allows_restart: bool,
}

/// The turn of one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Turn {
    pub node: NodeId,
    pub step: RebootStep,
    /// When the step began.
    pub since: Timestamp,
    /// The revision that began the step.
    pub step_revision: Revision,
    /// The boot that is to end. A host with any other boot id ignores the request.
    pub boot_id: BootId,
    /// The process that accepted the request. No other process runs the reboot command for it.
    pub accepted_by: Option<Incarnation>,
    /// Whether that process has reported that the reboot command failed.
    pub has_command_failed: bool,
    /// While the node recovers: since when it has had no problem.
    pub healthy_since: Option<Timestamp>,
    pub before: Baseline,
    /// The VMs that are to return to the node.
    pub vms: BTreeSet<VmId>,
    /// Whether the cluster has no quorum during the reboot. Guests then stop instead of migrating.
    #[serde(default, skip_serializing_if = "is_default")]
    pub loses_quorum: bool,
    /// The VMs that must run after the turn, each with whether it must also be ready.
    #[serde(default, skip_serializing_if = "is_default")]
    pub guests: BTreeMap<VmId, bool>,
}

/// The state of a node before its maintenance, or before its trial of a release.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Baseline {
    pub enabled: bool,
    pub disabled_reason: Option<Message>,
    pub hypervisor: HypervisorKind,
    /// The names of the node's conditions.
    pub conditions: BTreeSet<String>,
}

/// The steps of a node's turn, in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum RebootStep {
    /// The leader checks the node and the quorum.
    Checking,
    /// The node's VMs migrate to other nodes.
    Draining,
    /// The node has not yet accepted the request to reboot.
    Requested,
    /// The node has accepted the request, and has not yet reported a new boot.
    Rebooting,
    /// The node has rebooted, and must catch up and show no new problems.
    Recovering,
    /// The maintenance has ended, and VMs migrate back if that was requested.
    Returning,
}

/// When and how a run ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RebootEnd {
    pub at: Timestamp,
    pub result: RebootResult,
}

/// How a run ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RebootResult {
    Succeeded,
    Failed { reason: Message },
    Cancelled { by: String },
}

impl RollingReboot {
    pub fn is_running(&self) -> bool {
        self.end.is_none()
    }

    /// Whether the run answers for the guests: it checks them after each turn, and leaves no node in maintenance.
    pub fn restores_guests(&self) -> bool {
        self.options.allows_restart || self.update.is_some()
    }

    /// None for a plain reboot, and while the node downloads.
    pub fn stage(&self, node: NodeId) -> Option<UpdateStage> {
        Some(self.update.as_ref()?.nodes.get(&node)?.stage)
    }

    /// The stage to which the node's report about the update `id` leads. None if the report is outdated.
    pub fn stage_after(&self, node: NodeId, id: Uuid, report: &UpdateReport) -> Option<UpdateStage> {
        self.update.as_ref().filter(|it| it.order.id == id)?;
        let has_accepted =
            self.turn.as_ref().is_some_and(|turn| turn.node == node && turn.accepted_by.is_some());
        let is_expected = match (self.stage(node), report) {
            (None, _) => self.is_running() && self.pending.contains(&node),
            (Some(_), UpdateReport::Booted { .. }) => self.is_running() && has_accepted,
            (Some(_), _) => has_accepted,
        };
        // A recovered state can be older than the host's success.
        let is_late = *report == UpdateReport::Passed
            && !self.is_running()
            && !matches!(self.stage(node), Some(UpdateStage::Passed | UpdateStage::Failed));
        report.next_stage(self.stage(node)).or(is_late.then_some(UpdateStage::Passed)).filter(|_| is_expected)
    }

    /// The nodes that have not finished their downloads.
    pub fn downloading(&self) -> impl Iterator<Item = NodeId> {
        self.pending.iter().copied().filter(|node| self.update.is_some() && self.stage(*node).is_none())
    }

    /// The turn in progress, if it is that of `node`.
    pub fn running_turn_of(&self, node: NodeId) -> Option<&Turn> {
        self.turn.as_ref().filter(|turn| self.is_running() && turn.node == node)
    }
}

impl Baseline {
    pub fn of(node: &Node) -> Self {
        Self {
            enabled: node.enabled,
            disabled_reason: node.disabled_reason.clone(),
            hypervisor: node
                .report
                .as_ref()
                .map_or(HypervisorKind::Simulated, |report| report.hypervisor.kind),
            conditions: node.conditions().map(|(name, _)| name.to_owned()).collect(),
        }
    }
}

impl Turn {
    /// Whether the node accepted the request, and has reported neither another boot nor a failure of its command.
    pub fn awaits_boot(&self, node: &Node) -> bool {
        self.step == RebootStep::Rebooting && !self.has_command_failed && !self.has_rebooted(node)
    }

    /// Whether the node accepted the request, and has reported another boot since.
    pub fn has_rebooted(&self, node: &Node) -> bool {
        self.step >= RebootStep::Rebooting
            && node.report.as_ref().is_some_and(|report| report.boot_id != self.boot_id)
    }
}

impl RebootStep {
    /// The step as users read it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Checking => "checking",
            Self::Draining => "draining",
            Self::Requested => "requested",
            Self::Rebooting => "rebooting",
            Self::Recovering => "recovering",
            Self::Returning => "returning",
        }
    }
}

impl Node {
    /// Whether a rolling reboot began the node's present maintenance.
    pub fn is_in_reboot_maintenance(&self) -> bool {
        self.maintenance.as_ref().is_some_and(|it| it.reason.as_deref() == Some(MAINTENANCE_REASON))
    }
}
