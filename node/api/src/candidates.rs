//! Allocation candidates, as Placement answers them: which nodes would take a VM, what the VM would hold there, and
//! what the nodes have.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::explain::Advice;
use crate::vm::HostReason;

/// Nodes that can currently accept a VM with a given flavor or given resources.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct AllocationCandidates {
    /// Null if the request specified resources instead of a flavor.
    pub flavor: Option<String>,
    /// Amounts that the VM requests, by resource class.
    #[serde(default)]
    pub requested: BTreeMap<String, u64>,
    /// Amounts that the VM would claim, which include the VMM's own memory.
    pub claim: BTreeMap<String, u64>,
    /// Up to `limit` nodes that can accept the VM, the best first.
    pub candidates: Vec<Candidate>,
    /// Number of additional candidates beyond `limit`.
    #[serde(default)]
    pub more: u64,
    /// The reasons why other nodes refuse the VM, for up to `limit` nodes.
    pub refusals: Vec<HostReason>,
    /// Total number of nodes that each filter refuses.
    #[serde(default)]
    pub refused: BTreeMap<String, u64>,
    /// Suggested steps to resolve the refusals.
    #[serde(default)]
    pub advice: Vec<Advice>,
    /// Requirements that no node can meet. Empty if there are none.
    #[serde(default)]
    pub warnings: Vec<String>,
    pub revision: u64,
}

/// A node that can accept the VM.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Candidate {
    pub node: String,
    pub node_id: u64,
    pub score: f64,
    /// Amounts that the VM would hold on the node, by resource class.
    #[serde(default)]
    pub allocations: BTreeMap<String, u64>,
    /// Free amounts of the node, for each class of the claim.
    pub free: BTreeMap<String, u64>,
    /// Number of such VMs that fit on the node and pass every filter. Counting stops at 1000.
    pub count: u64,
    /// Resources of all classes and traits of the node.
    #[serde(default)]
    pub summary: ProviderSummary,
}

/// Resources and traits of a node (Placement's provider summary).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ProviderSummary {
    /// Capacity and usage by resource class.
    pub resources: BTreeMap<String, ClassSummary>,
    /// Names of the traits that the node reports or that an operator has set.
    pub traits: Vec<String>,
}

/// Capacity and usage of one resource class on a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ClassSummary {
    /// Amount that VMs may claim: `(total - reserved) × allocation_ratio`.
    pub capacity: u64,
    /// Amount that VMs have claimed.
    pub used: u64,
}
