//! The audit log of this node: two files in the data directory with a line of JSON for each request, `audit.log` for writes and
//! `refusals.log` for refused requests. A flood of refusals drives out no record of a write, since it has a file of its own, and
//! is recorded in part only (`crate::access::rate_limit`). Repeated records are folded. The log never holds a body or a secret.
//!
//! Only deletions wait until their record is durable. A marker file exists while other records can be lost, and the next start
//! turns a remaining marker into a gap.
//!
//! The node also stores copies for other nodes and for cells, which `background/audit_copies.rs` sends.

pub mod action;
mod bounds;
#[cfg(test)]
mod copy_tests;
pub mod export;
mod files;
mod filter;
pub mod gaps;
mod holding;
pub mod notes;
mod object;
pub mod options;
mod read;
mod recent;
mod record;
mod repeats;
mod store;
mod stream;
#[cfg(test)]
mod tests;

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use holm_model::Timestamp;
use holm_raft::{AuditedCall, Handle};
use parking_lot::Mutex;
use tokio::sync::broadcast::error::RecvError;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

pub use self::files::BATCH_BYTES;
use self::files::Marker;
pub use self::filter::Filter;
pub use self::read::{Key, Page, Selection};
pub use self::record::Record;
use self::record::line;
use self::repeats::Repeats;
pub use self::store::COPIES_DIR;
use self::store::{Store, Writer};
use self::stream::Class;
pub use self::stream::{Batch, Position, Receipt, Source, Stream};
use crate::access::rate_limit::RateLimiter;
use crate::diagnostics::log::{FLUSH_TIMEOUT, Log};
use crate::host::clock::timestamp;

/// Number of refusals from one address that are recorded however fast they come, and of further ones each second.
const BURST: u32 = 100;
const PER_SECOND: u32 = 1;
/// Longest wait for the copies. `holm` waits five seconds for the whole request.
pub const HAND_OVER_TIMEOUT: Duration = Duration::from_secs(1);

/// The machines that get copies of this node's records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Destination {
    Nodes,
    Top,
}

/// The result of the latest round of copying.
#[derive(Clone, Copy, Default)]
pub struct Copied {
    /// The count of the store's changes at its start.
    pub change: u64,
    /// Whether the destination has all records up to that change.
    pub is_complete: bool,
}

/// The audit log. Clones share its files.
#[derive(Clone)]
pub struct Audit(Arc<Parts>);

struct Parts {
    store: Arc<Store>,
    copied_to_nodes: watch::Sender<Copied>,
    copied_to_top: watch::Sender<Copied>,
    urgency: watch::Sender<()>,
    clock: Clock,
    writes: Log,
    refusals: Log,
    limiter: Mutex<RateLimiter>,
    repeated_writes: Mutex<Repeats>,
    repeated_refusals: Mutex<Repeats>,
    /// The count of the store's changes up to which the writes are durable. Held during a sync, so that deletions share one.
    synced: tokio::sync::Mutex<u64>,
    marker: Marker,
    /// Whether the gap of an unclean end still has to be stored.
    owes_gap: AtomicBool,
    /// Held by the request that reads the files: each read costs time and memory.
    reading: tokio::sync::Mutex<()>,
}

type Clock = Arc<dyn Fn() -> Timestamp + Send + Sync>;

impl Audit {
    /// Opens the log in `data_dir`, and starts the threads that write it. `clock` is the cluster's.
    ///
    /// # Errors
    /// When a thread cannot be started.
    pub fn start(
        data_dir: &Path,
        own: Source,
        clock: impl Fn() -> Timestamp + Send + Sync + 'static,
    ) -> io::Result<Self> {
        let audit = Self::new(data_dir, own, Arc::new(clock));
        audit.0.store.load();
        audit.0.owes_gap.store(audit.0.marker.exists(), Ordering::Relaxed);
        audit.store_gap();
        if let Err(error) = audit.0.marker.create() {
            tracing::warn!(%error, "cannot mark the audit log as open, so a power cut may not appear as a gap");
        }
        for (log, class) in [(&audit.0.writes, Class::Writes), (&audit.0.refusals, Class::Refusals)] {
            let clock = Arc::clone(&audit.0.clock);
            log.start_with_loss_note(Writer(Arc::clone(&audit.0.store), class), move |lost| {
                let reason = Some("the disk was full or too slow".to_owned());
                let record = Record { from: "local".to_owned(), left_out: lost, reason, ..Record::default() };
                line(&stamped(record, &clock))
            })?;
        }
        Ok(audit)
    }

    /// A log that writes nothing.
    #[cfg(test)]
    pub fn unwritten(dir: &Path, clock: Clock) -> Self {
        Self::new(dir, Source::default(), clock)
    }

