//! The lines that the nodes of cells have opened to this node of the top. Nothing here enters the log.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use holm_model::limits::clip;
use holm_model::lines::{FaultKind, Line, Statement};
use holm_model::takeover::Contact;
use holm_model::{ClusterId, NodeId, link};
use hyper::upgrade::Upgraded;
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

use super::frames::Frames;
use super::line::{
    Call, Channel, FromNode, FromTop, MESSAGE_BYTES_MAX, PING_PERIOD, PING_TIMEOUT, REPLY_BYTES_MAX, Reply,
    VMS_MAX,
};
use super::links::without_keepalive;
use crate::diagnostics::host_logs::printable;

/// Most open connections with one node's key, and most ended ones that are remembered.
const CONNECTIONS_MAX: usize = 16;
const CALLS_MAX: usize = 8;
const FAULTS_MAX: usize = 8;
/// A node gives up a connection before its top does.
const SILENCE_LIMIT: Duration =
    PING_PERIOD.saturating_add(PING_TIMEOUT).saturating_add(Duration::from_secs(5));
/// After an outage, a line can return so much earlier than the link.
const LINK_DELAY: Duration = Duration::from_secs(45);

type Request = (Call, oneshot::Sender<Reply>);

#[derive(Default)]
pub struct Lines(Mutex<BTreeMap<ClusterId, BTreeMap<NodeId, NodeLines>>>);

#[derive(Default)]
struct NodeLines {
    /// The oldest first.
    open: Vec<Arc<Connection>>,
    /// The latest first.
    ended: VecDeque<(Contact, Instant)>,
}

pub struct Connection {
    line: Mutex<Line>,
    round_trip: Mutex<Duration>,
    calls: mpsc::Sender<Request>,
    pub opened_at: Instant,
}

impl Connection {
    pub fn line(&self) -> Line {
        let mut line = self.line.lock().clone();
        line.statement
            .faults
            .retain(|it| it.kind != FaultKind::NoLink || self.opened_at.elapsed() >= LINK_DELAY);
        line
    }

    fn contact(&self) -> Contact {
        let line = self.line.lock();
        Contact { node: line.node, line: line.id, closed_ms: 0, may_lead: line.statement.may_lead() }
    }

    /// The extra time on a slow link.
    pub fn allowance(&self) -> Duration {
        link::allowance(*self.round_trip.lock())
    }

    /// None if the line ends first. The caller must limit the time.
    pub async fn call(&self, call: Call) -> Option<Reply> {
        let (sender, reply) = oneshot::channel();
        self.calls.send((call, sender)).await.ok()?;
        reply.await.ok()
    }

    async fn converse(
        &self,
        cell: &str,
        mut channel: Channel,
        mut calls: mpsc::Receiver<Request>,
    ) -> io::Result<()> {
        let mut waiting = BTreeMap::<u64, oneshot::Sender<Reply>>::new();
        for id in 0.. {
            let max_bytes = if waiting.is_empty() { MESSAGE_BYTES_MAX } else { REPLY_BYTES_MAX };
            tokio::select! {
                message = channel.receive(max_bytes) => match message? {
                    FromNode::Statement(statement) => self.line.lock().statement = bounded(statement, cell),
                    // The caller may have left.
                    FromNode::Reply { id, reply } => drop(waiting.remove(&id).map(|caller| caller.send(reply))),
                },
                Some((call, caller)) = calls.recv(), if waiting.len() < CALLS_MAX => {
                    waiting.insert(id, caller);
                    channel.send(&FromTop { id, call }).await?;
                }
            }
        }
        Ok(())
    }
}

/// Moves a connection to the ended ones when it is dropped.
struct OpenGuard<'a>(&'a Lines, ClusterId, NodeId, Arc<Connection>);

impl Drop for OpenGuard<'_> {
    fn drop(&mut self) {
        let contact = self.3.contact();
        self.0.with(self.1, self.2, |lines| {
            lines.open.retain(|it| !Arc::ptr_eq(it, &self.3));
            lines.ended.retain(|(other, _)| other.line != contact.line);
            lines.ended.push_front((contact, Instant::now()));
            lines.ended.truncate(CONNECTIONS_MAX);
        });
    }
}

