//! Cells: clusters that have joined another one, their top. The top shows the VMs of all cells, and chooses a cell for new ones.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use uuid::Uuid;

use crate::time::Timestamp;

/// A cluster that has joined this one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Cell {
    /// The id of its cluster.
    pub id: Uuid,
    pub name: String,
    /// Whether the cell gets new VMs.
    pub enabled: bool,
    /// Whether its VMs are being moved to other cells.
    pub draining: bool,
    /// Why a draining cell cannot be emptied now; null if another cell can take each of its VMs. VMs that can move do so meanwhile.
    #[serde(default)]
    pub drain_waits_for: Option<String>,
    /// Whether the cell answers. When false, its VMs are shown as they were at `up_changed_at`.
    pub up: bool,
    pub up_changed_at: Timestamp,
    /// Number of nodes, and of those that are up.
    pub nodes: u32,
    pub nodes_up: u32,
    /// Number of VMs in the cell, and of those that are being handed over to it.
    pub vms: u64,
    pub vms_coming: u64,
    /// Room for new VMs in each availability zone.
    pub zones: BTreeMap<String, ZoneCapacity>,
    pub joined_at: Timestamp,
    pub revision: u64,
}

/// Room for new VMs in one availability zone of a cell.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = ZoneRoom)]
pub struct ZoneCapacity {
    /// Free on all nodes of the zone together.
    pub free: FreeCapacity,
    /// Free on the node that has most free memory: the largest VM that fits.
    pub largest: FreeCapacity,
}

/// Free amounts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Room)]
pub struct FreeCapacity {
    pub vcpus: u64,
    pub memory_mib: u64,
    pub disk_gib: u64,
}

/// Body of `PATCH /v1/cells/{cell}`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PatchCell {
    /// Whether the cell gets new VMs.
    pub enabled: bool,
    /// Moves the VMs that it has, one after another, to cells that have room for them. Each is shut down for that, and started again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub drain: bool,
}

/// Body of `POST /v1/vms/{vm}/move`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct MoveVm {
    /// Name or id of the cell that the VM moves to.
    pub cell: String,
}

/// The move of a VM to another cell.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CellMove {
    pub to: String,
    /// Whether it goes on. If not, it failed, and the VM is in its cell as before.
    pub under_way: bool,
    /// How far it is, or why it failed.
    pub message: String,
}

/// The cluster that this one has joined.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Top {
    pub id: Uuid,
    pub name: String,
    /// Name of this cluster among the cells of the top.
    pub cell: String,
    /// Addresses of the top's REST services.
    pub addresses: Vec<String>,
    pub revision: u64,
}

/// Body of `PUT /v1/top`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct JoinTop {
    /// Token for cells of the top: `token` in the answer of `POST /v1/join-tokens` with `for_cells`.
    pub token: String,
    /// Name of this cluster among the cells of the top; its own name if not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Joins although the top has VMs of the same names. At the top, these are told apart by their ids.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub accept_equal_names: bool,
}

/// Hides the token from logs.
impl std::fmt::Debug for JoinTop {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("JoinTop").field("name", &self.name).finish_non_exhaustive()
    }
}

/// Verdict on a cell for a VM that waits for one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CellVerdict {
    pub cell: String,
    /// Whether the VM is in this cell, or being handed over to it.
    pub chosen: bool,
    /// Name of the rule that refuses the VM; null if the cell can take it.
    pub by: Option<String>,
    /// Reason of that rule.
    pub message: Option<String>,
}
