//! Copies audit records to two nodes of this cluster, and to one node of its top, which copies them in the same way.
//!
//! Each stream goes to the first receivers that accept it, in an order that all nodes share. A node sends its own streams, and
//! its copies of streams whose source is a cell, is down or was removed. Once all are copied, there is no timer and no traffic.
//! A cell's leader also gets all streams and sends them to the top, because it may be the only node that can reach the top.

use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use holm_api::Code;
use holm_model::cell::AsOf;
use holm_model::{ClusterId, NodeId, State, Timestamp};
use tokio::time::Instant;

use crate::app::{App, Shared};
use crate::audit::{BATCH_BYTES, Batch, Copied, Destination, Position, Receipt, Stream};
use crate::cells::exchange::AUDIT;
use crate::cells::top_client::{self, TopEndpoint};
use crate::ops::audit::{COPY, call, removal};
use crate::tasks::Backoff;

/// Number of nodes to which all streams are copied.
const KEEPERS: usize = 2;
/// Pause after a round, so that the records of a busy node share a request.
const GATHER: Duration = Duration::from_millis(100);
const NODE_TIMEOUT: Duration = Duration::from_secs(3);
/// Time limit for the round of a daemon that stops.
const LAST_ROUND: Duration = Duration::from_millis(500);
/// Most batches of one stream in a round, so that a long catch-up does not delay new records.
const BATCHES_AT_ONCE: usize = 16;
/// Each batch costs a connection and a sync, so a node that stores a full batch within `FAST` gets larger ones.
const LARGE_BATCH_BYTES: usize = 8 * BATCH_BYTES;
const FAST: Duration = Duration::from_millis(200);
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(250), Duration::from_secs(10));
/// For a receiver of an earlier release, while there are no new records.
const IDLE_BACKOFF: Backoff = Backoff::new(Duration::from_secs(5), Duration::from_secs(15 * 60));
/// Pause for a receiver without space.
const LONG_PAUSE: Duration = Duration::from_secs(60);

/// A receiver that has returned or was restored counts as a new one, so its positions are requested again.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Receiver {
    Node { id: NodeId, up_since: Timestamp },
    Top { id: ClusterId, address: String, as_of: AsOf },
}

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
        let mut before = app.raft.state();
        loop {
            let now = states.borrow_and_update().clone();
            let leads = status.borrow().leading;
            let leader = status.borrow().leader;
            if leads && destination == Destination::Nodes {
                removal::note_replacements(&app, &before.state, &now.state).await;
            }
            before = now;
            let change = *changes.borrow_and_update();
            let Round { is_copied, again_at } = round(&app, destination, &mut links).await;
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
}

async fn round(app: &App, destination: Destination, links: &mut BTreeMap<Receiver, Link>) -> Round {
    let (published, me) = (app.raft.state(), app.raft.node_id());
    let state = &published.state;
    let is_removed = app.raft.status().borrow().removed || !state.nodes.contains_key(&me);
    let receivers = if is_removed { Vec::new() } else { receivers(state, destination) };
    let relay = app.raft.status().borrow().leader.filter(|_| state.top.is_some());
    links.retain(|receiver, _| receivers.contains(receiver));
    let mut round = Round { is_copied: true, again_at: None };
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
        let (mut wanted, mut is_copied) =
            (if destination == Destination::Nodes { KEEPERS } else { 1 }, false);
        for receiver in &receivers {
            if wanted == 0 && !matches!(receiver, Receiver::Node { id, .. } if Some(*id) == relay) {
                continue;
            }
            if matches!(receiver, Receiver::Node { id, .. } if *id == me) {
                wanted = wanted.saturating_sub(1);
                continue;
            }
            let outcome =
                links.entry(receiver.clone()).or_default().update(app, receiver, &stream, newest).await;
            let again_at = match outcome {
                Outcome::Copied => None,
                Outcome::Unfinished => Some(Instant::now()),
                Outcome::PausedUntil(end) => Some(end),
            };
            wanted = wanted.saturating_sub(usize::from(!matches!(outcome, Outcome::PausedUntil(_))));
            is_copied |= again_at.is_none();
            round.again_at = round.again_at.into_iter().chain(again_at).min();
        }
        round.is_copied &= is_copied;
    }
    round
}

#[derive(Clone, Copy)]
enum Outcome {
    Copied,
    Unfinished,
    PausedUntil(Instant),
}

/// This node's knowledge of one receiver.
#[derive(Default)]
struct Link {
    positions: BTreeMap<Stream, Position>,
    failures: u32,
    is_fast: bool,
    paused_until: Option<Instant>,
    /// A longer pause, which holds only while the store has this count of changes.
    idle_until: Option<(u64, Instant)>,
    /// The streams that could not be read here or stored there.
    paused_streams: BTreeMap<Stream, Instant>,
}

