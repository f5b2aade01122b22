//! Merges the records and copies of all nodes into one log.

use std::io;
use std::time::Duration;

use futures::future::join_all;
use holm_api::list::MAX_LIMIT;
use holm_api::{AuditLog, AuditQuery, AuditRecord, Code, UnreachableNode, header as holm};
use holm_model::node::Node;
use holm_model::{ClusterId, Kind};
use holm_node_base::app::App;
use holm_node_base::audit::{Filter, Key, Page, Record, Selection, Source, gaps};
use holm_node_base::peer;
use serde::{Deserialize, Serialize};

use super::{READ, call};
use crate::{Caller, Failure, Result, node_name};

/// Time limit for the records of another node. `holm` waits five seconds for the merged log.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(4);

/// A read, as one node sends it to the others.
#[derive(Serialize, Deserialize)]
pub struct Read {
    pub query: AuditQuery,
    /// The validated page size.
    pub most: u16,
    /// As [`Selection::cells`].
    pub cells: Option<Vec<ClusterId>>,
}

impl Read {
    pub fn selection(&self, app: &App) -> Result<Selection> {
        let before = self.query.marker.as_deref().map(|marker| {
            marker.parse::<Key>().map_err(|()| {
                Failure::invalid_query("marker", format!("{marker:?} is not a valid marker"))
                    .hint("use the `next` value of the previous page")
            })
        });
        Ok(Selection {
            most: self.most.into(),
            before: before.transpose()?,
            node: self.query.node.clone(),
            cells: self.cells.clone(),
            routes: app.routes.clone(),
            filter: Filter::of(&self.query, &app.raft.state().state)
                .map_err(|(parameter, why)| Failure::invalid_query(parameter, why))?,
        })
    }
}

/// One page of the log. `only_own` is for a node of an earlier release, which merges the nodes' own records itself.
pub async fn page(app: &App, read: &Read, only_own: bool) -> Result<AuditLog> {
    let (published, me) = (app.raft.state(), app.raft.node_id());
    let state = &published.state;
    let selection = read.selection(app)?;
    let others: Vec<_> = state.nodes.values().filter(|node| node.id != me && !only_own).collect();
    let theirs = join_all(others.iter().map(|node| fetch(app, node, read, &selection)));
    let (mut page, theirs) = tokio::join!(app.audit.read(selection.clone(), only_own), theirs);
    let own_failure =
        page.failure.take().map(|reason| UnreachableNode { node: node_name(state, me), reason });
    let mut unanswered = Vec::from_iter(own_failure);
    for (node, mut other) in others.into_iter().zip(theirs) {
        unanswered
            .extend(other.failure.take().map(|reason| UnreachableNode { node: node.name.clone(), reason }));
        page.merge(other, &selection);
    }
    let gaps = gaps::find(&page, state, &selection);
    if let Some(name) = selection.node.as_ref().filter(|_| !only_own) {
        match state.find_node(name) {
            // A node that responds has its own records, so the copies are not needed.
            Some(node) if unanswered.iter().all(|it| it.node != node.name) => unanswered.clear(),
            None if page.holdings.is_empty() && page.losses.iter().all(|loss| loss.node.is_none()) => {
                return Err(Failure {
                    code: Code::InvalidQuery,
                    ..Failure::unknown_reference("node", Kind::Node, name)
                });
            }
            _ => {}
        }
    }
    let has_more = page.records.len() > selection.most;
    page.records.truncate(selection.most);
    let next = page.records.last().filter(|_| has_more).map(|(key, _)| key.to_string());
    let items = page.records.into_iter().map(|(_, record)| record).collect();
    Ok(AuditLog { items, next, revision: state.revision.0, unanswered, gaps })
}

async fn fetch(app: &App, node: &Node, read: &Read, selection: &Selection) -> Page {
    let page = match call::<Page>(app, node, READ, read, RESPONSE_TIMEOUT).await {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            let page = Box::pin(fetch_from_earlier_release(app, node, &read.query, selection));
            tokio::time::timeout(RESPONSE_TIMEOUT, page).await.unwrap_or_else(|late| Err(late.into()))
        }
        page => page,
    };
    page.unwrap_or_else(|error| Page { failure: Some(error.to_string()), ..Page::default() })
}

/// Releases up to 0.5.0 have no copies, and refuse the later filters. This node applies those.
async fn fetch_from_earlier_release(
    app: &App,
    node: &Node,
    query: &AuditQuery,
    selection: &Selection,
) -> io::Result<Page> {
    let mut page = Page::default();
    let source = Source { cell: None, node: node.id, name: node.name.clone() };
    if !selection.has_source(&source) || selection.cells.is_some() || selection.filter.cell.is_some() {
        return Ok(page);
    }
    let AuditQuery { marker, actor, project, since, refused, .. } = query.clone();
    let mut query = AuditQuery {
        limit: Some(MAX_LIMIT),
        marker,
        actor,
        project,
        since,
        refused,
        ..AuditQuery::default()
    };
    loop {
        let target = format!("/v1/audit?{}", serde_urlencoded::to_string(&query).map_err(io::Error::other)?);
        let headers: [peer::Header; 2] = [
            (holm::FORWARDED_BY, app.raft.node_id().0.into()),
            (holm::CALLER, Caller::root().encode().parse().map_err(io::Error::other)?),
        ];
        let log: AuditLog =
            peer::read_json(app.raft.trust(), node.id, &node.api_addr, &target, headers).await?;
        for item in log.items.into_iter().filter(|item| selection.has(&filtered_fields(item))) {
            page.add(Key { at: item.at.0.clone(), id: item.id.clone() }, item, selection);
        }
        page.failure = log.unanswered.into_iter().next().map(|node| node.reason);
        query.marker = log.next;
        if query.marker.is_none() || page.records.len() > selection.most {
            return Ok(page);
        }
    }
}

fn filtered_fields(item: &AuditRecord) -> Record {
    let AuditRecord { at, actor, project, what, status, names, .. } = item.clone();
    Record { at: at.0, caller: actor, project, path: what, status, names, ..Record::default() }
}
