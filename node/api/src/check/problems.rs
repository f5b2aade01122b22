//! The cluster's list of problems.

pub use holm_model::problem_kind::Severity;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub const PROBLEMS_PER_KIND_MAX: usize = 20;

/// Response of `GET /v1/problems`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ProblemList {
    /// The worst come first. There are at most 20 of each kind.
    pub problems: Vec<HealthProblem>,
    /// The number of further problems of the listed kinds.
    pub omitted: u64,
}

/// One problem of the cluster. Its alert has the same kind, subject and headline.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct HealthProblem {
    /// For example `node-down`. Later releases can add kinds.
    pub kind: String,
    pub severity: Severity,
    /// The line of `holm check` that shows it.
    pub check: String,
    /// `node`, `cell`, `vm`, `backup-repository` or `cluster`.
    pub subject_kind: String,
    /// Empty for the cluster.
    pub subject_id: String,
    pub name: String,
    /// Project of the VM.
    pub project: Option<String>,
    pub headline: String,
    /// The cause and the next step, as plain text.
    pub message: String,
    /// Each cause, if the problem can have several, such as the conditions of a node. The check has a finding for each instead.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub details: Vec<String>,
    /// Its command changes nothing.
    pub action: NextAction,
}

/// Where to continue after a message.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NextAction {
    /// The words of a command. In `next_actions`, it can change data, be incomplete, or have placeholders in capitals.
    pub command: Vec<String>,
    /// The parts of a path in the web page. A VM is named as in the command.
    pub page: Vec<String>,
    /// The text of a link to that place. Every entry of `next_actions` has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub label: Option<String>,
    /// The form to open there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub form: Option<String>,
    /// The record for which the form opens, if the path does not name it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target: Option<String>,
}
