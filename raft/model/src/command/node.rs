//! Commands about nodes.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::records::node::{DrainMigration, DrainPinned, NodeReport};
use crate::records::scheduling::Taint;
use crate::values::id::{BootId, NodeId, Revision};
use crate::values::resources::{InventoryOverride, ResourceClass};

/// Adds a node to the cluster. Apply gives out the node's id, and the reply carries it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AddNode {
    pub name: String,
    pub peer_addr: String,
    pub api_addr: String,
}

/// Replaces a node's report of its hardware and state; refused if the report is older.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportNode {
    pub node: NodeId,
    /// Rises with every report of this node within one boot, also across daemon restarts.
    pub sequence: u64,
    /// The node's addresses, which may change between starts.
    pub peer_addr: String,
    pub api_addr: String,
    pub report: NodeReport,
}

/// States that the leader hears from a node again, or no longer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetNodeUp {
    /// Revision of the sender's `BeginLeadership`.
    pub leadership: Revision,
    pub node: NodeId,
    pub up: bool,
}

/// Cordons a node (`enabled: false`) or uncordons it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetNodeEnabled {
    pub node: NodeId,
    pub enabled: bool,
    #[serde(default)]
    pub reason: Option<String>,
    #[serde(default)]
    pub expected: Option<Revision>,
}

/// Removes a node for good; its id is never used again. Refused while claims exist, unless the operator states that the
/// machine is off (FENCING.md, rule 19).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemoveNode {
    pub node: NodeId,
    #[serde(default)]
    pub confirm_node_off: bool,
}

/// Changes the operator's settings for a node; `None` as a value removes the key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpdateNode {
    pub node: NodeId,
    #[serde(default)]
    pub labels: BTreeMap<String, Option<String>>,
    /// Replaces all taints.
    #[serde(default)]
    pub taints: Option<BTreeSet<Taint>>,
    /// Replaces all traits that operators gave the node.
    #[serde(default)]
    pub traits: Option<BTreeSet<String>>,
    #[serde(default)]
    pub inventory: BTreeMap<ResourceClass, Option<InventoryOverride>>,
    #[serde(default)]
    pub expected: Option<Revision>,
}

/// Fences a node after all leases it may hold have ended: it loses its failover VMs (FENCING.md, rules 7, 8, 19).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FenceNode {
    /// Revision of the sender's `BeginLeadership`.
    pub leadership: Revision,
    pub node: NodeId,
}

/// States that the node has applied its fence and that none of the VMs it lost is alive there (FENCING.md, rule 20).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnfenceNode {
    pub node: NodeId,
    pub boot_id: BootId,
    /// Revision of the fence that the node has applied.
    pub fence: Revision,
    /// Number of lost VMs that the node found running, or left over.
    #[serde(default)]
    pub found: u32,
}

/// Begins a drain, and cordons the node, or calls the drain off; VMs that have left by then stay away.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetNodeDrain {
    pub node: NodeId,
    pub drain: Option<DrainRequest>,
    #[serde(default)]
    pub expected: Option<Revision>,
}

/// How the VMs of a node are moved or stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DrainRequest {
    pub stop_timeout_s: u32,
    pub pinned: DrainPinned,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub migration: Option<DrainMigration>,
}

/// Begins maintenance (cordon, drain if asked for, no fencing), or ends it: the node takes VMs again, and VMs that its
/// drain stopped are started.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetNodeMaintenance {
    pub node: NodeId,
    pub on: bool,
    #[serde(default)]
    pub reason: Option<String>,
    #[serde(default)]
    pub drain: Option<DrainRequest>,
    #[serde(default)]
    pub expected: Option<Revision>,
}
