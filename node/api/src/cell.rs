//! Cells: clusters that have joined another one, their top. The top shows the VMs of all cells, and chooses a cell for new ones.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use uuid::Uuid;

use crate::time::Timestamp;

/// A cluster that has joined this one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Cell {
    /// The cell's cluster id.
    pub id: Uuid,
    pub name: String,
    /// Whether the cell accepts new VMs.
    pub enabled: bool,
    /// Whether the cell's VMs are being moved to other cells.
    pub draining: bool,
    /// Why a draining cell cannot be emptied yet. Null if each of its VMs fits in another cell. VMs that can move are
    /// still moved.
    #[serde(default)]
    pub drain_waits_for: Option<String>,
    /// Whether the cell is responding. If false, its VMs are shown as they were at `up_changed_at`.
    pub up: bool,
    pub up_changed_at: Timestamp,
    /// The longest agreed time between the cell's heartbeats. The cell may use a shorter one. Absent for the default of 5 seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub interval_s: Option<u32>,
    /// Total number of nodes. `nodes_up` counts the nodes that are up.
    pub nodes: u32,
    pub nodes_up: u32,
    /// Number of VMs in the cell. `vms_coming` counts the VMs that are being handed over to it.
    pub vms: u64,
    pub vms_coming: u64,
    /// Capacity for new VMs in each availability zone.
    pub zones: BTreeMap<String, ZoneCapacity>,
    /// The oldest of the latest backups of the cell's VMs, as the cell last reported it.
    #[serde(default)]
    pub oldest_backup_at: Option<Timestamp>,
    /// The VMs that need a backup and have none. Null if the cell has no VM that needs one, or cannot report them.
    #[serde(default)]
    pub vms_without_backup: Option<u32>,
    /// The problems that the cell last reported. Null if the cell or its top is too old for that.
    #[serde(default)]
    pub problems: Option<holm_model::cell::CellProblems>,
    /// The machines that report a fault over their own lines. `problems` can be out of date while there is one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub faulty_nodes: Vec<crate::cell_node::CellNode>,
    /// The releases and pending reboots that the cell last reported. Null if the cell or its top is too old for that.
    #[serde(default)]
    pub hosts: Option<crate::release::HostSummary>,
    /// How to upgrade the cell, if it is older than the two releases before that of its top.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upgrade_advice: Option<String>,
    /// Rollouts and pushes of images can select cells by these.
    #[serde(default)]
    pub labels: BTreeMap<String, String>,
    /// The wanted and the present revision of each site file that was rolled out to the cell.
    #[serde(default)]
    pub sites: Vec<crate::rollout::CellSite>,
    pub joined_at: Timestamp,
    pub revision: u64,
}

/// Capacity for new VMs in one availability zone of a cell.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = ZoneRoom)]
pub struct ZoneCapacity {
    /// Total free capacity of all nodes in the zone.
    pub free: FreeCapacity,
    /// Free capacity of the node with the most free memory. This is the largest VM that fits.
    pub largest: FreeCapacity,
}

/// Free capacity.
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
    /// Whether the cell accepts new VMs.
    pub enabled: bool,
    /// Moves the cell's VMs, one at a time, to cells that have capacity for them. Each VM is shut down and started
    /// again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub drain: bool,
}

/// Body of `POST /v1/vms/{vm}/move`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct MoveVm {
    /// Name or id of the destination cell.
    pub cell: String,
}

/// The move of a VM to another cell.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CellMove {
    pub to: String,
    /// Whether the move is in progress. If false, the move failed and the VM is still in its original cell.
    pub under_way: bool,
    /// The progress of the move, or the reason why it failed.
    pub message: String,
}

/// The cluster that this one has joined.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Top {
    pub id: Uuid,
    pub name: String,
    /// Name of this cluster among the cells of the top.
    pub cell: String,
    /// Addresses of the top's REST API.
    pub addresses: Vec<String>,
    /// Whether this cell has yet to replace its secret for the top after `POST /v1/access/rotate`. Null before cluster
    /// version 8, where a rotation keeps the secret.
    #[serde(default)]
    pub needs_new_secret: Option<bool>,
    pub revision: u64,
}

/// The further addresses at which cells look for this cluster, their top.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CellStandby {
    /// At most 8 DNS names or IP addresses, each as `HOST` or `HOST:PORT`. The default port is 7460.
    pub addresses: Vec<String>,
}

/// Body of `POST /v1/top/reconnect`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ReconnectTop {
    /// A node of the top, as `HOST` or `HOST:PORT`. The default port is 7460.
    pub address: String,
    /// A join token for cells. It is needed if the top and this cell no longer recognise each other.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token: Option<String>,
}

/// Hides the token from logs.
impl std::fmt::Debug for ReconnectTop {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ReconnectTop").field("address", &self.address).finish_non_exhaustive()
    }
}

/// Body of `PUT /v1/top`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct JoinTop {
    /// A join token for cells. To create one, send `POST /v1/join-tokens` with `for_cells` to the top.
    pub token: String,
    /// Name of this cluster among the cells of the top. The default is the cluster's name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Joins even if the top has VMs with the same names. At the top, use ids to distinguish these VMs.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub accept_equal_names: bool,
}

/// Hides the token from logs.
impl std::fmt::Debug for JoinTop {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("JoinTop").field("name", &self.name).finish_non_exhaustive()
    }
}

/// Whether a cell can accept a waiting VM.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CellVerdict {
    pub cell: String,
    /// Whether the VM is in this cell or is being handed over to it. In a dry run, whether it would be.
    pub chosen: bool,
    /// Name of the rule that refuses the VM. Null if the cell can accept it.
    pub by: Option<String>,
    /// The reason for the refusal.
    pub message: Option<String>,
}
