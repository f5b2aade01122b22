//! The last use of tokens, merged over all nodes and over the cells that hold copies.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use holm_api::access::LastUse;
use holm_api::{AccessToken, header as holm};
use holm_model::access::Creator;
use holm_model::cell::Cell;
use holm_model::node::Node;
use holm_model::{State, Timestamp};
use holm_node_base::app::App;
use holm_node_base::app::token_uses::Report;
use holm_node_base::peer;
use tokio::time::timeout;

use super::cells;
use crate::{Caller, timestamp};

/// Shorter than the time for which a top waits for its cell.
const NODE_TIMEOUT: Duration = Duration::from_secs(1);
const GAPS_MAX: usize = 10;

/// Sets `last_use` in each of `tokens`.
pub async fn fill(app: &App, tokens: &mut [AccessToken]) {
    let published = app.raft.state();
    let state = &published.state;
    let has_copy = |cell: &Cell, name: &str| {
        state.access.access_tokens.get(name).is_some_and(|token| state.is_copied_to(token, cell.id))
    };
    let holders: Vec<&Cell> =
        state.cells.cells.values().filter(|cell| tokens.iter().any(|it| has_copy(cell, &it.name))).collect();
    let of_nodes = join_all(state.nodes.values().map(|node| merge_node(app, state, node)));
    let of_cells = join_all(holders.iter().map(|cell| copies_in(app, cell)));
    let (of_nodes, of_cells) = tokio::join!(of_nodes, of_cells);
    let (merged, now) = (app.token_uses.report(&state.access).uses, timestamp(app.raft.now()));
    for token in tokens {
        let (mut at, mut gaps) = (merged.get(&token.name).copied().map(timestamp), Vec::new());
        for (node, since) in state.nodes.values().zip(&of_nodes) {
            match since.map(timestamp) {
                None => gaps.push(format!("node {} did not respond, or runs an earlier release", node.name)),
                Some(since) if &since > at.as_ref().unwrap_or(&token.created_at) => {
                    gaps.push(format!("node {} has no records before {since}", node.name));
                }
                Some(_) => {}
            }
        }
        for (cell, copies) in holders.iter().zip(&of_cells).filter(|(cell, _)| has_copy(cell, &token.name)) {
            let Some(copies) = copies else {
                gaps.push(format!("cell {} did not respond, or runs an earlier release", cell.name));
                continue;
            };
            let Some(there) = copies.get(&token.name) else { continue };
            let valid = there.at.clone().filter(|it| humantime::parse_rfc3339(&it.0).is_ok());
            at = at.max(valid.map(|it| it.min(now.clone())));
            if !there.gaps.is_empty() {
                gaps.push(format!("cell {} has incomplete records", cell.name));
            }
        }
        gaps.truncate(GAPS_MAX);
        token.last_use = Some(LastUse { at, gaps });
    }
}

/// Adds the records of `node` to those of this node. Returns the time at which they begin.
async fn merge_node(app: &App, state: &State, node: &Node) -> Option<Timestamp> {
    let (me, access) = (app.raft.node_id(), &state.access);
    if node.id == me {
        return Some(app.token_uses.report(access).since);
    }
    let path = format!("/v1/from-nodes/{}/token-uses", node.id);
    let headers = [(holm::FORWARDED_BY, me.0.into()), (holm::CALLER, Caller::root().to_header())];
    let request = peer::read_json(app.raft.trust(), node.id, &node.api_addr, &path, headers);
    let report: Report = timeout(NODE_TIMEOUT, request).await.ok()?.ok()?;
    for (name, at) in report.uses {
        if let Some(token) = access.access_tokens.get(&name) {
            app.token_uses.merge(access, token, at);
        }
    }
    Some(report.since)
}

/// The uses of the top's tokens in `cell`, by name. None if they are unknown.
async fn copies_in(app: &App, cell: &Cell) -> Option<BTreeMap<String, LastUse>> {
    let mut copies = BTreeMap::new();
    for token in cells::list::<AccessToken>(app, cell, "access-tokens").await? {
        let last_use = token.last_use?;
        if token.created_by.is_some_and(|it| it.starts_with(Creator::TOP_PREFIX)) {
            copies.insert(token.name, last_use);
        }
    }
    Some(copies)
}
