//! The shutdown of the whole cluster, and the return of its VMs.
//!
//! ```text
//! Stopping ─ all guests are off, or the time is over ─► Off ─ the hosts or the power are back ─► Starting ─► Ended
//!     └────────────── cancelled, or the power is back ───────────────────────────────────────────────┘
//! ```
//!
//! The VMs are stopped as by a user, so that a replicated one records a clean stop, and either copy can later start alone.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::records::node::Node;
use crate::values::id::{BootId, NodeId, Revision, Timestamp, VmId};
use crate::values::message::Message;

pub const DEFAULT_LIMIT_S: u32 = 600;
pub const LIMIT_S_MIN: u32 = 10;
pub const LIMIT_S_MAX: u32 = 3600;
/// The capability of a node whose host may be powered off. Its values are those of a rolling reboot.
pub const CAPABILITY: &str = "power_off";
/// A host that is still on after this time is assumed to stay on, and is no longer powered off.
pub const POWER_OFF_MS: u64 = 300_000;
/// The condition of a node whose `shutdown.command` has failed.
pub const POWER_OFF_FAILED: &str = "PowerOffFailed";
/// The condition of a node whose `ups.cycle_command` has failed.
pub const CYCLE_FAILED: &str = "UpsCycleFailed";
pub const PROBLEMS_MAX: usize = 50;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum ShutdownPhase {
    Stopping,
    Off,
    Starting,
    Ended,
}

/// The latest shutdown.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shutdown {
    pub began: Revision,
    pub started_at: Timestamp,
    pub actor: String,
    /// Whether a low battery began it, so that it ends when the power returns.
    pub is_for_battery: bool,
    /// The nodes that have reported a low battery, and not yet the return of the power.
    pub on_battery: BTreeSet<NodeId>,
    pub powers_off: bool,
    /// The time at which `Stopping` ends in any case.
    pub deadline: Timestamp,
    pub phase: ShutdownPhase,
    /// When the phase began, or when its latest group of VMs was started.
    pub since: Timestamp,
    /// The boots of the hosts that were up when `Stopping` or `Off` began.
    pub boots: BTreeMap<NodeId, BootId>,
    /// The VMs that have to be started again, each with the time at which its guest is powered off.
    pub stopped: BTreeMap<VmId, Timestamp>,
    /// The latest group of VMs that was started.
    pub starting: BTreeSet<VmId>,
    pub problems: Vec<Message>,
    pub revision: Revision,
}

impl Shutdown {
    /// Whether guests must stay off.
    pub fn holds_guests(&self) -> bool {
        matches!(self.phase, ShutdownPhase::Stopping | ShutdownPhase::Off)
    }

    /// Whether the node's host is still in the boot that it had during the shutdown.
    pub fn is_same_boot(&self, node: &Node) -> bool {
        node.report.as_ref().is_some_and(|report| self.boots.get(&node.id) == Some(&report.boot_id))
    }

    /// Whether the node powers its host off in the phase `Off`. For a battery, that also depends on its UPS.
    pub fn powers_off(&self, node: &Node) -> bool {
        self.powers_off && node.may_power_off()
    }
}

impl Node {
    /// Whether the node's settings allow Holm to power its host off.
    pub fn may_power_off(&self) -> bool {
        let allows = self.report.as_ref().and_then(|report| report.capabilities.get(CAPABILITY));
        allows.is_some_and(|value| value == super::rolling_reboot::ALLOWED)
    }
}
