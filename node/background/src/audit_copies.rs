//! Copies audit records to two nodes of this cluster, and to one node of its top, which copies them in the same way.
//!
//! Each stream goes to the first receivers that accept it, in an order that all nodes share. A node sends its own streams, and
//! its copies of streams whose source is a cell, is down or was removed. Once all are copied, there is no timer and no traffic.
//! A cell's leader also gets all streams and sends them to the top, because it may be the only node that can reach the top.

mod link;

use std::collections::BTreeMap;
use std::time::Duration;

use holm_model::web_service::AUDIT_COPY_ERROR;
use holm_model::{NodeId, State};
use holm_node_base::app::{App, Shared};
use holm_node_base::audit::{Copied, Destination, export};
use holm_node_ops::audit::removal;
use tokio::time::Instant;

use self::link::{Link, Outcome, Receiver};

/// Number of nodes to which all streams are copied.
const KEEPERS: usize = 2;
/// Pause after a round, so that the records of a busy node share a request.
const GATHER: Duration = Duration::from_millis(100);
/// Time limit for the round of a daemon that stops.
const LAST_ROUND: Duration = Duration::from_millis(500);

/// A node that is down stops being the exporter sooner.
const EXPORT_PATIENCE: Duration = Duration::from_secs(60);

/// The receivers, in the order of preference.
fn receivers(state: &State, destination: Destination) -> Vec<Receiver> {
    match (destination, &state.top) {
        (Destination::Nodes, _) => {
            let mut nodes: Vec<_> = state.nodes.values().filter(|node| node.up).collect();
            // A witness often has a small disk.
            nodes.sort_by_key(|node| node.witness);
            nodes.iter().map(|node| Receiver::Node { id: node.id, up_since: node.up_changed_at }).collect()
        }
        (Destination::Top, Some(top)) => {
            let receiver = |address| Receiver::Top { id: top.id, address, as_of: top.common.as_of };
            top.addresses.iter().cloned().map(receiver).collect()
        }
        (Destination::Top, None) => Vec::new(),
    }
}

fn has_same_receivers(before: &State, now: &State) -> bool {
    let is_same = |destination| receivers(before, destination) == receivers(now, destination);
    (before.nodes.ptr_eq(&now.nodes) || is_same(Destination::Nodes)) && is_same(Destination::Top)
}

/// Copies records until the daemon stops.
pub async fn run(app: Shared, destination: Destination) {
    let mut states = app.raft.watch_part(has_same_receivers);
    let mut changes = app.audit.store().changes.subscribe();
    let (mut status, mut urgency) = (app.raft.status(), app.audit.urgency());
    let mut links = BTreeMap::new();
    let rounds = async {
        let (mut before, mut missed_since) = (app.raft.state(), None);
        loop {
            let now = states.borrow_and_update().clone();
            let leads = status.borrow().leading;
            let leader = status.borrow().leader;
            if leads && destination == Destination::Nodes {
                removal::note_replacements(&app, &before.state, &now.state).await;
            }
            before = now;
            urgency.mark_unchanged();
            let change = *changes.borrow_and_update();
            let Round { is_copied, again_at, missed_exporter } = round(&app, destination, &mut links).await;
            if destination == Destination::Nodes {
                missed_since = missed_exporter.as_ref().and(missed_since.or_else(|| Some(Instant::now())));
                let is_lasting =
                    missed_since.is_some_and(|since: Instant| since.elapsed() >= EXPORT_PATIENCE);
                let cause = missed_exporter
                    .map(|node| format!("it cannot copy them to node {node}, which exports them"));
                app.web.report(AUDIT_COPY_ERROR, cause.filter(|_| is_lasting));
            }
            app.audit.copied(destination).send_replace(Copied { change, is_complete: is_copied });
            if destination == Destination::Nodes {
                Box::pin(removal::limit_copies(&app)).await;
            }
            let _ = tokio::time::timeout(GATHER, urgency.changed()).await;
            let has_new_leader = async { status.wait_for(|status| status.leader != leader).await.is_ok() };
            tokio::select! {
                true = has_new_leader, if before.state.top.is_some() => {}
                _ = states.changed() => {}
                _ = changes.changed() => {}
                () = tokio::time::sleep_until(again_at.unwrap_or_else(Instant::now)), if again_at.is_some() => {}
            }
        }
    };
    tokio::select! {
        () = app.stopping.cancelled() => {}
        () = rounds => {}
    }
    let _ = tokio::time::timeout(LAST_ROUND, round(&app, destination, &mut links)).await;
}

