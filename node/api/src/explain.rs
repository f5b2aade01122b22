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
    /// In a cluster with cells, the result for each cell. Present only for a VM that runs in a cell.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cells: Vec<CellVerdict>,
    /// The history of a VM that runs in a cell, beginning with the request.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub steps: Vec<Step>,
    /// All nodes, the best first. Nodes that refuse the VM come last.
    pub hosts: Vec<HostVerdict>,
    /// How the VM's node was chosen. Null if the VM was never placed.
    #[serde(default)]
    pub decision: Option<Decision>,
    /// VMs that the scheduler would currently evict for this VM. Null if the VM fits on a node, if evictions would not
    /// help, or if preemption is disabled.
    #[serde(default)]
    pub eviction: Option<Eviction>,
    /// Suggested steps to resolve the refusals. The step that applies to the most nodes comes first.
    #[serde(default)]
    pub advice: Vec<Advice>,
    /// How the VM would migrate to another node now. Omitted for a VM that is not placed, and in a dry run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub migration: Option<crate::MigrationPlan>,
    /// In a dry run with `count`, the node for each VM, in order. The VM's id breaks ties between nodes, so real VMs
    /// can be placed differently.
    #[serde(default)]
    pub placements: Vec<PlannedPlacement>,
    /// In a dry run with `count`, the VMs that would not be created, with the reasons.
    #[serde(default)]
    pub refused: Vec<RefusedVm>,
    /// Requirements of the VM that have no effect. A dry run also warns about the effect of these VMs on the cluster.
    /// Empty if there are no warnings.
    #[serde(default)]
    pub warnings: Vec<String>,
    /// Whether this is a dry run, which creates no VMs.
    #[serde(default)]
    pub dry_run: bool,
}

/// A step in the history of a VM.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Step {
    pub at: Timestamp,
    pub what: String,
}

/// A suggested step to pass a filter, and the nodes that it applies to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Advice {
    /// Name of the filter that refuses the VM.
    pub by: String,
    /// Names of the nodes that the step applies to.
    pub nodes: Vec<String>,
    /// A description of the step, with commands or options of `holm vm create` in backquotes. `NODE` stands for one of
    /// the nodes. Replace other words in capitals with your own values.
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
    /// Null if no node would have capacity for the VM.
    pub node: Option<String>,
    /// Why no node would accept the VM. It gives the number of nodes that each filter refuses after the other VMs are
    /// placed.
    #[serde(default)]
    pub why: Option<String>,
}

/// The record of the last placement decision for a VM. The state at `seen` and the policy of that time reproduce the
/// same result.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Decision {
    pub at: Timestamp,
    /// Revision of the log entry that carried out the decision.
    pub revision: u64,
    /// Revision of the state on which the leader decided.
    pub seen: u64,
    /// Revision of the scheduler policy that was used.
    pub policy: u64,
    /// Name of the chosen node. Null if no node was suitable.
    pub chosen: Option<String>,
    /// Number of nodes that passed the filters.
    pub candidates: u32,
    /// Names of nodes that were skipped because they might have been down.
    #[serde(default)]
    pub withheld: Vec<String>,
    /// Names of VMs that were evicted to free capacity.
    #[serde(default)]
    pub evicted: Vec<String>,
    /// Scores of the chosen node and of up to three runners-up.
    pub scores: Vec<Score>,
}

/// A comparison of the last placement decision for a VM with a replay of it on the same state.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Replay {
    pub vm: String,
    /// Whether both decisions are identical.
    pub same: bool,
    /// Descriptions of the differences.
    #[serde(default)]
    pub differences: Vec<String>,
    /// The recorded decision.
    pub decision: Decision,
    /// The replayed decision.
    pub again: Decision,
}

/// A node's score in a decision.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Score {
    pub node: String,
    pub node_id: u64,
    pub score: f64,
}

/// The result of the filters and weighers for one node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct HostVerdict {
    pub node: String,
    pub node_id: u64,
    pub verdict: Verdict,
    /// Name of the filter that refuses the VM.
    pub by: Option<String>,
    /// The reason for the refusal.
    pub message: Option<String>,
    /// Other filters that would also refuse the VM, in the order in which they run.
    #[serde(default)]
    pub also: Vec<Refusal>,
    /// Sum of the weights, if the node passes the filters.
    pub score: Option<f64>,
    pub weights: Vec<Weight>,
}

/// A filter that refuses a VM, and its reason.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Refusal {
    /// Name of the filter.
    pub by: String,
    /// The reason for the refusal.
    pub message: String,
}

/// The result for a node in one word.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    /// The VM is on this node.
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
    /// Measured value in the weigher's unit, such as MiB or vCPUs.
    #[serde(default)]
    pub raw: i64,
    /// Measured value, scaled to the range 0 to 1 across the nodes that pass the filters.
    #[serde(default)]
    pub normalised: f64,
    /// Multiplier of the weigher. Negative if the weight counts against the node.
    #[serde(default)]
    pub multiplier: f64,
}