    fn new(data_dir: &Path, own: Source, clock: Clock) -> Self {
        Self(Arc::new(Parts {
            store: Arc::new(Store::new(data_dir, own)),
            copied_to_nodes: watch::channel(Copied::default()).0,
            copied_to_top: watch::channel(Copied::default()).0,
            urgency: watch::channel(()).0,
            clock,
            writes: Log::default(),
            refusals: Log::default(),
            limiter: Mutex::new(RateLimiter::new(BURST, PER_SECOND)),
            repeated_writes: Mutex::default(),
            repeated_refusals: Mutex::default(),
            synced: tokio::sync::Mutex::default(),
            marker: Marker::new(data_dir),
            owes_gap: AtomicBool::new(false),
            reading: tokio::sync::Mutex::default(),
        }))
    }

    /// Queues a record, and never waits. Sets its time and id, if it has none.
    pub fn write(&self, record: Record) {
        let mut record = stamped(record.bounded(), &self.0.clock);
        if record.is_refusal() {
            let from =
                record.from.parse::<SocketAddr>().map(|from| from.ip()).or_else(|_| record.from.parse());
            let from = from.unwrap_or_else(|_| Ipv4Addr::LOCALHOST.into());
            let Some(left_out) = self.0.limiter.lock().admit(from, Instant::now()) else { return };
            record.left_out = left_out;
        }
        let (log, repeats) = self.logs()[usize::from(record.is_refusal())];
        if let Some(record) = repeats.lock().admit(record) {
            log.write_line(&line(&record));
        }
    }

    /// As [`Self::write`], but the record is never folded, so [`Self::sync`] makes it durable.
    pub fn write_deletion(&self, record: Record) {
        self.0.writes.write_line(&line(&stamped(record.bounded(), &self.0.clock)));
    }

    /// The writes, and then the refusals.
    fn logs(&self) -> [(&Log, &Mutex<Repeats>); 2] {
        [(&self.0.writes, &self.0.repeated_writes), (&self.0.refusals, &self.0.repeated_refusals)]
    }

    fn write_folded(&self, take: fn(&mut Repeats) -> Vec<Record>) {
        for (log, repeats) in self.logs() {
            take(&mut repeats.lock()).iter().for_each(|record| log.write_line(&line(record)));
        }
    }

    /// Stores the gap of an unclean end, which a full disk can delay.
    fn store_gap(&self) {
        if self.0.owes_gap.swap(false, Ordering::Relaxed) {
            let note = stamped(Record { from: "local".to_owned(), ..Record::default() }, &self.0.clock);
            if let Err(error) = self.0.store.write(Class::Losses, &line(&note)) {
                tracing::warn!(%error, "cannot record a gap in the audit log");
                self.0.owes_gap.store(true, Ordering::Relaxed);
            }
        }
    }

    /// Waits until the queued records of writes are durable. It has no time limit, because the caller is about to confirm a
    /// deletion. A full disk does not prevent that, since deletions free it. The lost record then becomes a gap.
    pub async fn sync(&self) {
        self.0.writes.flushed().await;
        let needed = *self.0.store.changes.borrow();
        let mut synced = self.0.synced.lock().await;
        if *synced < needed {
            let reached = *self.0.store.changes.borrow();
            match self.on_disk(|store| store.sync(Class::Writes)).await {
                Ok(()) => *synced = reached,
                Err(error) => tracing::warn!(%error, "cannot sync the audit log"),
            }
        }
    }

    /// Ends the log after the last request. Unless all records are durable then, the next start reports a gap.
    pub fn close(&self, limit: Duration) {
        self.flush(limit);
        self.store_gap();
        if self.logs().iter().all(|(log, _)| log.is_complete()) && !self.0.owes_gap.load(Ordering::Relaxed) {
            let synced = Class::ALL.into_iter().try_for_each(|class| self.0.store.sync(class));
            if let Err(error) = synced.and_then(|()| self.0.marker.remove()) {
                tracing::warn!(%error, "cannot close the audit log");
            }
        }
    }

    /// Queues the record of a refused connection: `what` the client did, `status` as HTTP has it, and why.
    pub fn refused(&self, from: SocketAddr, what: &str, status: u16, reason: impl Into<String>) {
        let record = Record { status: Some(status), reason: Some(reason.into()), ..Record::of(from, what) };
        self.write(record);
    }

    /// Records how many refusals were left out since the last record of each address.
    fn settle(&self) {
        let left_out = self.0.limiter.lock().take_left_out();
        for (from, left_out) in left_out {
            let from = from.map_or_else(|| "other addresses".to_owned(), |from: IpAddr| from.to_string());
            let reason = Some("the limit for recording refusals from one address was exceeded".to_owned());
            let record = Record { from, status: Some(429), reason, left_out, ..Record::default() };
            self.0.refusals.write_line(&line(&stamped(record, &self.0.clock)));
        }
    }

    /// Writes all that is queued, but takes no longer than `limit` for each file.
    pub fn flush(&self, limit: Duration) {
        self.settle();
        self.write_folded(Repeats::take);
        self.0.writes.flush(limit);
        self.0.refusals.flush(limit);
    }

