//! Sends batches of audit records to one receiver.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use holm_api::Code;
use holm_model::cell::AsOf;
use holm_model::{ClusterId, NodeId, Timestamp};
use holm_node_base::app::App;
use holm_node_base::audit::{BATCH_BYTES, Batch, Position, Receipt, Stream};
use holm_node_base::peer::{KeptConnection, Peer};
use holm_node_base::tasks::Backoff;
use holm_node_cells::exchange::AUDIT;
use holm_node_cells::top_client::{self, TopEndpoint};
use holm_node_ops::audit::COPY;
use holm_trust::Members;
use tokio::time::Instant;

const NODE_TIMEOUT: Duration = Duration::from_secs(3);
const RECEIPT_MAX_BYTES: usize = 64 << 10;
/// Most batches of one stream in a round, so that a long catch-up does not delay new records.
const BATCHES_AT_ONCE: usize = 16;
/// Each batch costs a request and a sync, so a node that stores a full batch within `FAST` gets larger ones.
const LARGE_BATCH_BYTES: usize = 8 * BATCH_BYTES;
const FAST: Duration = Duration::from_millis(200);
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(250), Duration::from_secs(10));
/// For a receiver of an earlier release, while there are no new records.
const IDLE_BACKOFF: Backoff = Backoff::new(Duration::from_secs(5), Duration::from_secs(15 * 60));
/// Pause for a receiver without space.
const LONG_PAUSE: Duration = Duration::from_secs(60);

/// A receiver that has returned or was restored counts as a new one, so its positions are requested again.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Receiver {
    Node { id: NodeId, up_since: Timestamp },
    Top { id: ClusterId, address: String, as_of: AsOf },
}

#[derive(Clone, Copy)]
pub enum Outcome {
    Copied,
    Unfinished,
    PausedUntil(Instant),
}

/// This node's knowledge of one receiver.
#[derive(Default)]
pub struct Link {
    positions: BTreeMap<Stream, Position>,
    failures: u32,
    is_fast: bool,
    connection: KeptConnection,
    /// The keys and the access mode with which the connection was opened.
    members: Option<Arc<Members>>,
    paused_until: Option<Instant>,
    /// A longer pause, which holds only while the store has this count of changes.
    idle_until: Option<(u64, Instant)>,
    /// The streams that could not be read here or stored there.
    paused_streams: BTreeMap<Stream, Instant>,
}

impl Link {
    /// Brings the receiver's copy of a stream closer to `newest`.
    pub async fn update(
        &mut self,
        app: &App,
        receiver: &Receiver,
        stream: &Stream,
        newest: Position,
    ) -> Outcome {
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
                let lines = match app.audit.store().recent_lines_after(stream, after, bytes) {
                    Some(lines) => Ok(lines),
                    None => app.audit.on_disk(move |store| store.lines_after(&wanted, after, bytes)).await,
                };
                match lines {
                    Ok(lines) if lines.is_empty() => {
                        return self.pause(receiver, stream, "the file lacks the records");
                    }
                    Ok(lines) => batch.lines = lines,
                    Err(error) => return self.pause(receiver, stream, &error.to_string()),
                }
            }
            let members = app.raft.trust().members();
            if !self.members.as_ref().is_some_and(|known| Arc::ptr_eq(known, &members)) {
                self.connection = KeptConnection::default();
                self.members = Some(members);
            }
            let sent_at = Instant::now();
            let receipt = Box::pin(send(app, receiver, &mut self.connection, &batch)).await;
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
async fn send(
    app: &App,
    receiver: &Receiver,
    connection: &mut KeptConnection,
    batch: &Batch,
) -> io::Result<Receipt> {
    let published = app.raft.state();
    match receiver {
        Receiver::Node { id, .. } => {
            let node = published.state.nodes.get(id).ok_or(io::ErrorKind::NotFound)?;
            let peer = Peer::Member { trust: app.raft.trust(), node: *id, address: &node.api_addr };
            let (path, json) = (COPY.replace("{node}", &id.to_string()), serde_json::to_vec(batch)?);
            let response = connection.post(peer, &path, json.into(), RECEIPT_MAX_BYTES);
            let body = tokio::time::timeout(NODE_TIMEOUT, response).await??;
            Ok(serde_json::from_slice(&body)?)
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
