//! Why a VM is on its node, or on none: every node with the present verdict of its filters and weighers.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use uuid::Uuid;

use crate::cell::CellVerdict;
use crate::time::Timestamp;
use crate::vm::{RefusedVm, TaskState, VmStatus};

/// Explanation of one VM's placement.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Explanation {
    pub vm: String,
    pub vm_id: Uuid,
    pub status: VmStatus,
    pub task_state: Option<TaskState>,
    /// Name of the node that holds the VM.
    pub node: Option<String>,
    /// Summary in one sentence.
    pub summary: String,
    /// In a cluster that has cells: the verdict on each cell, for a VM that a cell is to run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cells: Vec<CellVerdict>,
    /// The way of a VM that a cell runs, from the request on.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub steps: Vec<Step>,
    /// Every node: the best first, the ones that refuse the VM last.
    pub hosts: Vec<HostVerdict>,
    /// How the VM's host was chosen; null if it was never placed.
    #[serde(default)]
    pub decision: Option<Decision>,
    /// VMs that the scheduler would now evict for this one; null when the VM fits somewhere, when evictions would not
    /// help, or when the policy has preemption off.
    #[serde(default)]
    pub eviction: Option<Eviction>,
    /// Next steps against the refusals; the one that concerns most nodes comes first.
    #[serde(default)]
    pub advice: Vec<Advice>,
    /// In a dry run with `count`: the node for each VM, in order. Among equally good nodes the VM's id decides, so the
    /// VMs that are really created may go to others.
    #[serde(default)]
    pub placements: Vec<PlannedPlacement>,
    /// In a dry run with `count`: VMs that would not be created, and why.
    #[serde(default)]
    pub refused: Vec<RefusedVm>,
    /// Requests of the VM that nothing looks at; in a dry run, also what the operator should know of the cluster with
    /// these VMs. Empty when all is well.
    #[serde(default)]
    pub warnings: Vec<String>,
    /// Whether this is a dry run, which created nothing.
    #[serde(default)]
    pub dry_run: bool,
}

/// A step on the way of a VM.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Step {
    pub at: Timestamp,
    pub what: String,
}

/// A next step against a filter, and the nodes where it helps.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Advice {
    /// Name of the filter that refuses.
    pub by: String,
    /// Names of the nodes where the step helps.
    pub nodes: Vec<String>,
    /// The step as a clause, with commands or options of `holm vm create` in backquotes. In these, `NODE` is one of the
    /// nodes, and the reader fills in other words in capitals.
    pub fix: String,
}

/// VMs of lower priority that would have to leave a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Eviction {
    /// Name of the node.
    pub node: String,
    /// Names of the VMs, the highest priority first.
    pub victims: Vec<String>,
}

/// Planned node of a VM in a dry run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Planned)]
pub struct PlannedPlacement {
    pub vm: String,
    /// Null when no host would have room for the VM.
    pub node: Option<String>,
    /// Why no host would take the VM: how many nodes each filter refuses once the other VMs have theirs.
    #[serde(default)]
    pub why: Option<String>,
}

/// The record of the last decision about a VM. The state at `seen` and the policy of that time give the same result
/// again.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Decision {
    pub at: Timestamp,
    /// Revision of the log entry that carried out the decision.
    pub revision: u64,
    /// Revision of the state on which the leader decided.
    pub seen: u64,
    /// Revision of the scheduler policy in force.
    pub policy: u64,
    /// Name of the chosen node; null if no node fitted.
    pub chosen: Option<String>,
    /// Number of nodes that passed the filters.
    pub candidates: u32,
    /// Names of nodes that were left out because they might have been down.
    #[serde(default)]
    pub withheld: Vec<String>,
    /// Names of VMs that were evicted to make room.
    #[serde(default)]
    pub evicted: Vec<String>,
    /// Scores of the chosen node and then of the runners-up, of which at most three are kept.
    pub scores: Vec<Score>,
}

/// A comparison of the last decision about a VM with the same decision made again on the same state.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Replay {
    pub vm: String,
    /// Whether both decisions are equal, bit for bit.
    pub same: bool,
    /// Differences between the two, in words.
    #[serde(default)]
    pub differences: Vec<String>,
    /// The decision as it was recorded.
    pub decision: Decision,
    /// The decision as it was made again.
    pub again: Decision,
}

/// A node's score in a decision.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Score {
    pub node: String,
    pub node_id: u64,
    pub score: f64,
}

/// Verdict of the filters and weighers on one node for a VM.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct HostVerdict {
    pub node: String,
    pub node_id: u64,
    pub verdict: Verdict,
    /// Name of the filter that refuses the VM.
    pub by: Option<String>,
    /// Reason of that filter.
    pub message: Option<String>,
    /// Further filters that would refuse the VM, in the order in which they run.
    #[serde(default)]
    pub also: Vec<Refusal>,
    /// Sum of the weights, for a node that fits.
    pub score: Option<f64>,
    pub weights: Vec<Weight>,
}

/// A filter that refuses a VM, and its reason.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Refusal {
    /// Name of the filter.
    pub by: String,
    /// Reason of the filter.
    pub message: String,
}

/// Verdict on a node in one word.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    /// The node holds the VM.
    Holds,
    Fits,
    Refuses,
}

/// Contribution of one weigher to the score.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Weight {
    pub weigher: String,
    /// Multiplier × normalised weight.
    pub score: f64,
    /// Measured value in the weigher's unit: MiB, vCPUs …
    #[serde(default)]
    pub raw: i64,
    /// Measured value scaled to 0 to 1 over the nodes that fit.
    #[serde(default)]
    pub normalised: f64,
    /// Multiplier of the weigher; negative if the weight counts against the node.
    #[serde(default)]
    pub multiplier: f64,
}
