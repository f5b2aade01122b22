//! openraft's state machine around [`holm_model::apply`]. The state lives in memory; after a restart it is rebuilt from
//! the snapshot file and the log after it. After each batch the state is published, and only then do proposers get
//! their replies: a client with a reply sees its effect on this node.
//!
//! A panic in apply, or an entry that this binary does not know, ends the process: if it went on, its state would
//! differ.

use std::error::Error as _;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::{Stream, StreamExt};
use holm_model::{ClusterId, Command, Reply, State};
use openraft::entry::RaftEntry;
use openraft::storage::{ApplyResponder, EntryResponder, RaftSnapshotBuilder, RaftStateMachine};
use openraft::{EntryPayload, OptionalSend, StoredMembership};
use parking_lot::Mutex;
use tokio::sync::watch;

use crate::applied::Waiters;
use crate::host::blocking;
use crate::host::fatal::{panic_message, stop_process};
use crate::log_clock::{LogClock, Step};
use crate::published::Published;
use crate::types::{Entry, LogId, Membership, TypeConfig};
use crate::{planted, simulated, snapshot};

/// Entries applied before the state is published and their proposers are answered.
const BATCH: usize = 256;
/// After applying for this long, other tasks get their turn: heartbeats may share this thread.
const TURN: Duration = Duration::from_millis(5);
/// Pause before writing a snapshot is tried again.
const RETRY: Duration = Duration::from_secs(10);

type SnapshotMeta = openraft::alias::SnapshotMetaOf<TypeConfig>;
type Snapshot = openraft::alias::SnapshotOf<TypeConfig, Bytes>;

/// openraft around this state machine.
pub(crate) type Raft = openraft::Raft<TypeConfig, StateMachine>;

/// The applied state of this node.
pub struct StateMachine {
    state: State,
    last: Option<LogId>,
    membership: Membership,
    published: watch::Sender<Arc<Published>>,
    waiting: Arc<Waiters>,
    builder: Builder,
    /// Time spent on entries since other tasks last got their turn.
    busy: Duration,
    log_clock: Arc<LogClock>,
}

/// Writes snapshots beside apply.
#[derive(Clone)]
pub struct Builder {
    file: snapshot::File,
    /// Why the last attempt failed; none if it succeeded.
    problem: Arc<Mutex<Option<String>>>,
    stopping: Arc<AtomicBool>,
    /// The state to write, with its place in the log and the membership.
    source: Option<Arc<(Option<LogId>, Membership, State)>>,
}

impl StateMachine {
    /// Restores the state of the snapshot in force, which must belong to `cluster` and cover the entries `purged` from
    /// the log.
    ///
    /// # Errors
    /// If the snapshot belongs to another cluster, does not cover the purged entries, or is damaged.
    pub fn open(
        file: snapshot::File,
        cluster: ClusterId,
        purged: Option<LogId>,
        stopping: Arc<AtomicBool>,
    ) -> Result<Self, snapshot::Error> {
        let (last, membership, state) = match file.load(cluster)? {
            None => (None, StoredMembership::default(), State::default()),
            Some((header, state)) => (header.last_log_id, header.membership, state),
        };
        if purged > last {
            let index = |log_id: Option<LogId>| log_id.map_or(0, |log_id| log_id.index);
            return Err(snapshot::Error::Behind { purged: index(purged), found: index(last) });
        }
        let builder = Builder { file, problem: Arc::default(), stopping, source: None };
        let (published, _) = watch::channel(Arc::new(publication(last, &state)));
        let (waiting, log_clock) = (Arc::default(), Arc::new(LogClock::continuing(state.recorded_time())));
        Ok(Self { state, last, membership, published, waiting, builder, busy: Duration::ZERO, log_clock })
    }

    pub(crate) fn watch(&self) -> watch::Receiver<Arc<Published>> {
        self.published.subscribe()
    }

    /// The tasks that wait until an entry is applied.
    pub(crate) fn waiting(&self) -> Arc<Waiters> {
        Arc::clone(&self.waiting)
    }

    /// Why no snapshot can be written at present, if there is a problem.
    pub(crate) fn snapshot_problem(&self) -> Arc<Mutex<Option<String>>> {
        Arc::clone(&self.builder.problem)
    }

    /// The clock that applied entries move.
    pub(crate) fn log_clock(&self) -> Arc<LogClock> {
        Arc::clone(&self.log_clock)
    }

    fn apply_one(&mut self, entry: &Entry) -> Option<Reply> {
        let reply = match &entry.payload {
            EntryPayload::Blank => None,
            EntryPayload::Membership(membership) => {
                self.membership = StoredMembership::new(Some(entry.log_id()), membership.clone());
                None
            }
            EntryPayload::Normal(data) => {
                let decoded = data
                    .decode()
                    .unwrap_or_else(|error| stop_process(&format!("log entry {}: {error}", entry.index())));
                let state = &mut self.state;
                let applied = catch_unwind(AssertUnwindSafe(|| {
                    planted::before_apply();
                    holm_model::apply(state, &decoded)
                }));
                match applied {
                    Ok(applied) => {
                        let step = clock_step(&decoded.proposal.command, &applied.reply, &self.state);
                        self.log_clock.follow(decoded.at, step);
                        Some(applied.reply)
                    }
                    Err(panic) => stop_process(&format!(
                        "apply panicked at log entry {} ({}): {}",
                        entry.index(),
                        decoded.proposal.command.name(),
                        panic_message(&*panic)
                    )),
                }
            }
        };
        self.last = Some(entry.log_id());
        simulated::applied(entry, &self.state);
        reply
    }

