//! Rebalancing: a plan of moves, and its result.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use uuid::Uuid;

use crate::query::Consistency;

/// A plan of moves that balances the nodes better. VMs that are being moved count on their new node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Rebalance {
    /// How unevenly the nodes are used. It is the standard deviation of their usage in percentage points, across the
    /// classes of the weighers Cpu, Ram and Disk. It is negative if the policy packs VMs. Lower is always better.
    pub imbalance: f64,
    /// The imbalance after all moves.
    pub imbalance_after: f64,
    /// Planned moves, the greatest gain first. An applied plan lists only the moves that were started.
    pub moves: Vec<PlannedMove>,
    /// Number of moves in the plan. A request starts moves only to nodes with free capacity. See `whole_plan`
    /// for the rest.
    #[serde(default)]
    pub planned: u64,
    /// VMs of earlier moves that have not arrived yet.
    #[serde(default)]
    pub under_way: u64,
    /// VMs that cannot be moved, by reason.
    pub staying: Vec<UnmovableVms>,
    /// Whether the request started the moves.
    pub applied: bool,
    /// Moves that were no longer possible when they were due to start. Without `migrate`, also those that would gain
    /// `min_gain`, but whose VM cannot migrate.
    pub refused: Vec<RefusedMove>,
    /// Whether the cluster accepts `whole_plan` for this plan.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub supports_whole_plan: bool,
    /// Id of the operation that the request began. Clusters before version 8 have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operation: Option<Uuid>,
    pub revision: u64,
}

/// A planned move. The VM migrates with its disks and snapshots.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct PlannedMove {
    pub vm: String,
    pub vm_id: Uuid,
    pub from: String,
    pub to: String,
    /// Amount by which this move lowers the imbalance after the earlier moves, in percentage points.
    pub gain: f64,
    /// How long the guest does not run because of the move.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub downtime: Option<String>,
    /// Id of the migration, if it has begun.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operation: Option<Uuid>,
}

/// VMs that cannot be moved for the same reason.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Staying)]
pub struct UnmovableVms {
    pub why: String,
    pub count: u64,
    /// Names of some of these VMs.
    pub vms: Vec<String>,
}

/// A move that is not possible.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RefusedMove {
    pub vm: String,
    pub detail: String,
}

/// Body of `POST /v1/rebalance`. The body can be empty.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct StartRebalance {
    /// Maximum number of moves, from 1 to 100. The default is 10.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_moves: Option<u32>,
    /// Minimum gain of all moves together, in percentage points. A move that stops a guest must reach it by itself.
    /// The default is 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub min_gain: Option<f64>,
    /// Also migrate pinned VMs. No guest is then stopped for its move.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub migrate: bool,
    /// The longest pause of a guest in a live migration. The default is 2000.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_pause_ms: Option<u64>,
    /// The cluster also makes the moves that must wait for others, as it always does without `migrate`. The response lists
    /// them without an `operation`. Needs cluster version 8.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub whole_plan: bool,
}

/// Query parameters for a rebalancing plan.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct RebalanceQuery {
    /// Maximum number of moves, from 1 to 100. The default is 10.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_moves: Option<u32>,
    /// Minimum gain of all moves together, in percentage points. A move that stops a guest must reach it by itself.
    /// The default is 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub min_gain: Option<f64>,
    /// Also plan to migrate pinned VMs. No guest is then stopped for its move.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub migrate: bool,
    /// `linearizable` (default) or `stale`.
    #[param(inline)]
    pub consistency: Consistency,
}
