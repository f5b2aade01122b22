//! The daemon's log. It goes to stderr through a thread of its own, so that logging never waits and never fails: stderr
//! may be a pipe without a reader, a closed pipe, or a file on a full disk. Lines that find no room are counted, and
//! the log says how many once it can be written again.
//!
//! Own code, since `tracing-appender` prints when its queue is full at the end, and waits for that.

use std::collections::VecDeque;
use std::io::{self, Write};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::{Condvar, Mutex, MutexGuard};
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::MakeWriter;

use crate::config::{LogConfig, LogFormat};

/// Number of lines that may wait to be written.
const LINES: usize = 4096;
/// Pause after a write. Lines that come meanwhile wake no thread, and share the next write. A flush ends it.
const GATHER: Duration = Duration::from_millis(5);
/// Longest wait for the last lines of a process that ends.
pub const FLUSH_TIMEOUT: Duration = Duration::from_millis(500);
/// Names of the threads that run tasks. A panic ends the task there, which [`holm_raft::essential`] judges; on any other
/// thread it ends the thread, and with that the process.
pub const TASKS: &str = "tasks";
/// Name of the threads that work on VMs and images; see [`TASKS`].
pub const VM_TASKS: &str = "vms";
/// Name of the threads that run Raft; see [`TASKS`].
pub const RAFT_TASKS: &str = "raft";

/// The log of this process, for writing its last lines.
static LOG: OnceLock<Log> = OnceLock::new();

/// The end of the log, for a support bundle.
static RECENT: Mutex<VecDeque<u8>> = Mutex::new(VecDeque::new());
const RECENT_BYTES: usize = 256 << 10;

/// The latest complete lines that this process has logged.
pub fn recent() -> String {
    let bytes = Vec::from(RECENT.lock().clone());
    String::from_utf8_lossy(&bytes).into_owned()
}

fn remember(line: &[u8]) {
    let mut recent = RECENT.lock();
    while recent.len() + line.len() > RECENT_BYTES && !recent.is_empty() {
        let first = recent.iter().position(|byte| *byte == b'\n').map_or(recent.len(), |end| end + 1);
        recent.drain(..first);
    }
    recent.extend(line);
}

/// The modules of `holm_node` in released filters, and the crates that have them now.
const MOVED: [(&str, &str); 8] = [
    ("agent", "agent"),
    ("background", "background"),
    ("cells", "cells"),
    ("ops", "ops"),
    ("http", "rest"),
    ("http::openstack", "openstack"),
    ("http::server", "server"),
    ("", "base::"),
];

fn with_present_targets(filter: &str) -> String {
    let mut directives = vec![filter.to_owned()];
    for directive in filter.split(',').filter_map(|it| it.trim().strip_prefix("holm_node::")) {
        let (module, level) = directive.split_at(directive.find(['=', '[']).unwrap_or(directive.len()));
        for (old, new) in MOVED {
            let below = module.strip_prefix(old).or(old.starts_with(module).then_some(""));
            directives.extend(below.map(|below| format!("holm_node_{new}{below}{level}")));
        }
    }
    directives.join(",")
}

/// Starts the log as configured.
///
/// # Errors
/// When its thread cannot be started.
pub fn init(config: &LogConfig) -> io::Result<()> {
    // Libraries log repeatedly while a peer is away; a filter that names them overrides this.
    let quiet = "openraft=error,tarpc=off,sled=warn";
    let filter = EnvFilter::try_new(format!("{quiet},{}", with_present_targets(&config.level)))
        .unwrap_or_else(|_| EnvFilter::new(format!("{quiet},info")));
    let log = LOG.get_or_init(Log::default);
    log.start(io::stderr())?;
    let lines = tracing_subscriber::fmt().with_env_filter(filter).with_writer(log.clone());
    match config.format {
        LogFormat::Text => lines.log_internal_errors(false).with_ansi(false).init(),
        LogFormat::Json => lines.log_internal_errors(false).json().init(),
    }
    // SAFETY: the function takes nothing and never unwinds.
    unsafe { nix::libc::atexit(flush_at_exit) };
    std::panic::set_hook(Box::new(|panic| {
        tracing::error!(%panic, "a thread panicked");
        let thread = std::thread::current();
        let name = thread.name().unwrap_or_default();
        if !matches!(name, TASKS | VM_TASKS | RAFT_TASKS) && !crate::usage::is_own_thread(name) {
            tracing::error!("the daemon cannot continue and exits. VMs keep running");
            std::process::exit(holm_raft::EXIT_CODE);
        }
    }));
    Ok(())
}

extern "C" fn flush_at_exit() {
    if let Some(log) = LOG.get() {
        log.flush(FLUSH_TIMEOUT);
    }
}

/// Accepts lines at any time. Clones share one queue.
#[derive(Clone, Default)]
pub struct Log(Arc<Queue>);

#[derive(Default)]
struct Queue {
    lines: Mutex<Lines>,
    changed: Condvar,
    flush_requested: Condvar,
    written: tokio::sync::Notify,
}

#[derive(Default)]
struct Lines {
    waiting: Vec<Vec<u8>>,
    is_writing: bool,
    /// Number of writes that have ended.
    writes: u64,
    /// Whether a flush waits for the waiting lines.
    is_urgent: bool,
    lost: u64,
}

impl Log {
    /// Starts the thread that writes to `out`.
    ///
    /// # Errors
    /// When the thread cannot be started.
    pub fn start(&self, out: impl Write + Send + 'static) -> io::Result<()> {
        self.start_with_loss_note(out, |lost| format!("{lost} lines of this log could not be written"))
    }