    fn publish(&self) {
        let published = publication(self.last, &self.state);
        let index = published.log_index;
        self.published.send_replace(Arc::new(published));
        self.waiting.wake(index);
    }

    fn publish_and_answer(&self, replies: &mut Vec<(ApplyResponder<TypeConfig>, Option<Reply>)>) {
        self.publish();
        for (responder, reply) in replies.drain(..) {
            responder.send(reply);
        }
    }
}

impl Drop for StateMachine {
    fn drop(&mut self) {
        self.waiting.close();
    }
}

/// A rejected `SetClock` has moved no deadline, so it must not move the clock.
fn clock_step(command: &Command, reply: &Reply, after: &State) -> Option<Step> {
    let (Command::SetClock(set) | Command::SetAgreedClock(set)) = command else { return None };
    matches!(reply, Reply::Done(_)).then_some(Step { revision: after.revision, by_ms: set.by_ms })
}

fn publication(last: Option<LogId>, state: &State) -> Published {
    Published { log_index: last.map_or(0, |log_id| log_id.index), state: state.clone() }
}

impl RaftStateMachine<TypeConfig> for StateMachine {
    type SnapshotData = Bytes;
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, Membership)> {
        Ok((self.last, self.membership.clone()))
    }

    async fn apply<Strm>(&mut self, mut entries: Strm) -> io::Result<()>
    where
        Strm: Stream<Item = io::Result<EntryResponder<TypeConfig>>> + Unpin + OptionalSend,
    {
        let mut replies = Vec::new();
        let mut applied = 0;
        while let Some(item) = entries.next().await {
            let (entry, responder) = item?;
            let begun = Instant::now();
            let reply = self.apply_one(&entry);
            self.busy += begun.elapsed();
            replies.extend(responder.map(|responder| (responder, reply)));
            applied += 1;
            if applied % BATCH == 0 {
                self.publish_and_answer(&mut replies);
            }
            if self.busy >= TURN {
                self.busy = Duration::ZERO;
                tokio::task::yield_now().await;
            }
        }
        self.publish_and_answer(&mut replies);
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        let source = Arc::new((self.last, self.membership.clone(), self.state.clone()));
        Builder { source: Some(source), ..self.builder.clone() }
    }

    async fn install_snapshot(&mut self, _meta: &SnapshotMeta, snapshot: Bytes) -> io::Result<()> {
        let file = self.builder.file.clone();
        let (header, state) = unblocked(move || {
            let decoded = snapshot::decode(&snapshot).map_err(io::Error::other)?;
            file.replace(decoded.0.last_log_id, &snapshot).map_err(io::Error::other)?;
            Ok(decoded)
        })
        .await?;
        self.last = header.last_log_id;
        self.membership = header.membership;
        self.state = state;
        self.publish();
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        let file = self.builder.file.clone();
        unblocked(move || {
            let Some(bytes) = file.read().map_err(io::Error::other)? else { return Ok(None) };
            let header = snapshot::header(&bytes).map_err(|error| io::Error::other(file.damaged(error)))?;
            Ok(Some(with_meta(header.last_log_id, header.membership, bytes)))
        })
        .await
    }
}

impl RaftSnapshotBuilder<TypeConfig> for Builder {
    type SnapshotData = Bytes;

    /// Writes a snapshot. An error would end the node, and the log is purged only after a success: so if a snapshot
    /// cannot be written (disk full), the problem is shown, and writing is tried again until the disk has room.
    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        let source = self.source.clone().ok_or_else(|| io::Error::other("there is no state to snapshot"))?;
        loop {
            let (file, source) = (self.file.clone(), Arc::clone(&source));
            let attempt = unblocked(move || {
                let (last, membership, state) = &*source;
                let bytes = snapshot::encode(*last, membership, state);
                file.replace(*last, &bytes).map_err(io::Error::other)?;
                Ok(with_meta(*last, membership.clone(), bytes))
            });
            match attempt.await {
                Ok(snapshot) => {
                    *self.problem.lock() = None;
                    return Ok(snapshot);
                }
                Err(error) if self.stopping.load(Ordering::Relaxed) => return Err(error),
                Err(error) => {
                    let cause = error.source().map(|cause| format!(": {cause}")).unwrap_or_default();
                    let problem = format!("{error}{cause}");
                    tracing::warn!(
                        problem,
                        "cannot write a snapshot. The log will grow until a snapshot succeeds"
                    );
                    *self.problem.lock() = Some(problem);
                    tokio::time::sleep(RETRY).await;
                }
            }
        }
    }
}

fn with_meta(last_log_id: Option<LogId>, last_membership: Membership, snapshot: Bytes) -> Snapshot {
    Snapshot { meta: SnapshotMeta { last_log_id, last_membership }, snapshot }
}

async fn unblocked<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    blocking::run(work).await?
}
