//! Draining a node: the request, and its progress.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use uuid::Uuid;

use crate::node::DrainPinned;
use crate::time::Timestamp;
use crate::vm::{Availability, HostReason};

/// Body of `POST /v1/nodes/{node}/drain`; may be empty when no pinned VM runs there.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct DrainNode {
    /// Seconds a guest gets to shut down before it is powered off: 1 to 3600, 60 if not given.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timeout_s: Option<u32>,
    /// Treatment of pinned VMs. Required when some run on the node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pinned: Option<DrainPinned>,
}

/// Body of `PUT /v1/nodes/{node}/maintenance`; `timeout_s` and `pinned` as for a drain, which it includes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct BeginMaintenance {
    /// Reason to show to other operators.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// Seconds a guest gets to shut down before it is powered off: 1 to 3600, 60 if not given.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timeout_s: Option<u32>,
    /// Treatment of pinned VMs. Required when some run on the node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pinned: Option<DrainPinned>,
}

/// VMs that are left on a node that is being drained, and what happens to each.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DrainProgress {
    /// Name of the node.
    pub node: String,
    pub node_id: u64,
    /// Whether the node is up. While it is down, its VMs are neither moved nor stopped.
    pub node_up: bool,
    /// Start of the drain; null in a dry run.
    pub since: Option<Timestamp>,
    /// Whether the drain belongs to maintenance of the machine, whose end opens the node again.
    #[serde(default)]
    pub maintenance: bool,
    pub stop_timeout_s: u32,
    pub pinned: DrainPinned,
    /// Whether all VMs that were to leave have left.
    pub done: bool,
    /// VMs that may still run on the node, in the order in which they leave.
    pub left: Vec<RemainingVm>,
    /// Whether this is a dry run, which changes nothing.
    pub dry_run: bool,
    pub revision: u64,
}

/// A VM that may still run on a node that is being drained.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = LeftVm)]
pub struct RemainingVm {
    pub name: String,
    pub id: Uuid,
    pub availability: Availability,
    pub next: DrainAction,
    /// With `moves`: a host that now has room for the VM.
    pub to: Option<String>,
    /// With `stuck`: why hosts refuse the VM; 32 at most, with at least one of every filter.
    pub refusals: Vec<HostReason>,
}

/// Next step for a VM on a node that is being drained.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
#[schema(as = NextForVm)]
pub enum DrainAction {
    /// The VM is being moved or deleted.
    Leaving,
    /// The VM leaves after the ones before it have left.
    Moves,
    /// The VM fits on no other host, and keeps running until one has room.
    Stuck,
    /// The VM is being shut down.
    Stopping,
    /// The VM is shut down after the ones before it are off.
    Stops,
    /// The VM is pinned and keeps running.
    Kept,
}

impl DrainAction {
    /// As it is written.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Leaving => "leaving",
            Self::Moves => "moves",
            Self::Stuck => "stuck",
            Self::Stopping => "stopping",
            Self::Stops => "stops",
            Self::Kept => "kept",
        }
    }
}