    /// Starts the log with a line of the caller's own that reports lost lines.
    ///
    /// # Errors
    /// When there can be no thread.
    pub fn start_with_loss_note(
        &self,
        out: impl Write + Send + 'static,
        lost: impl Fn(u64) -> String + Send + 'static,
    ) -> io::Result<()> {
        let log = self.clone();
        std::thread::Builder::new().name("log".to_owned()).spawn(move || log.run(out, lost)).map(drop)
    }

    /// Adds a line.
    pub fn write_line(&self, line: &str) {
        self.take(format!("{line}\n").into_bytes());
    }

    /// Waits until all lines so far are written, but no longer than `limit`.
    pub fn flush(&self, limit: Duration) {
        let needed = self.request_flush();
        self.0.changed.wait_while_for(&mut self.lines(), |lines| lines.writes < needed, limit);
    }

    /// As [`Self::flush`], for a task and without a limit.
    pub async fn flushed(&self) {
        let needed = self.request_flush();
        loop {
            let written = self.0.written.notified();
            if self.lines().writes >= needed {
                return;
            }
            written.await;
        }
    }

    /// Whether every line so far is written, or reported as lost.
    pub fn is_complete(&self) -> bool {
        let lines = self.lines();
        lines.waiting.is_empty() && !lines.is_writing && lines.lost == 0
    }

    /// Returns the number of writes after which all lines so far are written.
    fn request_flush(&self) -> u64 {
        let mut lines = self.lines();
        lines.is_urgent = !lines.waiting.is_empty();
        self.0.flush_requested.notify_one();
        lines.writes + u64::from(lines.is_writing) + u64::from(lines.is_urgent)
    }

    fn take(&self, line: Vec<u8>) {
        let mut lines = self.lines();
        if lines.waiting.len() < LINES {
            lines.waiting.push(line);
        } else {
            lines.lost += 1;
        }
        self.0.changed.notify_all();
    }

    fn run(&self, mut out: impl Write, describe_loss: impl Fn(u64) -> String) {
        loop {
            let is_idle = |lines: &mut Lines| lines.waiting.is_empty();
            let mut lines = self.lines();
            self.0.changed.wait_while(&mut lines, is_idle);
            let batch = std::mem::take(&mut lines.waiting);
            let lost = std::mem::take(&mut lines.lost);
            lines.is_writing = true;
            lines.is_urgent = false;
            drop(lines);
            let unwritten = write(&mut out, lost, &describe_loss, &batch);
            let mut lines = self.lines();
            lines.lost += unwritten;
            lines.is_writing = false;
            lines.writes += 1;
            self.0.changed.notify_all();
            MutexGuard::unlocked(&mut lines, || self.0.written.notify_waiters());
            self.0.flush_requested.wait_while_for(&mut lines, |lines| !lines.is_urgent, GATHER);
        }
    }

    fn lines(&self) -> MutexGuard<'_, Lines> {
        self.0.lines.lock()
    }
}

/// Writes lines, after a note about `lost` ones. Returns how many lines are lost afterwards; all of a write that failed count.
fn write(out: &mut impl Write, lost: u64, describe_loss: impl Fn(u64) -> String, lines: &[Vec<u8>]) -> u64 {
    let count = lines.len() as u64;
    if lost > 0 && out.write_all(format!("{}\n", describe_loss(lost)).as_bytes()).is_err() {
        return lost + count;
    }
    out.write_all(&lines.concat()).map_or(count, |()| 0)
}

impl Write for Log {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        remember(line);
        self.take(line.to_owned());
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl MakeWriter<'_> for Log {
    type Writer = Self;

    fn make_writer(&self) -> Self {
        self.clone()
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader};

    use super::*;

    const PATIENCE: Duration = Duration::from_secs(20);

    #[test]
    fn blocked_log_reader_delays_no_thread_and_learns_how_many_lines_it_missed() {
        let (reader, writer) = io::pipe().expect("a pipe");
        let log = Log::default();
        log.start(writer).expect("a thread");
        let line = "x".repeat(1000);
        // More than the thread has taken and the queue holds.
        for _ in 0..3 * LINES {
            log.write_line(&line);
        }
        log.flush(Duration::from_millis(10));
        let mut lines = BufReader::new(reader).lines();
        let missed =
            lines.find(|read| read.as_ref().is_ok_and(|read| *read != line)).expect("a line").expect("text");
        assert!(missed.ends_with("lines of this log could not be written"), "{missed}");
    }

    /// A file that refuses writes while its disk is full.
    struct Disk(Arc<Mutex<(bool, Vec<u8>)>>);

    impl Write for Disk {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            let mut disk = self.0.lock();
            if disk.0 {
                return Err(io::ErrorKind::StorageFull.into());
            }
            disk.1.extend_from_slice(bytes);
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn the_log_goes_on_when_its_disk_has_room_again() {
        let disk = Arc::new(Mutex::new((true, Vec::new())));
        let log = Log::default();
        log.start(Disk(disk.clone())).expect("a thread");
        log.write_line("one");
        log.write_line("two");
        log.flush(PATIENCE);
        disk.lock().0 = false;
        log.write_line("three");
        log.flush(PATIENCE);
        let written = String::from_utf8(disk.lock().1.clone()).expect("text");
        assert_eq!(written, "2 lines of this log could not be written\nthree\n");
    }

    #[test]
    fn released_filter_reaches_the_crates_of_its_modules() {
        for (filter, expected) in [
            ("info,holm_node::agent::mirror=debug", "holm_node_agent::mirror=debug"),
            ("holm_node::http=trace", "holm_node_server=trace"),
            ("holm_node::lease", "holm_node_base::lease"),
        ] {
            assert!(with_present_targets(filter).split(',').any(|it| it == expected), "{filter}");
        }
    }
}
