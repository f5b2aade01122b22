//! The audit log: who asked for which change, from where, and with which result.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use uuid::Uuid;

use crate::time::Timestamp;

/// A page of the audit log of the whole cluster, newest records first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AuditLog {
    pub items: Vec<AuditRecord>,
    /// Value of `marker` for the next page. Null on the last page.
    pub next: Option<String>,
    pub revision: u64,
    /// Nodes that did not send their records. The page has only those of which another node has a copy.
    pub unanswered: Vec<UnreachableNode>,
    /// Records that are missing, or may be missing, from the time of this page on. Later pages repeat these gaps.
    #[serde(default)]
    pub gaps: Vec<AuditGap>,
}

/// A part of the audit log that is missing, or that may be missing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AuditGap {
    /// The cell that wrote the records. Null for this cluster.
    pub cell: Option<String>,
    /// The node that wrote the records. Null if the gap concerns a whole cell.
    pub node: Option<String>,
    /// Start of the gap. Null if it is unknown.
    pub since: Option<Timestamp>,
    /// End of the gap. Null if it is unknown, or if the gap is still open.
    pub until: Option<Timestamp>,
    /// Number of missing records. Null if it is unknown.
    pub records: Option<u64>,
    /// A complete description for people, with the node, the cell and the cause.
    pub message: String,
}

/// The record of a write, a node join or a refused request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AuditRecord {
    /// Id of the request, as in its response.
    pub id: String,
    pub at: Timestamp,
    /// The node that received the request. A top shows the node of a cell as `NODE@CELL`.
    pub node: String,
    /// Name of the caller, as events show it. Null without a valid credential.
    pub actor: Option<String>,
    /// The project of the object. If the object is unknown, the project of the request or of its caller.
    pub project: Option<String>,
    /// Address of the client. It is `local` for root on the node.
    pub from: String,
    /// Method and path of the request, such as `POST /v1/vms`. Peer requests appear as `join NAME`, `call` or
    /// `connect`.
    pub what: String,
    /// HTTP status of the response. Null if the client disconnected first, in which case a write may still have taken
    /// effect.
    pub status: Option<u16>,
    /// Why the request was refused. Null if it was not.
    pub reason: Option<String>,
    /// Number of similar records that were omitted before this one. Holm folds repeated requests, and records only
    /// part of a flood of refusals.
    pub left_out: u64,
    /// The records that the request concerns, each with its kind and its name at that time, such as `VM web`. At most 8.
    #[serde(default)]
    pub names: Vec<String>,
    /// Whether the request was a dry run, which changes no record.
    #[serde(default)]
    pub dry_run: bool,
    /// The action in words, such as `Reboot VM till@berlin`. `status` shows whether it was accepted. Null for refused
    /// reads and connections.
    pub summary: Option<String>,
    /// Name of the object's cell at that time. Null for an object of a cluster that is not a cell.
    pub cell: Option<String>,
    pub cell_id: Option<Uuid>,
    /// Id of the person, if the caller used single sign-on or a token that has an owner.
    pub person: Option<Uuid>,
    /// Ids of the VMs that the request concerns. At most 32.
    #[serde(default)]
    pub vms: Vec<Uuid>,
}

/// A node that did not send its records.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Unanswered)]
pub struct UnreachableNode {
    pub node: String,
    pub reason: String,
}

/// Query parameters for the audit log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct AuditQuery {
    /// Page size, from 1 to 1000. The default is 100.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[param(minimum = 1, maximum = 1000)]
    pub limit: Option<u32>,
    /// The value of `next` from the previous page.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub marker: Option<String>,
    /// Returns only requests from this caller (a name, or the id of a person).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub actor: Option<String>,
    /// Returns only requests for this project.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub project: Option<String>,
    /// Returns only requests that this node (name, id or `NODE@CELL`) received, even if it was removed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// Returns only requests at or after this time, in RFC 3339 format.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub since: Option<String>,
    /// Returns only refused requests.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub refused: bool,
    /// Returns only requests at or before this time, in RFC 3339 format.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub until: Option<String>,
    /// Returns only requests for this VM, even if it was deleted: an id or `[PROJECT/]NAME[@CELL]`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub vm: Option<String>,
    /// Returns only requests for this cell (name or id), even if it was removed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cell: Option<String>,
    /// Omits connections that failed before their first request.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub hide_handshakes: bool,
}
