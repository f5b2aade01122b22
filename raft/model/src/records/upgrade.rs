//! An upgrade of all nodes from a signed release. The state keeps only the latest one.
//!
//! ```text
//!   staging ─► waiting ─► trying ─► soaking ─► committing ─► finishing ─► the end
//!      └──────────┴─────────┴──────────┴─► returning ─► the end
//! ```
//!
//! The nodes begin their trials one after another, and all stay on trial until the soak has ended. A host ends a failed trial by
//! itself, so this record only orders the restarts and collects the results.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::records::backup::TimeWindow;
use crate::records::node::Node;
use crate::records::rolling_reboot::Baseline;
use crate::records::site::Ticket;
use crate::records::vm::{ObservedState, Vm};
use crate::values::id::{ImageId, NodeId, Revision, Timestamp, VmId};
use crate::values::message::Message;

/// The capability with the release that the node runs.
pub const RELEASE: &str = "release";
/// The capability that explains why the node cannot install releases. It is absent if the node can.
pub const OBSTACLE: &str = "release_obstacle";
/// The capability with the release from which the host has fallen back, because it kept crashing.
pub const ABANDONED: &str = "release_abandoned";
/// The capability of a host that lacks files or packages of its release. Its value is the cause and the next step.
pub const INCOMPLETE: &str = "release_incomplete";
/// The capability that is present while the host has updates that need a reboot.
pub const REBOOT_PENDING: &str = "reboot_pending";
/// The reason of a freeze that an upgrade began. An upgrade ends no other freeze.
pub const FREEZE_REASON: &str = "nodes are trying a new release";
pub const TIMEOUT_S: std::ops::RangeInclusive<u32> = 5..=3_600;
pub const SETTLE_S_MAX: u32 = 3_600;
pub const SOAK_S_MAX: u32 = 86_400;
/// Time for a decision or a restart to take effect.
pub const RENEWAL_S: u32 = 20;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Upgrade {
    /// Hosts record it outside the state, so a restored cluster must not use it again.
    pub id: Uuid,
    pub order: UpgradeOrder,
    pub began: Revision,
    pub started_at: Timestamp,
    pub actor: String,
    pub phase: UpgradePhase,
    /// When the phase or its present step began.
    pub since: Timestamp,
    /// The node that is changing its release.
    pub turn: Option<NodeId>,
    /// Since when that node has had no problem.
    pub healthy_since: Option<Timestamp>,
    /// A node without an entry is pending.
    pub nodes: BTreeMap<NodeId, NodeUpgrade>,
    /// Why the upgrade does not succeed.
    pub stop: Option<UpgradeStop>,
    /// Whether an administrator has acknowledged the failure.
    pub is_dismissed: bool,
    pub ended_at: Option<Timestamp>,
    pub revision: Revision,
}

