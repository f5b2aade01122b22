//! One record of the audit log. Its size is bounded, and it contains no secret.

use std::net::SocketAddr;

use holm_api::{AuditRecord, Timestamp};
use holm_model::limits;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::action::Action;
use super::bounds::{NAMES_MAX, VMS_MAX, without_secrets};
use crate::access::route_policy::RouteTable;

/// Longest recorded path, in bytes. No path of the API is longer.
pub(super) const PATH_MAX: usize = 512;
/// Longest recorded method, in bytes; clients may send any word.
const METHOD_MAX: usize = 16;
/// Longest name of a caller, project, cell or object, in bytes.
const NAME_MAX: usize = 320;
/// Longest summary or reason, in bytes.
const TEXT_MAX: usize = 1024;

/// The record of one request.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    /// Time of the request by the cluster's clock, as RFC 3339. The first field: `read.rs` finds it without reading the rest.
    pub at: String,
    /// Name of the caller; none without a valid credential.
    pub caller: Option<String>,
    /// Address of the client, or `local` for the Unix socket.
    pub from: String,
    /// Empty for what is not an HTTP request.
    pub method: String,
    /// Path without the query; for what is not an HTTP request, its description.
    pub path: String,
    /// The project of the object, or else of the request or its caller.
    pub project: Option<String>,
    /// HTTP status; none if the client disconnected before the answer. A write may then have taken effect.
    pub status: Option<u16>,
    /// Id of the request, as in its answer and in the daemon's log.
    pub request_id: String,
    /// Why the request was refused.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// The kinds and names of the records that the request concerns.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub names: Vec<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub dry_run: bool,
    /// Number of further records that were left out.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub left_out: u64,
    /// The action in words.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub summary: Option<String>,
    /// The cell of the object.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cell: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cell_id: Option<Uuid>,
    /// The person behind `caller`, after single sign-on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub person: Option<Uuid>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub vms: Vec<Uuid>,
    /// The id of the top's record, if the top has relayed the request. Both records have the same time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub top_request: Option<Uuid>,
}

fn is_zero(number: &u64) -> bool {
    *number == 0
}

impl Record {
    /// The record of something that is not an HTTP request, such as a connection that never made one.
    pub(super) fn of(from: SocketAddr, what: &str) -> Self {
        Self { from: from.to_string(), path: what.to_owned(), ..Self::default() }
    }

    /// Whether the request was refused, and so changed nothing.
    pub fn is_refusal(&self) -> bool {
        self.status.is_some_and(|status| (400..500).contains(&status))
    }

    /// Whether a connection failed before its first request.
    pub fn is_handshake(&self) -> bool {
        self.method.is_empty() && self.path == "connect"
    }

    /// For joins of nodes, and for records from releases before 0.6.0, which lack the options of their request.
    fn summary_of_path(&self, routes: &RouteTable) -> Option<String> {
        if self.method.is_empty() {
            return self.path.strip_prefix("join ").map(|node| format!("Add node {node}"));
        }
        let (path, variant) =
            self.path.split_once('#').map_or((&*self.path, None), |(path, it)| (path, Some(it)));
        let (route, policy) =
            routes.find(&self.method, holm_api::remote::split(path).map_or(path, |(_, it)| it))?;
        let action = Action::new(route, policy.audit, path)?.variant(variant);
        action.summary(&self.names, self.cell.as_deref(), &["options not recorded".to_owned()])
    }

    /// The record as the API shows it. `node` has written it.
    pub fn shown(self, node: &str, routes: &RouteTable) -> AuditRecord {
        let summary = self.summary.clone().or_else(|| self.summary_of_path(routes));
        AuditRecord {
            id: self.request_id,
            at: Timestamp(self.at),
            node: node.to_owned(),
            actor: self.caller,
            project: self.project,
            from: self.from,
            what: format!("{} {}", self.method, self.path).trim().to_owned(),
            status: self.status,
            reason: self.reason,
            left_out: self.left_out,
            names: self.names,
            dry_run: self.dry_run,
            summary,
            cell: self.cell,
            cell_id: self.cell_id,
            person: self.person,
            vms: self.vms,
        }
    }

    /// Limits every field, so it also suits a record that a cell has sent.
    pub(super) fn bounded(mut self) -> Self {
        cut(&mut self.method, METHOD_MAX);
        // Clients choose how long a path is, so it is cut before it is searched.
        cut(&mut self.path, PATH_MAX);
        self.path = without_secrets(&self.path);
        cut(&mut self.path, PATH_MAX);
        self.reason = self.reason.map(|reason| without_secrets(&limits::clip(&reason)));
        for text in self.reason.iter_mut().chain(&mut self.summary) {
            cut(text, TEXT_MAX);
        }
        self.names.truncate(NAMES_MAX);
        self.vms.truncate(VMS_MAX);
        let optional = [&mut self.caller, &mut self.project, &mut self.cell].into_iter().flatten();
        for name in
            optional.chain(&mut self.names).chain([&mut self.at, &mut self.from, &mut self.request_id])
        {
            cut(name, NAME_MAX);
        }
        self
    }
}

/// Also replaces control characters, which could forge lines in a terminal.
fn cut(text: &mut String, bytes: usize) {
    *text = text[..text.floor_char_boundary(bytes)].replace(char::is_control, " ");
}

pub(super) fn line(record: &Record) -> String {
    serde_json::to_string(record).expect("a record is plain data")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(path: &str, status: u16) -> Record {
        Record { path: path.to_owned(), status: Some(status), ..Record::default() }
    }

    #[test]
    fn secret_in_a_path_is_not_recorded() {
        let recorded = |path: &str| record(path, 404).bounded().path;
        assert_eq!(recorded("/v1/access-tokens/holm_aB-3_x/y"), "/v1/access-tokens/holm_…/y");
        assert_eq!(recorded("/v1/vms/holm-login-1.eyJ"), "/v1/vms/holm-login-…");
        assert_eq!(recorded("/v1/vms/web"), "/v1/vms/web");
    }

    #[test]
    fn record_of_the_longest_path_is_made_quickly_and_holds_no_secret() {
        let path = format!("/v1/{}", "holm_Secret/".repeat(5_000));
        let record = Record { reason: Some(path.clone()), ..record(&path, 404) }.bounded();
        assert!(record.path.len() <= PATH_MAX && !record.path.contains("Secret"), "{}", record.path);
        assert!(record.path.starts_with("/v1/holm_…/holm_…/"), "{}", record.path);
        assert!(!record.reason.is_some_and(|reason| reason.contains("Secret")));
    }
}
