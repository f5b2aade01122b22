//! Draining a node: the request, and its progress.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use uuid::Uuid;

use crate::maintenance::SwitchOff;
use crate::node::DrainPinned;
use crate::time::Timestamp;
use crate::vm::{Availability, HostReason};

/// Body of `POST /v1/nodes/{node}/drain`. It can be empty if the node runs no pinned VMs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct DrainNode {
    /// Seconds to wait for a guest to shut down before it is powered off, from 1 to 3600. The default is 60, or 300 if the node
    /// has a Windows VM.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timeout_s: Option<u32>,
    /// How to handle pinned VMs. Required if the node runs any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pinned: Option<DrainPinned>,
    /// Also migrate the pinned and the stopped VMs, and stop no guest by default. `pinned` is then optional, and applies to
    /// every VM that cannot migrate. Without it, such a VM blocks the drain.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub migrate: Option<bool>,
    /// With `migrate`, stop a VM that cannot migrate live, migrate it cold, and start it again.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub allow_cold: Option<bool>,
    /// With `migrate`, the longest pause of a guest in a live migration. The default is 2000.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_pause_ms: Option<u64>,
}

/// Body of `PUT /v1/nodes/{node}/maintenance`. Maintenance includes a drain, which `timeout_s` and `pinned` control.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct BeginMaintenance {
    /// Reason to show to other operators.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// Seconds to wait for a guest to shut down before it is powered off, from 1 to 3600. The default is 60, or 300 if the node
    /// has a Windows VM.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timeout_s: Option<u32>,
    /// How to handle pinned VMs. Required if the node runs any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pinned: Option<DrainPinned>,
    /// Also migrate the pinned and the stopped VMs, and stop no guest by default. `pinned` is then optional, and applies to
    /// every VM that cannot migrate. Without it, such a VM blocks the drain.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub migrate: Option<bool>,
    /// With `migrate`, stop a VM that cannot migrate live, migrate it cold, and start it again.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub allow_cold: Option<bool>,
    /// With `migrate`, the longest pause of a guest in a live migration. The default is 2000.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_pause_ms: Option<u64>,
}

impl BeginMaintenance {
    /// The drain with which the maintenance begins.
    pub fn drain(&self) -> DrainNode {
        let Self { reason: _, timeout_s, pinned, migrate, allow_cold, max_pause_ms } = *self;
        DrainNode { timeout_s, pinned, migrate, allow_cold, max_pause_ms }
    }
}

/// The VMs that remain on a draining node, with the next action for each.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DrainProgress {
    /// Name of the node.
    pub node: String,
    pub node_id: u64,
    /// Whether the node is up. While it is down, its VMs are neither moved nor stopped.
    pub node_up: bool,
    /// Start of the drain. Null in a dry run.
    pub since: Option<Timestamp>,
    /// Whether the drain is part of maintenance. The node accepts VMs again when the maintenance ends.
    #[serde(default)]
    pub maintenance: bool,
    pub stop_timeout_s: u32,
    pub pinned: DrainPinned,
    /// Whether all VMs that must leave the node have left.
    pub done: bool,
    /// VMs that may still be running on the node, in the order in which they leave.
    pub left: Vec<RemainingVm>,
    /// Whether this is a dry run, which makes no changes.
    pub dry_run: bool,
    pub revision: u64,
    /// Present if the drain migrates all VMs. `left` then also lists stopped VMs, and `migration.fallback` replaces `pinned`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub migration: Option<MigratingDrain>,
    /// Whether the node may be switched off now. In a dry run, this is the forecast for the end of the drain.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub switch_off: Option<SwitchOff>,
}

/// The options and the state of a drain that migrates all VMs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct MigratingDrain {
    /// Whether a VM that cannot migrate live is stopped for a cold migration.
    pub allow_cold: bool,
    /// What happens to VMs that cannot migrate. If this is null, they block the drain.
    pub fallback: Option<DrainPinned>,
    pub max_pause_ms: u64,
    /// Whether the drain has done all that it can, and VMs with the action `stuck` remain.
    pub blocked: bool,
    /// Names of the local volumes that stay on the node, because they are not attached to a VM.
    pub staying_volumes: Vec<String>,
    /// Names of the VMs whose guests lost their memory in a migration of this drain, and were restarted.
    pub restarted_vms: Vec<String>,
    /// Names of the running VMs that this drain shut down, migrated cold and started again.
    #[serde(default)]
    pub cold_migrated_vms: Vec<String>,
}

/// The details of the move of a VM in a drain.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RemainingMigration {
    /// Whether the guest may be running.
    pub running: bool,
    /// Whether the running or planned migration is live. Null if there is none.
    pub live: Option<bool>,
    /// How long the guest does not run because of its next step.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub downtime: Option<String>,
    /// Id of the running migration.
    pub operation: Option<Uuid>,
    /// Why the VM does not migrate.
    pub reason: Option<String>,
    /// With `stuck`, one sentence for each choice, with its command.
    pub choices: Vec<String>,
}

/// A VM that may still be running on a draining node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = LeftVm)]
pub struct RemainingVm {
    pub name: String,
    pub id: Uuid,
    pub availability: Availability,
    pub next: DrainAction,
    /// With `moves`, a node that currently has capacity for the VM.
    pub to: Option<String>,
    /// With `stuck`, up to 32 reasons why nodes refuse the VM, including at least one per filter.
    pub refusals: Vec<HostReason>,
    /// Always empty, because snapshots move with their VM.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lost_snapshots: Vec<String>,
    /// Releases up to 0.7.0 send this only for a drain that migrates all VMs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub migration: Option<RemainingMigration>,
}

/// The next action for a VM on a draining node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
#[schema(as = NextForVm)]
pub enum DrainAction {
    /// The VM is being moved or deleted.
    Leaving,
    /// The VM moves after the VMs before it have left.
    Moves,
    /// The VM fits on no other node, or cannot migrate. It stays as it is until the obstacle is gone.
    Stuck,
    /// The VM is being shut down.
    Stopping,
    /// The VM is shut down after the VMs before it.
    Stops,
    /// The VM stays on the node, as requested.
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
