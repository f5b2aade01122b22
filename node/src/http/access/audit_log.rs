//! `/v1/audit`: the audit logs of all nodes as one. Each node keeps its own, and the node that is asked merges them.

use std::time::Duration;

use axum::Json;
use axum::extract::State;
use axum::http::{HeaderMap, Uri};
use futures::future::join_all;
use holm_api::{AuditLog, AuditQuery, AuditRecord, Code, UnreachableNode, header as holm};
use holm_macros::documented;
use holm_model::node::Node;
use holm_model::reply::Kind;

use crate::app::{App, Shared};
use crate::audit::{Filter, Key, Page, Selection};
use crate::http::server::proxy::was_forwarded;
use crate::http::server::{Query, Route, checked_limit, route};
use crate::ops::{Caller, Failure, Result, node_name};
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
    let selection = selection(&query, &app.raft.state().state)?;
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
    let mut items: Vec<_> = own.into_iter().map(|record| record.shown(&name)).collect();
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

fn selection(query: &AuditQuery, state: &holm_model::State) -> Result<Selection> {
    let before = query.marker.as_deref().map(|marker| {
        let hint = "use the `next` value of the previous page";
        marker.parse::<Key>().map_err(|()| {
            Failure::invalid_query("marker", format!("{marker:?} is not a valid marker")).hint(hint)
        })
    });
    let filter =
        Filter::of(query, state).map_err(|(parameter, why)| Failure::invalid_query(parameter, why))?;
    Ok(Selection { most: checked_limit(query.limit)?, before: before.transpose()?, filter })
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
