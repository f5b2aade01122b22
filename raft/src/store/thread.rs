//! The storage thread, which alone accesses the log on disk. Commands are performed in the order they came; all
//! commands that wait for durability when the queue is empty share one fsync (group commit). A write or fsync that
//! fails ends the process: the kernel reports the error once, and the next fsync would succeed although data never
//! reached the disk.

#[cfg(feature = "simulation")]
mod simulated;

use std::io;
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, TryRecvError};
use std::time::{Duration, Instant};

use openraft::entry::RaftEntry;
use openraft::storage::IOFlushed;
use tokio::sync::{OwnedSemaphorePermit, oneshot};

use super::Error;
use super::marks::{Owner, last_index};
use super::paths::{is_in_segments, remove_first, segments_dir};
use super::shared::Shared;
use super::stall::{PROBE_PERIOD, probe};
use super::storage::Storage;
use super::takeover;
use crate::host::fatal::{announce_store_failure, panic_message, stop_for_outside_cause, stop_process};
use crate::host::reserve;
use crate::identity::Identity;
use crate::types::{Entry, LogId, TypeConfig, Vote, entry_bytes};

/// Waiting data of this size is synced at once, even if more commands are waiting.
const GROUP_BYTES: usize = 8 << 20;
/// Shortest pause between two raises of the log index in `node.json`; each costs two fsyncs.
const BOUNDS_PERIOD: Duration = Duration::from_secs(2);

#[cfg(feature = "simulation")]
pub(super) use self::simulated::Commands;
#[cfg(not(feature = "simulation"))]
pub(super) type Commands = std::sync::mpsc::Sender<Command>;
pub(super) type Reply<T> = oneshot::Sender<io::Result<T>>;

pub(super) enum Command {
    Append {
        entries: Vec<Entry>,
        done: IOFlushed<TypeConfig>,
        _backlog: OwnedSemaphorePermit,
    },
    Vote(Vote, Reply<()>),
    Truncate(Option<LogId>, Reply<()>),
    Purge(LogId, Reply<()>),
    Read(Range<u64>, usize, Reply<Vec<Entry>>),
    /// Keeps binaries away that do not know this cluster version.
    Require(u32, Reply<()>),
    /// Closes the files. `marking` first records how far the log is committed; without it the end looks like a crash.
    Close {
        marking: bool,
        done: oneshot::Sender<()>,
    },
}

/// Commands that wait for the next fsync.
enum PendingSync {
    Append { end: Option<u64>, done: IOFlushed<TypeConfig>, _backlog: OwnedSemaphorePermit },
    Vote(Vote, Reply<()>),
    Purge(Reply<()>),
}

pub(super) struct Thread {
    storage: Storage,
    shared: Arc<Shared>,
    identity: Identity,
    data_dir: PathBuf,
    waiting: Vec<PendingSync>,
    waiting_bytes: usize,
    /// Purged entries up to this index are still to be deleted.
    purging: Option<u64>,
    /// Last entry of the log on disk; entries in the queue do not count.
    written: Option<LogId>,
    bounds_raised: Option<Instant>,
    committed_written: Option<LogId>,
}

impl Thread {
    pub(super) fn new(storage: Storage, shared: Arc<Shared>, identity: Identity, data_dir: PathBuf) -> Self {
        let purging = last_index(*shared.purged.lock());
        let committed_written = *shared.committed.lock();
        let written = *shared.last.lock();
        Self {
            storage,
            shared,
            identity,
            data_dir,
            waiting: Vec::new(),
            waiting_bytes: 0,
            purging,
            written,
            bounds_raised: None,
            committed_written,
        }
    }

    /// Starts the thread; returns the channel for its commands.
    #[cfg(not(feature = "simulation"))]
    pub(super) fn start(self) -> io::Result<Commands> {
        let (commands, queue) = std::sync::mpsc::channel();
        self.spawn(queue).map(|()| commands)
    }

    fn spawn(self, queue: Receiver<Command>) -> io::Result<()> {
        let named = std::thread::Builder::new().name("storage".to_owned());
        named.spawn(move || self.run(&queue)).map(|_| ())
    }

