//! Rebalancing: a plan of moves, and its result.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use uuid::Uuid;

use crate::query::Consistency;

/// A plan of moves for a better balance. VMs that are being moved count on their new node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Rebalance {
    /// How unevenly hosts are used: the standard deviation of their used shares, in percentage points, over the classes
    /// that the weighers Cpu, Ram and Disk weigh. Negative if the policy packs: less is better then too.
    pub imbalance: f64,
    /// The imbalance after all moves.
    pub imbalance_after: f64,
    /// Planned moves, the greatest gain first; in an applied plan, only the moves that were begun.
    pub moves: Vec<PlannedMove>,
    /// Number of moves in the plan. Only a few are made at a time, each while its host has room; call again for the
    /// rest.
    #[serde(default)]
    pub planned: u64,
    /// VMs of earlier moves that have not arrived yet.
    #[serde(default)]
    pub under_way: u64,
    /// VMs that cannot be moved, by reason.
    pub staying: Vec<UnmovableVms>,
    /// Whether the request began the moves.
    pub applied: bool,
    /// Moves that had become impossible when they were to begin.
    pub refused: Vec<RefusedMove>,
    pub revision: u64,
}

/// A planned move. The VM is stopped, and started on its new node; its local disk is written anew.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct PlannedMove {
    pub vm: String,
    pub vm_id: Uuid,
    pub from: String,
    pub to: String,
    /// Amount by which the move lowers the imbalance after the moves before it, in percentage points.
    pub gain: f64,
}

/// VMs that cannot be moved for one common reason.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Staying)]
pub struct UnmovableVms {
    pub why: String,
    pub count: u64,
    /// Names of some of these VMs.
    pub vms: Vec<String>,
}

/// A move that had become impossible when it was to begin.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RefusedMove {
    pub vm: String,
    pub detail: String,
}

/// Body of `POST /v1/rebalance`; may be empty.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct StartRebalance {
    /// Greatest number of moves, 1 to 100; 10 if not given.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_moves: Option<u32>,
    /// Least gain of a move, in percentage points; 1 if not given.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub min_gain: Option<f64>,
}

/// Query of a rebalancing plan.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct RebalanceQuery {
    /// Greatest number of moves, 1 to 100; 10 if not given.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_moves: Option<u32>,
    /// Least gain of a move, in percentage points; 1 if not given.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub min_gain: Option<f64>,
    /// `linearizable` (default) or `stale`.
    #[param(inline)]
    pub consistency: Consistency,
}