/// The request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpgradeOrder {
    pub release: String,
    /// The image that contains the archive and its signature.
    pub image: ImageId,
    pub options: UpgradeOptions,
    /// Set if a rollout of the top has requested the upgrade.
    pub ticket: Option<Ticket>,
    /// When the first trial may begin.
    pub window: Option<TimeWindow>,
    /// Whether the rollout is paused or has failed, so that the first trial must wait.
    pub is_held: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpgradeOptions {
    /// How long a daemon on trial may be unhealthy before its host returns to the old release.
    pub timeout_s: u32,
    /// How long a node must be healthy before the next one follows.
    pub settle_s: u32,
    /// How long all nodes stay on trial together.
    pub soak_s: u32,
    pub allows_downgrade: bool,
    /// Whether the cluster version stays as it is at the end.
    pub keeps_version: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum UpgradePhase {
    /// Each node verifies, unpacks and checks the release.
    Staging,
    /// The upgrade waits for its window.
    Waiting,
    /// The nodes switch one after another.
    Trying,
    /// All nodes run the release on trial.
    Soaking,
    /// The nodes make the release permanent.
    Committing,
    /// The cluster version is raised.
    Finishing,
    /// The nodes return to their old releases one after another.
    Returning,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeUpgrade {
    pub stage: NodeStage,
    /// The node's state before its trial. None until that begins.
    pub before: Option<Baseline>,
    /// The VMs that ran on the node then, each with the number of its automatic restarts.
    pub guests: BTreeMap<VmId, u32>,
    /// Why the node has left its trial, or could not begin it.
    pub reason: Option<Message>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(as = UpgradeStage))]
#[serde(rename_all = "snake_case")]
pub enum NodeStage {
    #[default]
    Pending,
    /// The release is unpacked and has passed its checks.
    Staged,
    /// The node is to begin its trial.
    Trying,
    /// The new daemon has reached its cluster and its top.
    Ready,
    /// The node was healthy for the time to settle, and is still on trial.
    Passed,
    /// The release is permanent on the node.
    Committed,
    /// The node runs its old release.
    Undone,
    /// The node has not confirmed its return. Its host ends the trial by itself.
    Unconfirmed,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum UpgradeStop {
    Failed(Message),
    /// By this caller.
    Cancelled(String),
}

impl Upgrade {
    pub fn is_running(&self) -> bool {
        self.ended_at.is_none()
    }

    /// Whether daemons may restart or be on trial, so that the cluster version must stay and no host may reboot.
    pub fn is_switching(&self) -> bool {
        self.is_running() && self.phase > UpgradePhase::Waiting && self.phase != UpgradePhase::Finishing
    }

    pub fn stage(&self, node: NodeId) -> NodeStage {
        self.nodes.get(&node).map_or(NodeStage::Pending, |it| it.stage)
    }

    /// Whether any node was told to begin its trial.
    pub fn has_switched(&self) -> bool {
        self.nodes.values().any(|node| node.before.is_some())
    }
}

/// Whether the VM's node has lost control of it, as when a new daemon cannot adopt its process.
pub fn is_unreachable(vm: &Vm) -> bool {
    vm.observed.as_ref().is_some_and(|it| matches!(it.state, ObservedState::Unknown { .. }))
}

impl UpgradeOptions {
    /// The time limit of a turn. It is longer than the host's own, so that the host's more exact reason arrives first.
    pub fn turn_s(self) -> u32 {
        self.timeout_s + self.settle_s + 30
    }

    /// The lease that a node needs to restart: for a daemon that hangs, and for the start of the old one.
    pub fn lease_s(self) -> u32 {
        self.timeout_s + 45
    }

    /// The extension that every lease needs while a node is on trial.
    pub fn extension_ms(self) -> u64 {
        u64::from(self.lease_s() + RENEWAL_S) * 1_000
    }

    /// The new daemon can hang at the very end of its turn.
    pub fn freeze_s(self) -> u32 {
        self.turn_s() + self.lease_s()
    }
}

impl NodeStage {
    pub fn is_on_trial(self) -> bool {
        matches!(self, Self::Trying | Self::Ready | Self::Passed)
    }

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Pending => "pending",
            Self::Staged => "staged",
            Self::Trying => "trying",
            Self::Ready => "ready",
            Self::Passed => "passed",
            Self::Committed => "committed",
            Self::Undone => "undone",
            Self::Unconfirmed => "unconfirmed",
        }
    }
}

impl UpgradePhase {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Staging => "staging",
            Self::Waiting => "waiting",
            Self::Trying => "trying",
            Self::Soaking => "soaking",
            Self::Committing => "committing",
            Self::Finishing => "finishing",
            Self::Returning => "returning",
        }
    }
}

impl Node {
    /// The release of the node's latest report. Earlier daemons report only their version.
    pub fn release(&self) -> Option<&str> {
        let report = self.report.as_ref()?;
        Some(report.capabilities.get(RELEASE).unwrap_or(&report.version))
    }

    pub fn is_reboot_pending(&self) -> bool {
        self.report.as_ref().is_some_and(|report| report.capabilities.contains_key(REBOOT_PENDING))
    }
}