    /// Runs until closed. After a panic the store cannot be trusted, so the process ends.
    fn run(mut self, commands: &Receiver<Command>) {
        match catch_unwind(AssertUnwindSafe(|| self.serve(commands))) {
            Err(panic) => stop_process(&format!("the store panicked: {}", panic_message(&*panic))),
            Ok(closed) => {
                // The caller may open the store again at once, so it must be closed first.
                drop(self);
                if let Some(done) = closed {
                    let _ = done.send(());
                }
            }
        }
    }

    fn serve(&mut self, commands: &Receiver<Command>) -> Option<oneshot::Sender<()>> {
        loop {
            let command = match commands.try_recv() {
                Ok(command) => command,
                Err(TryRecvError::Disconnected) => {
                    self.finish();
                    return None;
                }
                Err(TryRecvError::Empty) => {
                    if self.timed(|thread| {
                        thread.make_durable();
                        thread.purge_slice()
                    }) {
                        continue;
                    }
                    match commands.recv_timeout(PROBE_PERIOD) {
                        Ok(command) => command,
                        Err(RecvTimeoutError::Timeout) => {
                            self.probe();
                            continue;
                        }
                        Err(RecvTimeoutError::Disconnected) => continue,
                    }
                }
            };
            if let Command::Close { marking, done } = command {
                if marking {
                    self.finish();
                }
                return Some(done);
            }
            self.timed(|thread| {
                thread.perform(command);
                if thread.waiting_bytes >= GROUP_BYTES {
                    thread.make_durable();
                }
            });
        }
    }

    /// Does `work` while its duration can be watched by other tasks.
    fn timed<T>(&mut self, work: impl FnOnce(&mut Self) -> T) -> T {
        self.shared.busy.begin();
        let done = work(self);
        self.shared.busy.end();
        done
    }

    /// Tests the disk. Only the duration counts: if the disk cannot be written, the next append reports it.
    fn probe(&mut self) {
        let tried = self.timed(|thread| probe(&thread.data_dir));
        if let Err(error) = tried {
            tracing::debug!(%error, "cannot write the disk probe file");
        }
    }

    fn perform(&mut self, command: Command) {
        match command {
            Command::Append { entries, done, _backlog } => {
                let end = self.append(&entries).unwrap_or_else(|error| self.fail(&error));
                self.waiting.push(PendingSync::Append { end, done, _backlog });
            }
            Command::Vote(vote, reply) => {
                self.storage.put_vote(vote).unwrap_or_else(|error| self.fail(&error));
                self.waiting.push(PendingSync::Vote(vote, reply));
            }
            Command::Purge(log_id, reply) => {
                self.storage.purge(log_id).unwrap_or_else(|error| self.fail(&error));
                self.purging = self.purging.max(Some(log_id.index));
                self.written = self.written.max(Some(log_id));
                self.waiting.push(PendingSync::Purge(reply));
            }
            // A truncation need not be durable: entries that come back after a crash conflict again.
            Command::Truncate(last, reply) => {
                self.truncate_after(last).unwrap_or_else(|error| self.fail(&error));
                answer(reply, Ok(()));
            }
            Command::Read(range, limit_bytes, reply) => answer(reply, self.storage.read(range, limit_bytes)),
            Command::Require(version, reply) => answer(reply, self.require(version)),
            Command::Close { .. } => {}
        }
    }

    /// Writes entries; returns the index after the last one.
    fn append(&mut self, entries: &[Entry]) -> io::Result<Option<u64>> {
        self.waiting_bytes += entries.iter().map(entry_bytes).sum::<usize>();
        self.storage.append(entries)?;
        crate::simulated::appended(entries);
        self.written = entries.last().map(RaftEntry::log_id).or(self.written);
        Ok(entries.last().map(|entry| entry.index() + 1))
    }

    fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        self.storage.truncate_after(last)?;
        crate::simulated::truncated(last);
        if last_index(self.written) > last_index(last) {
            self.written = last;
        }
        Ok(())
    }

    /// Keeps binaries that do not know `version` away, and moves the log if that version has another format.
    fn require(&mut self, version: u32) -> io::Result<()> {
        let mut identity = self.identity.clone();
        if !identity.require(version) {
            return Ok(());
        }
        let taken_over = match &self.storage {
            Storage::Database(_) if is_in_segments(version) => Some(self.take_over()?),
            _ => None,
        };
        match identity.save(&self.data_dir).map_err(io::Error::other) {
            Ok(()) => {}
            Err(error) if taken_over.is_none() => return Err(error),
            // It is uncertain which log is in force. The next start finds out, and both logs are equal then.
            Err(error) => self.fail(&error),
        }
        self.identity = identity;
        if let Some(storage) = taken_over {
            self.storage = storage;
            remove_first(&self.data_dir);
            tracing::info!("converted the log to the current format");
        }
        Ok(())
    }

    fn take_over(&mut self) -> io::Result<Storage> {
        self.make_durable();
        let Storage::Database(database) = &self.storage else {
            return Err(io::Error::other("the log is already converted"));
        };
        let segments = takeover::copy(database, &segments_dir(&self.data_dir), &Owner::new(&self.identity));
        segments.map(Storage::Segments).map_err(|error| match error {
            Error::Io(error) => error,
            other => io::Error::other(other),
        })
    }

    /// Ends the process. If the disk is full, the space freed here lets the node start again.
    fn fail(&self, error: &io::Error) -> ! {
        if !reserve::adjust(&self.data_dir) {
            announce_store_failure(error);
        }
        stop_for_outside_cause(&format!("cannot write the store: {error}"))
    }

    /// Syncs once for all waiting commands.
    fn make_durable(&mut self) {
        if self.waiting.is_empty() {
            return;
        }
        self.write_committed();
        self.sync();
        self.waiting_bytes = 0;
        for waiting in std::mem::take(&mut self.waiting) {
            match waiting {
                PendingSync::Append { end, done, _backlog } => {
                    if let Some(end) = end {
                        self.shared.cache.lock().set_durable(end);
                    }
                    done.io_completed(Ok(()));
                }
                PendingSync::Vote(vote, reply) => {
                    self.raise_vote_bound(&vote);
                    answer(reply, Ok(()));
                }
                PendingSync::Purge(reply) => answer(reply, Ok(())),
            }
        }
        if self.bounds_raised.is_none_or(|at| at.elapsed() >= BOUNDS_PERIOD) {
            self.raise_log_bound();
        }
    }

    fn sync(&mut self) {
        self.storage.sync().unwrap_or_else(|error| self.fail(&error));
    }

    /// Writes the committed marker, which only shortens the replay after a restart: no command waits for it. Other
    /// nodes may have committed more than is written here; a log that does not reach its own marker would look damaged.
    fn write_committed(&mut self) {
        let committed = *self.shared.committed.lock();
        // The written entries are a prefix of the log, since truncations are awaited: below a committed index all are
        // written.
        let is_written = last_index(committed) <= last_index(self.written);
        let committed = if is_written { committed } else { self.written };
        if let Some(log_id) = committed.filter(|_| committed != self.committed_written) {
            self.storage.put_committed(log_id).unwrap_or_else(|error| self.fail(&error));
            self.committed_written = committed;
        }
    }

    fn raise_vote_bound(&mut self, vote: &Vote) {
        self.identity.bounds.vote = (vote.leader_id.term, vote.leader_id.node_id);
        self.identity.save(&self.data_dir).unwrap_or_else(|error| self.fail(&io::Error::other(error)));
    }

    /// Raises the log index in `node.json`. A committed entry is never truncated: once it is durable here, the log must
    /// always reach it.
    fn raise_log_bound(&mut self) {
        let bound = last_index(self.committed_written).unwrap_or(0);
        if bound <= self.identity.bounds.log_index {
            return;
        }
        self.identity.bounds.log_index = bound;
        match self.identity.save(&self.data_dir) {
            Ok(()) => self.bounds_raised = Some(Instant::now()),
            // A lower bound that lags is still correct.
            Err(error) => tracing::warn!(%error, "cannot update the log bounds in node.json"),
        }
    }

    /// Deletes some purged entries; true while more are left.
    fn purge_slice(&mut self) -> bool {
        let Some(up_to) = self.purging else { return false };
        match self.storage.delete_some(up_to) {
            Ok(true) => true,
            Ok(false) => {
                self.purging = None;
                false
            }
            Err(error) => {
                // The entries only take room, and the next purge tries again.
                tracing::warn!(%error, "cannot delete purged log entries");
                self.purging = None;
                false
            }
        }
    }

    /// Closes the store gracefully: the committed marker and its bound are worth an fsync.
    fn finish(&mut self) {
        self.make_durable();
        self.write_committed();
        self.sync();
        self.raise_log_bound();
    }
}

