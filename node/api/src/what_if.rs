//! Questions that change nothing: where would VMs go if nodes were lost or drained?

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use uuid::Uuid;

use crate::explain::{Advice, PlannedPlacement};
use crate::scheduler::NPlusOne;
use crate::vm::HostReason;

/// The predicted outcome for the VMs on nodes that are lost or drained.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct WhatIf {
    /// Names of the nodes that would be lost.
    pub lose: Vec<String>,
    /// Names of the nodes that would be drained.
    pub drain: Vec<String>,
    /// Summary in one sentence.
    pub summary: String,
    /// Reasons other than capacity that prevent automatic recovery or a drain, one sentence each. For example, the
    /// cluster would lose its quorum, or no node can be fenced.
    #[serde(default)]
    pub hindrances: Vec<String>,
    /// All VMs on those nodes, except VMs that are being deleted. VMs that fit come first, in placement order. They are
    /// followed by VMs that do not fit, and then by VMs that a drain does not move.
    pub vms: Vec<Move>,
    /// Waiting VMs that the prediction includes, in queue order.
    #[serde(default)]
    pub waiting: Vec<PlannedPlacement>,
    /// Suggested steps to resolve the refusals of the other nodes.
    #[serde(default)]
    pub advice: Vec<Advice>,
    /// The copies of replicated VMs that the lost nodes hold, including those of VMs on other nodes. Omitted if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lost_copies: Vec<LostCopy>,
    /// Number of `vms` that would find a node.
    pub fits: u64,
    /// Number of `vms` that would not find a node.
    pub stranded: u64,
    /// Revision of the state on which the response is based.
    pub revision: u64,
}

/// A copy of a replicated VM's disks that would be lost with its node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LostCopy {
    pub vm: String,
    pub vm_id: Uuid,
    /// Name of the node that holds the copy.
    pub node: String,
    /// Whether no current copy would remain on another node.
    pub is_last: bool,
}

/// Planned move of one VM.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Move {
    pub vm: String,
    pub vm_id: Uuid,
    /// Name of the VM's current node.
    pub from: String,
    /// Name of the VM's new node. Null if no node is suitable, or if the VM stays.
    pub to: Option<String>,
    /// Whether failover or the drain moves the VM automatically. If false, the VM stays on its node until an operator
    /// moves it, and `to` is the node that it would then get.
    #[serde(default)]
    pub by_itself: bool,
    /// How the drain handles the VM if it does not move it.
    #[serde(default)]
    pub stays: Option<StayReason>,
    /// Up to 32 reasons why nodes would refuse the VM, including at least one per filter. Empty if a node is suitable,
    /// and after the first 100 VMs that do not fit.
    pub refusals: Vec<HostReason>,
    /// Number of nodes on which each filter would refuse the VM.
    #[serde(default)]
    pub refused: BTreeMap<String, u32>,
}

/// How a drain handles a VM that it does not move.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
#[schema(as = Stay)]
pub enum StayReason {
    /// The VM is off and stays on its node.
    Off,
    /// The VM is pinned. It is shut down or keeps running, depending on the drain request.
    StopsOrKept,
    /// The VM is pinned, and is shut down.
    Stops,
    /// The VM is pinned, and keeps running.
    Kept,
    /// The VM is already being moved to another node.
    Leaving,
}

/// Whether the failover VMs would still fit after the loss of any one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NPlusOneVerdict {
    /// How the scheduler policy handles new failover VMs if the check fails.
    pub policy: NPlusOne,
    pub holds: bool,
    /// Summary in one sentence.
    pub summary: String,
    /// Number of failover VMs.
    pub vms: u64,
    /// Names of the failover VMs that do not fit even with all nodes available.
    pub waiting: Vec<String>,
    /// Nodes whose loss would leave failover VMs without a node.
    pub losses: Vec<NodeLoss>,
    /// Human-readable reasons why the check fails. Empty if it passes.
    pub sentences: Vec<String>,
    /// Revision of the state on which the response is based.
    pub revision: u64,
}

/// A node whose loss would leave failover VMs without a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NodeLoss {
    pub node: String,
    pub node_id: u64,
    /// Number of failover VMs on the node.
    pub vms: u64,
    /// Names of the VMs that would not fit on any node.
    pub stuck: Vec<String>,
    /// Sum of these VMs' claims, by resource class.
    pub missing: BTreeMap<String, u64>,
}
