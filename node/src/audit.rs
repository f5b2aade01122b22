//! The audit log of this node: two files in the data directory with a line of JSON for each request, `audit.log` for writes and
//! `refusals.log` for refused requests. A flood of refusals drives out no record of a write, since it has a file of its own, and
//! is recorded in part only (`crate::access::rate_limit`). The log never holds a body or a secret. No request waits for it.

pub mod action;
mod filter;
pub mod notes;
mod object;
pub mod options;
mod read;
mod record;

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use holm_model::Timestamp;
use holm_raft::{AuditedCall, Handle};
use holm_vmm::bounded_log::BoundedLog;
use parking_lot::Mutex;
use tokio::sync::broadcast::error::RecvError;
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

pub use self::filter::Filter;
pub use self::read::{Key, Page, Selection};
pub use self::record::Record;
use self::record::line;
use crate::access::rate_limit::RateLimiter;
use crate::diagnostics::log::{FLUSH_TIMEOUT, Log};
use crate::host::clock::timestamp;

/// Number of refusals from one address that are recorded however fast they come, and of further ones each second.
const BURST: u32 = 100;
const PER_SECOND: u32 = 1;
/// The files, with the size in bytes at which each becomes the older half: about 60,000 writes and 15,000 refusals.
const WRITES: (&str, u64) = ("audit.log", 16 << 20);
const REFUSALS: (&str, u64) = ("refusals.log", 4 << 20);

/// The audit log. Clones share its files.
#[derive(Clone)]
pub struct Audit(Arc<Parts>);

struct Parts {
    dir: PathBuf,
    clock: Clock,
    writes: Log,
    refusals: Log,
    limiter: Mutex<RateLimiter>,
    /// Held by the request that reads the files: each read costs time and memory.
    reading: tokio::sync::Mutex<()>,
}

type Clock = Arc<dyn Fn() -> Timestamp + Send + Sync>;

impl Audit {
    /// Opens the log in `data_dir`, and starts the threads that write it. `clock` is the cluster's.
    ///
    /// # Errors
    /// When a thread cannot be started.
    pub fn start(data_dir: &Path, clock: impl Fn() -> Timestamp + Send + Sync + 'static) -> io::Result<Self> {
        let audit = Self::unwritten(data_dir, Arc::new(clock));
        for (log, (file, bytes)) in [(&audit.0.writes, WRITES), (&audit.0.refusals, REFUSALS)] {
            let clock = Arc::clone(&audit.0.clock);
            log.start_with_loss_note(BoundedLog::private(data_dir.join(file), bytes), move |lost| {
                let reason = Some("the disk was full or too slow".to_owned());
                let record = Record { from: "local".to_owned(), left_out: lost, reason, ..Record::default() };
                line(&stamped(record, &clock))
            })?;
        }
        Ok(audit)
    }

    /// A log that writes nothing.
    pub fn unwritten(dir: &Path, clock: Clock) -> Self {
        Self(Arc::new(Parts {
            dir: dir.to_owned(),
            clock,
            writes: Log::default(),
            refusals: Log::default(),
            limiter: Mutex::new(RateLimiter::new(BURST, PER_SECOND)),
            reading: tokio::sync::Mutex::default(),
        }))
    }

    /// Queues a record, and never waits. Sets its time and id, if it has none.
    pub fn write(&self, record: Record) {
        let mut record = stamped(record.bounded(), &self.0.clock);
        if !record.is_refusal() {
            self.0.writes.write_line(&line(&record));
            return;
        }
        let from = record.from.parse::<SocketAddr>().map_or(Ipv4Addr::LOCALHOST.into(), |from| from.ip());
        let Some(left_out) = self.0.limiter.lock().admit(from, Instant::now()) else { return };
        record.left_out = left_out;
        self.0.refusals.write_line(&line(&record));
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
        self.0.writes.flush(limit);
        self.0.refusals.flush(limit);
    }

    /// Reads the newest records of a selection, newest first, and whether there are more.
    pub async fn read(&self, selection: Selection) -> Page {
        let _turn = self.0.reading.lock().await;
        let audit = self.clone();
        let read = holm_vmm::task::spawn_blocking(move || {
            audit.flush(FLUSH_TIMEOUT);
            let files = [WRITES.0, REFUSALS.0].map(|file| audit.0.dir.join(file));
            read::newest(&files, &selection)
        });
        read.await.unwrap_or_else(|error| Page { failure: Some(error.to_string()), ..Page::default() })
    }

    /// Records joins of nodes, and calls of hosts that are no members, until `stop` is cancelled.
    pub async fn follow(self, raft: Handle, stop: CancellationToken) {
        let mut calls = raft.audited_calls();
        loop {
            let call = tokio::select! {
                () = stop.cancelled() => return,
                call = calls.recv() => call,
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

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::record::PATH_MAX;
    use super::*;

    fn started(dir: &Path) -> Audit {
        Audit::start(dir, || Timestamp(1_700_000_000_000)).expect("there can be threads")
    }

    fn record(path: &str, status: u16) -> Record {
        let (from, method) = ("192.0.2.7:4000".to_owned(), "POST".to_owned());
        Record { from, method, path: path.to_owned(), status: Some(status), ..Record::default() }
    }

    async fn all(audit: &Audit) -> Vec<Record> {
        audit.read(Selection { most: 1000, ..Selection::default() }).await.records
    }

    #[tokio::test]
    async fn each_record_is_a_line_of_json_in_a_private_file() {
        let dir = tempfile::tempdir().expect("a directory");
        let audit = started(dir.path());
        audit.write(record("/v1/vms", 202));
        audit.write(record(&format!("/{}", "ä".repeat(60_000)), 202));
        audit.flush(Duration::from_secs(20));
        let path = dir.path().join(WRITES.0);
        let text = std::fs::read_to_string(&path).expect("the file");
        let records: Vec<Record> =
            text.lines().map(|line| serde_json::from_str(line).expect("a record")).collect();
        assert_eq!(
            (records[0].path.as_str(), records[0].at.as_str()),
            ("/v1/vms", "2023-11-14T22:13:20.000Z")
        );
        assert!((records.len(), records[1].path.len()) <= (2, PATH_MAX));
        let mode = path.metadata().expect("the file").permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
    }

    #[tokio::test]
    async fn flood_of_refusals_drives_out_no_write_and_is_counted() {
        let dir = tempfile::tempdir().expect("a directory");
        let audit = started(dir.path());
        audit.write(record("/v1/vms", 202));
        for _ in 0..100_000 {
            audit.write(record("/v1/vms", 401));
        }
        audit.flush(Duration::from_secs(20));
        let records = all(&audit).await;
        assert!(records.len() < 1000, "{}", records.len());
        assert_eq!(records.iter().filter(|record| !record.is_refusal()).count(), 1);
        let refused: u64 =
            records.iter().filter(|record| record.is_refusal()).map(|record| record.left_out + 1).sum();
        // The last record only says how many were left out.
        assert_eq!(refused, 100_001);
    }
}