/// Sends the result; the caller may have given up.
fn answer<T>(reply: Reply<T>, result: io::Result<T>) {
    let _ = reply.send(result);
}

#[cfg(test)]
mod tests {
    use holm_model::version::CLUSTER_VERSION;
    use holm_model::{ClusterId, NodeId};
    use openraft::testing::log_id;
    use tokio::sync::Semaphore;

    use super::*;
    use crate::store::segments::Segments;
    use crate::store::{self, first_release::Database};

    fn at(index: u64) -> LogId {
        log_id::<TypeConfig>(1, 1, index)
    }

    /// The storage thread of a new node in a cluster of `version`.
    fn thread(data_dir: &std::path::Path, version: u32) -> Thread {
        let cluster = ClusterId(uuid::Uuid::from_u128(7));
        let identity = Identity::new(cluster, NodeId(1), "a".to_owned(), None, version);
        store::create(data_dir, &identity).unwrap();
        identity.save(data_dir).unwrap();
        let storage = match version {
            1 => Storage::Database(Database::open(&data_dir.join("log")).unwrap()),
            _ => Storage::Segments(Segments::open_any(&data_dir.join("wal")).unwrap()),
        };
        Thread::new(storage, Arc::default(), identity, data_dir.to_owned())
    }

    fn append(thread: &mut Thread, range: Range<u64>) {
        let _backlog = Arc::new(Semaphore::new(1)).try_acquire_owned().unwrap();
        let entries = range.map(|index| Entry::new_blank(at(index))).collect();
        thread.perform(Command::Append { entries, done: IOFlushed::noop(), _backlog });
    }

    /// The log index in `node.json` after a sync, and the committed entry that a later start finds.
    fn marked(thread: Thread) -> (u64, Option<LogId>) {
        let data_dir = thread.data_dir.clone();
        drop(thread);
        let identity = Identity::load(&data_dir).unwrap();
        let store = store::open(&data_dir, &identity).unwrap();
        let committed = *store.shared.committed.lock();
        (identity.bounds.log_index, committed)
    }

    #[test]
    fn entries_committed_by_others_are_not_promised_before_they_are_written_here() {
        let dir = tempfile::tempdir().unwrap();
        let mut thread = thread(dir.path(), CLUSTER_VERSION);
        append(&mut thread, 0..5);
        *thread.shared.committed.lock() = Some(at(9));
        thread.make_durable();
        assert_eq!(marked(thread), (4, Some(at(4))));
    }

    #[test]
    fn committed_and_durable_entries_are_promised_in_node_json() {
        let dir = tempfile::tempdir().unwrap();
        let mut thread = thread(dir.path(), CLUSTER_VERSION);
        append(&mut thread, 0..5);
        *thread.shared.committed.lock() = Some(at(3));
        thread.make_durable();
        assert_eq!(marked(thread), (3, Some(at(3))));
    }

    #[test]
    fn truncated_entries_are_not_promised_and_purged_ones_are() {
        let dir = tempfile::tempdir().unwrap();
        let mut thread = thread(dir.path(), CLUSTER_VERSION);
        append(&mut thread, 0..5);
        thread.perform(Command::Truncate(Some(at(1)), oneshot::channel().0));
        append(&mut thread, 2..3);
        *thread.shared.committed.lock() = Some(at(4));
        assert_eq!(thread.written, Some(at(2)));
        thread.perform(Command::Purge(at(7), oneshot::channel().0));
        *thread.shared.committed.lock() = Some(at(9));
        thread.finish();
        while thread.purge_slice() {}
        assert_eq!(marked(thread), (7, Some(at(7))));
    }
}