    pub fn store(&self) -> &Store {
        &self.0.store
    }

    /// Uses the files on a thread that may block.
    ///
    /// # Errors
    /// When `work` fails.
    pub async fn on_disk<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Store) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let store = Arc::clone(&self.0.store);
        holm_vmm::task::spawn_blocking(move || work(&store)).await.map_err(io::Error::other)?
    }

    /// Reads the newest records of a selection. With `only_own`, it omits the copies.
    pub async fn read(&self, selection: Selection, only_own: bool) -> Page {
        let _turn = self.0.reading.lock().await;
        let audit = self.clone();
        let read = self.on_disk(move |store| {
            audit.flush(FLUSH_TIMEOUT);
            audit.store_gap();
            let mut page = Page::read(store, &selection, only_own);
            if audit.0.owes_gap.load(Ordering::Relaxed) {
                page.failure.get_or_insert_with(|| {
                    "its daemon did not stop cleanly, and cannot write to its disk".to_owned()
                });
            }
            Ok(page)
        });
        read.await.unwrap_or_else(|error| Page { failure: Some(error.to_string()), ..Page::default() })
    }

    pub fn copied(&self, destination: Destination) -> &watch::Sender<Copied> {
        match destination {
            Destination::Nodes => &self.0.copied_to_nodes,
            Destination::Top => &self.0.copied_to_top,
        }
    }

    /// Changes when a request begins to wait for the copies.
    pub fn urgency(&self) -> watch::Receiver<()> {
        self.0.urgency.subscribe()
    }

    /// Writes the queued records and requests a round of copying. Returns the change that the round must reach.
    async fn request_round(&self) -> u64 {
        self.settle();
        for log in [&self.0.writes, &self.0.refusals] {
            let _ = tokio::time::timeout(FLUSH_TIMEOUT, log.flushed()).await;
        }
        let change = *self.0.store.changes.borrow();
        self.0.urgency.send_replace(());
        change
    }

    /// Waits briefly until the destination has all records so far, and returns whether it has them.
    pub async fn hand_over(&self, destination: Destination) -> bool {
        self.write_folded(Repeats::take);
        let mut copied = self.copied(destination).subscribe();
        let confirmed = async {
            // This needs a new round even without new records, because the receivers may have changed.
            self.0.store.changes.send_modify(|changes| *changes += 1);
            let change = self.request_round().await;
            copied.wait_for(|copied| copied.is_complete && copied.change >= change).await.is_ok()
        };
        tokio::time::timeout(HAND_OVER_TIMEOUT, confirmed).await.unwrap_or(false)
    }

    /// Waits briefly until all records so far are written and copied. It skips destinations that are absent or failing.
    pub async fn wait_for_copies(&self) {
        let rounds = async {
            let change = self.request_round().await;
            for destination in [Destination::Nodes, Destination::Top] {
                let mut copied = self.copied(destination).subscribe();
                let _ = copied.wait_for(|copied| !copied.is_complete || copied.change >= change).await;
            }
        };
        let _ = tokio::time::timeout(HAND_OVER_TIMEOUT, rounds).await;
    }

    /// Stores a note that readers get as a gap.
    pub async fn note_loss(&self, note: Record) {
        let note = line(&stamped(note, &self.0.clock));
        if let Err(error) = self.on_disk(move |store| store.write(Class::Losses, &note)).await {
            tracing::warn!(%error, "cannot record a gap in the audit log");
        }
    }

    /// Records joins of nodes and calls of hosts that are no members, and writes folded records, until `stop` is cancelled.
    pub async fn follow(self, raft: Handle, stop: CancellationToken) {
        let mut calls = raft.audited_calls();
        let mut periods = tokio::time::interval(repeats::PERIOD);
        loop {
            let call = tokio::select! {
                () = stop.cancelled() => return,
                call = calls.recv() => call,
                _ = periods.tick() => {
                    self.write_folded(Repeats::end_period);
                    continue;
                }
            };
            match call {
                Ok(AuditedCall { from, caller, what, refused }) => {
                    let status = Some(if refused.is_some() { 403 } else { 201 });
                    self.write(Record { caller, status, reason: refused, ..Record::of(from, &what) });
                }
                Err(RecvError::Lagged(missed)) => {
                    let reason = Some("calls from other hosts arrived too fast to be recorded".to_owned());
                    let record = Record { from: "other addresses".to_owned(), reason, ..Record::default() };
                    let record =
                        stamped(Record { status: Some(429), left_out: missed, ..record }, &self.0.clock);
                    self.0.refusals.write_line(&line(&record));
                }
                // Raft ends only with the process.
                Err(RecvError::Closed) => std::future::pending().await,
            }
        }
    }
}

fn stamped(mut record: Record, clock: &Clock) -> Record {
    if record.at.is_empty() {
        record.at = timestamp(clock()).0;
    }
    if record.request_id.is_empty() {
        record.request_id = Uuid::now_v7().to_string();
    }
    record
}