impl Lines {
    /// Returns when the connection ends.
    pub async fn serve(&self, cell: ClusterId, cell_name: &str, line: Line, upgraded: Upgraded) {
        let (node, (calls, requests)) = (line.node, mpsc::channel(1));
        let connection = Connection {
            line: Mutex::new(line),
            round_trip: Mutex::default(),
            calls,
            opened_at: Instant::now(),
        };
        let guard = OpenGuard(self, cell, node, Arc::new(connection));
        let admit = |lines: &mut NodeLines| {
            (lines.open.len() < CONNECTIONS_MAX).then(|| lines.open.push(guard.3.clone()))
        };
        if self.with(cell, node, admit).is_none() {
            return;
        }
        let (frames, stream, driver) = Frames::over(without_keepalive(upgraded));
        let ended = tokio::select! {
            ended = driver => ended,
            ended = guard.3.converse(cell_name, Channel::new(stream), requests) => ended,
            () = frames.measure(|took| *guard.3.round_trip.lock() = took) => Ok(()),
            () = frames.until_silent(|| SILENCE_LIMIT) => Ok(()),
        };
        tracing::debug!(cell = cell_name, %node, ?ended, "the line of a node has ended");
    }

    /// The newest connection of each machine, in the order of the nodes.
    pub fn connections(&self, cell: ClusterId) -> Vec<Arc<Connection>> {
        let mut newest = BTreeMap::new();
        for (node, lines) in self.0.lock().get(&cell).into_iter().flatten() {
            newest.extend(lines.open.iter().map(|it| ((*node, it.contact().line), it.clone())));
        }
        newest.into_values().collect()
    }

    pub fn of(&self, cell: ClusterId) -> Vec<Line> {
        self.connections(cell).iter().map(|it| it.line()).collect()
    }

    pub fn all(&self) -> BTreeMap<ClusterId, Vec<Line>> {
        let cells = Vec::from_iter(self.0.lock().keys().copied());
        cells.into_iter().map(|cell| (cell, self.of(cell))).collect()
    }

    pub fn contacts(&self, cell: ClusterId) -> Vec<Contact> {
        let mut contacts = Vec::new();
        for lines in self.0.lock().get(&cell).into_iter().flat_map(BTreeMap::values) {
            let ended = lines
                .ended
                .iter()
                .map(|(it, at)| Contact { closed_ms: (at.elapsed().as_millis() as u64).max(1), ..*it });
            contacts.extend(lines.open.iter().map(|it| it.contact()).chain(ended));
        }
        contacts
    }

    fn with<T>(&self, cell: ClusterId, node: NodeId, work: impl FnOnce(&mut NodeLines) -> T) -> T {
        work(self.0.lock().entry(cell).or_default().entry(node).or_default())
    }
}

fn bounded(mut statement: Statement, cell: &str) -> Statement {
    let clean =
        |text: &mut String| *text = clip(&for_top(&Vec::from_iter(text.split_whitespace()).join(" "), cell));
    statement.faults.truncate(FAULTS_MAX);
    statement.faults.iter_mut().for_each(|fault| clean(&mut fault.cause));
    if let Some(vms) = &mut statement.vms {
        vms.truncate(VMS_MAX);
        vms.iter_mut().for_each(clean);
    }
    statement
}

/// A node's text without control characters, whose commands act only on its own cell when they are run on the top.
pub fn for_top(text: &str, cell: &str) -> String {
    let (in_cell, repair) = (format!("`holm --in-cell {cell} "), format!("cell node recover {cell} "));
    printable(text)
        .replace("`holm ", &in_cell)
        .replace(&format!("{in_cell}{repair}"), &format!("`holm {repair}"))
}

#[cfg(test)]
mod tests {
    use holm_model::lines::Fault;

    use super::*;

    #[test]
    fn statement_is_bounded_and_cannot_advise_commands_for_the_top() {
        let fault = Fault { kind: FaultKind::Disk, cause: "run\n`holm\tvm delete a`\u{1b}[2J".to_owned() };
        let statement =
            bounded(Statement { faults: vec![fault; 99], vms: Some(vec!["x".repeat(2_000)]) }, "berlin");
        assert_eq!((statement.faults.len(), statement.vms.unwrap()[0].len()), (8, 1_024));
        assert_eq!(statement.faults[0].cause, "run `holm --in-cell berlin vm delete a`?[2J");
    }
}