impl Link {
    /// Brings the receiver's copy of a stream closer to `newest`.
    async fn update(&mut self, app: &App, receiver: &Receiver, stream: &Stream, newest: Position) -> Outcome {
        for _ in 0..BATCHES_AT_ONCE {
            let known = self.positions.get(stream).copied();
            if known >= Some(newest) {
                return Outcome::Copied;
            }
            let change = *app.audit.store().changes.borrow();
            let pause = self.next_attempt(change).max(self.paused_streams.get(stream).copied());
            if let Some(end) = pause.filter(|end| *end > Instant::now()) {
                return Outcome::PausedUntil(end);
            }
            let mut batch = Batch {
                stream: stream.clone(),
                after: known.unwrap_or_default(),
                newest,
                lines: String::new(),
            };
            if let Some(after) = known {
                let wanted = stream.clone();
                let bytes = if self.is_fast { LARGE_BATCH_BYTES } else { BATCH_BYTES };
                match app.audit.on_disk(move |store| store.lines_after(&wanted, after, bytes)).await {
                    Ok(lines) if lines.is_empty() => {
                        return self.pause(receiver, stream, "the file lacks the records");
                    }
                    Ok(lines) => batch.lines = lines,
                    Err(error) => return self.pause(receiver, stream, &error.to_string()),
                }
            }
            let sent_at = Instant::now();
            let receipt = Box::pin(send(app, receiver, &batch)).await;
            if batch.lines.len() >= BATCH_BYTES && matches!(receiver, Receiver::Node { .. }) {
                self.is_fast = receipt.is_ok() && sent_at.elapsed() < FAST;
            }
            match receipt {
                Ok(Receipt { failure: Some(why), .. }) => return self.pause(receiver, stream, &why),
                Ok(Receipt { last, .. }) => {
                    if known.is_none() {
                        let own = stream.clone();
                        match app.audit.on_disk(move |store| store.overtake(&own, last)).await {
                            Ok(false) => {}
                            Ok(true) => return Outcome::Unfinished,
                            Err(error) => return self.pause(receiver, stream, &error.to_string()),
                        }
                    } else {
                        self.paused_streams.remove(stream);
                    }
                    self.failures = 0;
                    self.positions.insert(stream.clone(), last);
                }
                Err(error) => {
                    tracing::debug!(?receiver, %error, "cannot send audit records");
                    self.fail(error.kind(), change, Instant::now());
                }
            }
        }
        Outcome::Unfinished
    }

    fn fail(&mut self, error: io::ErrorKind, change: u64, now: Instant) {
        // The receiver may return without its files.
        self.positions.clear();
        self.failures = self.failures.saturating_add(1);
        self.paused_until = Some(now + BACKOFF.pause_after(self.failures));
        self.idle_until = (error == io::ErrorKind::NotFound)
            .then(|| (change, now + IDLE_BACKOFF.pause_after(self.failures)));
    }

    fn next_attempt(&self, change: u64) -> Option<Instant> {
        self.idle_until.filter(|(idle, _)| *idle == change).map(|(_, end)| end).or(self.paused_until)
    }

    fn pause(&mut self, receiver: &Receiver, stream: &Stream, why: &str) -> Outcome {
        let end = Instant::now() + LONG_PAUSE;
        if self.paused_streams.insert(stream.clone(), end).is_none() {
            tracing::warn!(?receiver, source = stream.source.full_name(), why, "cannot copy audit records");
        }
        Outcome::PausedUntil(end)
    }
}

/// The error for a receiver of an earlier release has the kind `NotFound`.
async fn send(app: &App, receiver: &Receiver, batch: &Batch) -> io::Result<Receipt> {
    let published = app.raft.state();
    match receiver {
        Receiver::Node { id, .. } => {
            let node = published.state.nodes.get(id).ok_or(io::ErrorKind::NotFound)?;
            call(app, node, COPY, batch, NODE_TIMEOUT).await
        }
        Receiver::Top { id, address, .. } => {
            let top =
                published.state.top.as_ref().filter(|top| top.id == *id).ok_or(io::ErrorKind::NotFound)?;
            let secret = String::from_utf8_lossy(top.secret.reveal());
            let endpoint = TopEndpoint {
                addresses: std::slice::from_ref(address),
                fingerprint: top.fingerprint,
                secret: &secret,
            };
            top_client::post(endpoint, AUDIT, batch).await.map_err(|error| match error {
                top_client::Error::Refused(problem) if problem.code == Code::NoSuchRoute => {
                    io::ErrorKind::NotFound.into()
                }
                error => io::Error::other(error),
            })
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn earlier_release_is_rarely_tried_without_new_records() {
        for (error, idle_seconds) in [(io::ErrorKind::NotFound, 900), (io::ErrorKind::TimedOut, 10)] {
            let (mut link, now) = (Link::default(), Instant::now());
            for _ in 0..10 {
                link.fail(error, 7, now);
            }
            let pauses = [7, 8].map(|change| (link.next_attempt(change).unwrap() - now).as_secs());
            assert_eq!(pauses, [idle_seconds, 10]);
        }
    }
}