struct Round {
    /// Whether another machine has all records that this node is responsible for.
    is_copied: bool,
    again_at: Option<Instant>,
    /// The node that exports the log, if it has not accepted a stream.
    missed_exporter: Option<String>,
}

async fn round(app: &App, destination: Destination, links: &mut BTreeMap<Receiver, Link>) -> Round {
    let (published, me) = (app.raft.state(), app.raft.node_id());
    let state = &published.state;
    let is_removed = app.raft.status().borrow().removed || !state.nodes.contains_key(&me);
    let receivers = if is_removed { Vec::new() } else { receivers(state, destination) };
    let relay = app.raft.status().borrow().leader.filter(|_| state.top.is_some());
    links.retain(|receiver, _| receivers.contains(receiver));
    let mut round = Round { is_copied: true, again_at: None, missed_exporter: None };
    for (stream, newest) in app.audit.store().positions() {
        let source = &stream.source;
        let is_responsible = if source.cell.is_some() {
            destination == Destination::Nodes
        } else {
            source.node == me
                || destination == Destination::Top && relay == Some(me)
                || !state.nodes.get(&source.node).is_some_and(|node| node.up && node.name == source.name)
        };
        if !is_responsible {
            continue;
        }
        let wanted = if destination == Destination::Nodes { KEEPERS } else { 1 };
        let mut outcomes = BTreeMap::new();
        loop {
            let chosen = choose(&receivers, &outcomes, wanted, me, relay);
            if chosen.is_empty() {
                break;
            }
            for receiver in &chosen {
                links.entry(receiver.clone()).or_default();
            }
            let mut updates = Vec::new();
            for (receiver, link) in &mut *links {
                if chosen.contains(receiver) {
                    let update = link.update(app, receiver, &stream, newest);
                    updates.push(async move { (receiver.clone(), update.await) });
                }
            }
            outcomes.extend(futures::future::join_all(updates).await);
        }
        if let Some(node) = export::sender(state) {
            let outcome = outcomes.get(&Receiver::Node { id: node.id, up_since: node.up_changed_at });
            if matches!(outcome, Some(Outcome::PausedUntil(_))) {
                round.missed_exporter = Some(node.name.clone());
            }
        }
        let mut is_copied = false;
        for outcome in outcomes.into_values() {
            let again_at = match outcome {
                Outcome::Copied => None,
                Outcome::Unfinished => Some(Instant::now()),
                Outcome::PausedUntil(end) => Some(end),
            };
            is_copied |= again_at.is_none();
            round.again_at = round.again_at.into_iter().chain(again_at).min();
        }
        round.is_copied &= is_copied;
    }
    round
}

/// The receivers to update next, at the same time: the relay and the first `wanted` that have not failed, of which this node can be one.
fn choose(
    receivers: &[Receiver],
    outcomes: &BTreeMap<Receiver, Outcome>,
    wanted: usize,
    me: NodeId,
    relay: Option<NodeId>,
) -> Vec<Receiver> {
    let is_node = |receiver: &Receiver, node: Option<NodeId>| matches!(receiver, Receiver::Node { id, .. } if Some(*id) == node);
    let working = receivers.iter().filter(|it| !matches!(outcomes.get(*it), Some(Outcome::PausedUntil(_))));
    let holders = working.enumerate().filter(|&(rank, it)| rank < wanted || is_node(it, relay));
    holders
        .map(|(_, it)| it)
        .filter(|&it| !is_node(it, Some(me)) && !outcomes.contains_key(it))
        .cloned()
        .collect()
}

#[cfg(test)]
mod tests {
    use holm_model::Timestamp;

    use super::*;

    #[test]
    fn holders_are_updated_together_and_a_failed_one_is_replaced() {
        let node = |id: u64| Receiver::Node { id: NodeId(id), up_since: Timestamp(0) };
        let (all, mut outcomes) = ([1, 2, 3, 4, 5].map(node), BTreeMap::new());
        assert_eq!(choose(&all, &outcomes, KEEPERS, NodeId(1), None), [node(2)]);
        assert_eq!(choose(&all, &outcomes, KEEPERS, NodeId(4), Some(NodeId(5))), [1, 2, 5].map(node));
        outcomes.insert(node(1), Outcome::PausedUntil(Instant::now()));
        outcomes.insert(node(2), Outcome::Copied);
        assert_eq!(choose(&all, &outcomes, KEEPERS, NodeId(4), None), [node(3)]);
        outcomes.insert(node(3), Outcome::Unfinished);
        assert!(choose(&all, &outcomes, KEEPERS, NodeId(4), None).is_empty());
    }
}
