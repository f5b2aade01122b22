//! `/v1/audit`: the audit logs of all nodes as one. Each node keeps its own, and the node that is asked merges them.

use std::time::Duration;

use axum::Json;
use axum::extract::State;
use axum::http::{HeaderMap, Uri};
use futures::future::join_all;
use holm_api::{AuditLog, AuditQuery, AuditRecord, Code, Timestamp, UnreachableNode, header as holm};
use holm_macros::documented;
use holm_model::node::Node;
use holm_model::reply::Kind;

use crate::app::{App, Shared};
use crate::audit::{Key, Page, Record, Selection};
use crate::http::server::proxy::was_forwarded;
use crate::http::server::{Query, Route, checked_limit, route};
use crate::ops::{Caller, Failure, Result, node_name, timestamp};
use crate::peer;

/// Time limit for the records of another node.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

pub fn routes() -> Vec<Route> {
    vec![route!(list, Administrator, Cluster)]
}

/// List the audit records of all nodes, newest first.
///
/// The log contains writes, joins of nodes and refused requests. Each node keeps at least the latest 16 MiB of its
/// writes and 4 MiB of its refusals. This request works without a leader. The response names the nodes that did not
/// respond.
#[documented(get, path = "/v1/audit", tag = "access", params(AuditQuery),
    responses((status = 200, body = AuditLog)))]
async fn list(
    State(app): State<Shared>,
    caller: Caller,
    headers: HeaderMap,
    uri: Uri,
    Query(query): Query<AuditQuery>,
) -> Result<Json<AuditLog>> {
    let selection = selection(&query)?;
    let most = selection.most;
    let published = app.raft.state();
    let state = &published.state;
    // The node that passes a request on has read `node`.
    let only = query.node.as_ref().filter(|_| !was_forwarded(&headers));
    let only = only.map(|name| state.find_node(name).map(|node| node.id).ok_or_else(|| unknown_node(name)));
    let only = only.transpose()?;
    let is_wanted = |node: &&Node| only.is_none_or(|only| only == node.id);
    let me = app.raft.node_id();
    let others = state.nodes.values().filter(|node| node.id != me && !was_forwarded(&headers));
    let others = join_all(others.filter(is_wanted).map(|node| fetch(&app, node, &caller, &uri)));
    let own = async {
        match only {
            Some(only) if only != me => Page::default(),
            _ => app.audit.read(selection).await,
        }
    };
    let (Page { records: own, mut has_more, failure }, others) = tokio::join!(own, others);
    let name = node_name(state, me);
    let mut items: Vec<_> = own.into_iter().map(|record| shown(record, &name)).collect();
    let mut unanswered = Vec::from_iter(failure.map(|reason| UnreachableNode { node: name, reason }));
    for answer in others {
        match answer {
            Ok(log) => {
                items.extend(log.items);
                unanswered.extend(log.unanswered);
                has_more |= log.next.is_some();
            }
            Err(node) => unanswered.push(node),
        }
    }
    items.sort_by(|a, b| (&b.at, &b.id).cmp(&(&a.at, &a.id)));
    has_more |= items.len() > most;
    items.truncate(most);
    let marker = |last: &AuditRecord| Key { at: last.at.0.clone(), id: last.id.clone() }.to_string();
    let next = items.last().filter(|_| has_more).map(marker);
    Ok(Json(AuditLog { items, next, revision: state.revision.0, unanswered, gaps: Vec::new() }))
}

fn unknown_node(name: &str) -> Failure {
    Failure { code: Code::InvalidQuery, ..Failure::unknown_reference("node", Kind::Node, name) }
}

fn selection(query: &AuditQuery) -> Result<Selection> {
    let before = query.marker.as_deref().map(|marker| {
        let hint = "use the `next` value of the previous page";
        marker.parse::<Key>().map_err(|()| {
            Failure::invalid_query("marker", format!("{marker:?} is not a valid marker")).hint(hint)
        })
    });
    let since = query.since.as_deref().map(|since| {
        let time = humantime::parse_rfc3339_weak(since).ok();
        let since_1970 = time.and_then(|time| time.duration_since(std::time::UNIX_EPOCH).ok());
        let ms = since_1970.and_then(|since| u64::try_from(since.as_millis()).ok());
        let message = format!("{since:?} is not a valid time. Write it as 2026-11-30T12:35:44Z");
        ms.map(|ms| timestamp(holm_model::Timestamp(ms)).0)
            .ok_or_else(|| Failure::invalid_query("since", message))
    });
    Ok(Selection {
        most: checked_limit(query.limit)?,
        before: before.transpose()?,
        since: since.transpose()?,
        caller: query.actor.clone(),
        project: query.project.clone(),
        only_refusals: query.refused,
    })
}

/// The records of another node, for the same query.
async fn fetch(
    app: &App,
    node: &Node,
    caller: &Caller,
    uri: &Uri,
) -> std::result::Result<AuditLog, UnreachableNode> {
    let target = uri.path_and_query().map_or(uri.path(), |target| target.as_str());
    let headers = [
        (holm::FORWARDED_BY, app.raft.node_id().0.into()),
        // The other node trusts this node's word about the caller.
        (holm::CALLER, caller.to_header()),
    ];
    let answer = peer::read_json(app.raft.trust(), node.id, &node.api_addr, target, headers);
    let answer = tokio::time::timeout(RESPONSE_TIMEOUT, answer).await;
    let answer = answer.unwrap_or_else(|_| Err(std::io::ErrorKind::TimedOut.into()));
    answer.map_err(|error| UnreachableNode { node: node.name.clone(), reason: error.to_string() })
}

fn shown(record: Record, node: &str) -> AuditRecord {
    AuditRecord {
        id: record.request_id,
        at: Timestamp(record.at),
        node: node.to_owned(),
        actor: record.caller,
        project: record.project,
        from: record.from,
        what: format!("{} {}", record.method, record.path).trim().to_owned(),
        status: record.status,
        reason: record.reason,
        left_out: record.left_out,
        names: record.names,
        dry_run: record.dry_run,
    }
}
