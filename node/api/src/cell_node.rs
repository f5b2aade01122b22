//! The nodes of a cell as its top sees them, and their repairs.

use std::collections::BTreeMap;

pub use holm_model::lines::{Fault, FaultKind};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use uuid::Uuid;

/// One machine of a cell. A node that was cloned appears once for each machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CellNode {
    pub id: u64,
    pub name: String,
    pub contact: NodeContact,
    /// The id of the machine's line. You can use it in place of the node's name.
    pub line: Option<Uuid>,
    /// The machine's own statement, which its cluster has not confirmed.
    pub faults: Vec<Fault>,
    pub affected_vms: Vec<String>,
    /// The next step.
    pub advice: Option<String>,
}

/// How a top hears of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum NodeContact {
    /// The cell reports the node as up.
    Link,
    /// The machine has opened its own line, and accepts repairs.
    Line,
    None,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct NodeLogsQuery {
    /// The number of lines from the end of each log. The default is 100.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lines: Option<u32>,
}

/// The ends of the logs of a machine's daemon and kernel, by their names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NodeLogs {
    pub files: BTreeMap<String, String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct RebootCellNode {
    /// Accept that the node's VMs stop for the reboot.
    pub allow_restart: bool,
}

/// The options of `holmd recover`. Give one of the two.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct RecoverCellNode {
    /// The nodes that are off, and stay off. It must include each unreachable voter.
    pub confirm_node_off: Vec<String>,
    /// Rejoin a cluster that was recovered without this node.
    pub follow: bool,
}

/// A machine's description of a repair, and of the next steps.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RepairReport {
    pub node: String,
    pub text: String,
}
