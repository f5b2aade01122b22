//! The audit log: who asked for which change, from where, and with which result.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::time::Timestamp;

/// A page of the audit log of the whole cluster, newest records first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AuditLog {
    pub items: Vec<AuditRecord>,
    /// Value of `marker` for the next page; `null` on the last page.
    pub next: Option<String>,
    pub revision: u64,
    /// Nodes whose records are missing on this page.
    pub unanswered: Vec<UnreachableNode>,
}

/// A write, a join of a node, or a refused request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AuditRecord {
    /// Id of the request, as in its answer.
    pub id: String,
    pub at: Timestamp,
    /// The node that received the request.
    pub node: String,
    /// Name of the caller, as events show it; `null` without a valid credential.
    pub actor: Option<String>,
    /// The project that the request named, or the only project of its caller.
    pub project: Option<String>,
    /// Address of the client; `local` for root on the node.
    pub from: String,
    /// Method and path of the request, such as `POST /v1/vms`; `join NAME`, `call` and `connect` for what is not an HTTP request.
    pub what: String,
    /// HTTP status of the answer; `null` if the client disconnected before it, after which a write may have taken effect.
    pub status: Option<u16>,
    /// Why the request was refused; `null` if it was not.
    pub reason: Option<String>,
    /// Number of similar records that were left out before this one. A flood of refusals is recorded in part only.
    pub left_out: u64,
}

/// A node that did not send its records.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Unanswered)]
pub struct UnreachableNode {
    pub node: String,
    pub reason: String,
}

/// Query of the audit log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct AuditQuery {
    /// 1 to 1000, 100 if not given.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[param(minimum = 1, maximum = 1000)]
    pub limit: Option<u32>,
    /// `next` of the previous page.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub marker: Option<String>,
    /// Only requests of this caller.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub actor: Option<String>,
    /// Only requests about this project.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub project: Option<String>,
    /// Only requests that this node received (name or id).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// Only requests from this time on, in RFC 3339.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub since: Option<String>,
    /// Only refused requests.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub refused: bool,
}
