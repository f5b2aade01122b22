//! Questions that change nothing: where would VMs go if nodes were lost or drained?

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use uuid::Uuid;

use crate::explain::{Advice, PlannedPlacement};
use crate::scheduler::NPlusOne;
use crate::vm::HostReason;

/// The fate of the VMs on nodes that would be lost or drained.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct WhatIf {
    /// Names of the nodes that would be lost.
    pub lose: Vec<String>,
    /// Names of the nodes that would be drained.
    pub drain: Vec<String>,
    /// Summary in one sentence.
    pub summary: String,
    /// Causes other than missing room that keep VMs from recovering by themselves or nodes from being drained, a
    /// sentence each: no majority would be left, no node can be fenced.
    #[serde(default)]
    pub hindrances: Vec<String>,
    /// Every VM on those nodes except the ones being deleted: first the VMs that fit, in the order of their placement,
    /// then the ones that do not fit, then the ones that a drain does not move.
    pub vms: Vec<Move>,
    /// Waiting VMs that take part, in the order of the queue.
    #[serde(default)]
    pub waiting: Vec<PlannedPlacement>,
    /// Next steps against the refusals of the other nodes.
    #[serde(default)]
    pub advice: Vec<Advice>,
    /// Number of `vms` that would find a host.
    pub fits: u64,
    /// Number of `vms` that would find no host.
    pub stranded: u64,
    /// Revision of the state on which the answer is based.
    pub revision: u64,
}

/// Planned move of one VM.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Move {
    pub vm: String,
    pub vm_id: Uuid,
    /// Name of the VM's present node.
    pub from: String,
    /// Name of the VM's new node; null when no host fits, or when the VM stays.
    pub to: Option<String>,
    /// Whether the VM moves by itself, by failover or by the drain. Otherwise it stays with its node until somebody
    /// moves it, and `to` is where it would go then.
    #[serde(default)]
    pub by_itself: bool,
    /// Treatment of the VM on a drained node, if it is not moved.
    #[serde(default)]
    pub stays: Option<StayReason>,
    /// Why hosts would refuse the VM; 32 at most, with at least one of every filter. Empty when a host fits, and after
    /// the first hundred VMs that fit nowhere.
    pub refusals: Vec<HostReason>,
    /// Number of hosts on which each filter would refuse the VM.
    #[serde(default)]
    pub refused: BTreeMap<String, u32>,
}

/// Treatment of a VM on a drained node, if it is not moved.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
#[schema(as = Stay)]
pub enum StayReason {
    /// The VM is off, and stays there.
    Off,
    /// The VM is pinned: it is shut down or keeps running, as the drain's request says.
    StopsOrKept,
    /// The VM is pinned, and is shut down.
    Stops,
    /// The VM is pinned, and keeps running.
    Kept,
    /// The VM is already on its way to another node.
    Leaving,
}

/// Whether the cluster could lose any one node and still hold its failover VMs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NPlusOneVerdict {
    /// Treatment of new failover VMs by the scheduler's policy if the answer is no.
    pub policy: NPlusOne,
    pub holds: bool,
    /// Summary in one sentence.
    pub summary: String,
    /// Number of failover VMs.
    pub vms: u64,
    /// Names of the failover VMs that fit nowhere even with all nodes.
    pub waiting: Vec<String>,
    /// Nodes that the cluster could not lose.
    pub losses: Vec<NodeLoss>,
    /// Reasons why the answer is no, for people; empty when it is yes.
    pub sentences: Vec<String>,
    /// Revision of the state on which the answer is based.
    pub revision: u64,
}

/// A node whose loss would leave failover VMs without a host.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NodeLoss {
    pub node: String,
    pub node_id: u64,
    /// Number of failover VMs on the node.
    pub vms: u64,
    /// Names of the VMs that would fit nowhere.
    pub stuck: Vec<String>,
    /// Sum of these VMs' claims, by resource class.
    pub missing: BTreeMap<String, u64>,
}
