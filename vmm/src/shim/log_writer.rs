//! The log writer: a second process that does all writing to disk while a guest runs, so that a disk that hangs
//! never holds up the shim, which may have to kill. The shim feeds it through pipes and waits for none of
//! them; whatever the log writer cannot write in time is left out.
//!
//! The log writer inherits the VM's lock: as long as something may still be written into the VM's directory, no other
//! process takes it. The log writer ends with the shim, or after it wrote down how the run ended.

use std::io::{self, PipeReader, PipeWriter, Read, Write};
use std::os::fd::{AsFd, AsRawFd, FromRawFd, OwnedFd, RawFd};
use std::path::PathBuf;
use std::time::{Duration, Instant};

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::{ForkResult, Pid, fork};

use super::bounded_queue::BoundedQueue;
use super::console::set_nonblocking;
use super::ending;
use super::poll::{PollSet, Token};
use super::vmm_log::VmmLog;
use crate::bounded_log::BoundedLog;
use crate::vm_dir::{ExitRecord, SharedLock, VmDir};

/// Bytes kept for the log beside the pipe, which holds 64 KiB.
const LOG_QUEUE_BYTES: usize = 16 * 1024;
/// How often the size of the VMM's log is checked, and how often while a guest makes the VMM flood it.
const TRIM_PERIOD: Duration = Duration::from_secs(1);
const FLOOD_TRIM_PERIOD: Duration = Duration::from_millis(20);

/// The log writer as the shim sees it.
pub struct LogWriter {
    process: Pid,
    pidfd: OwnedFd,
    /// Output for the console log; `None` once the order to end was given.
    log: Option<BoundedQueue<PipeWriter>>,
    orders: Option<PipeWriter>,
    /// How the run ended; sent as soon as the whole log was.
    last: Option<ExitRecord>,
    gone: Option<bool>,
}

impl LogWriter {
    /// Forks the log writer. From here on standard error of this process is a pipe to it. The process must have one
    /// thread.
    pub fn fork(dir: &VmDir, open_log: fn(PathBuf) -> BoundedLog, lock: &SharedLock) -> io::Result<Self> {
        let (console, log) = io::pipe()?;
        let (notes, stderr) = io::pipe()?;
        let (orders, orderer) = io::pipe()?;
        set_nonblocking(&log)?;
        set_nonblocking(&stderr)?;
        // SAFETY: this process has one thread, so the child may do anything.
        match unsafe { fork() }? {
            ForkResult::Child => {
                let ours = [console.as_raw_fd(), notes.as_raw_fd(), orders.as_raw_fd()];
                close_all_but([ours[0], ours[1], ours[2], lock.as_fd().as_raw_fd()]);
                // `close_all_but` has closed these descriptors already, so they must not be closed again.
                std::mem::forget((log, stderr, orderer));
                WriterState::new(dir, open_log(dir.console_log()), console, notes, orders).work()
            }
            ForkResult::Parent { child } => {
                let pidfd = pidfd_of(child)?;
                // SAFETY: both are open; standard error is owned by nobody in particular.
                if unsafe { libc::dup2(stderr.as_raw_fd(), libc::STDERR_FILENO) } < 0 {
                    return Err(io::Error::last_os_error());
                }
                let log = Some(BoundedQueue::new(log, LOG_QUEUE_BYTES, "the disk"));
                Ok(Self { process: child, pidfd, log, orders: Some(orderer), last: None, gone: None })
            }
        }
    }

    /// Queues `bytes`, which the guest printed, for the log.
    pub fn console(&mut self, bytes: &[u8]) {
        if let Some(log) = &mut self.log {
            log.offer(bytes);
        }
    }

    /// Orders the end: the log writer writes what is queued, then `record`, and exits.
    pub fn end(&mut self, record: ExitRecord) {
        self.last = Some(record);
        self.serve();
    }

    /// Registers the pipe, if output waits for it, and the process.
    pub fn register<'a>(&'a self, set: &mut PollSet<'a>) {
        if let Some(log) = self.log.as_ref().filter(|log| log.waits()) {
            set.add(Token::LogWriter, log.get().as_fd(), false, true);
        }
        if self.gone.is_none() {
            set.add(Token::LogWriter, self.pidfd.as_fd(), true, false);
        }
    }

    /// Sends the output that waits, and checks whether the log writer still lives.
    pub fn serve(&mut self) {
        if self.log.as_mut().is_some_and(|log| !log.flush() || (!log.waits() && self.last.is_some())) {
            self.log = None;
        }
        if self.log.is_none()
            && let Some(record) = &self.last
            && let Some(mut orders) = self.orders.take()
            && let Ok(line) = serde_json::to_vec(record)
        {
            // The pipe is empty and holds more than one record, so this does not block. Closing the pipe ends the
            // order.
            let _ = orders.write_all(&line);
        }
        if self.gone.is_none()
            && let Ok(status) = waitpid(self.process, Some(WaitPidFlag::WNOHANG))
        {
            match status {
                WaitStatus::StillAlive => {}
                WaitStatus::Exited(_, code) => self.gone = Some(code == 0),
                _ => self.gone = Some(false),
            }
        }
    }

    /// Whether the log writer recorded the exit; `None` while it lives.
    pub fn ended(&self) -> Option<bool> {
        self.gone.map(|well| well && self.last.is_some())
    }
}

/// The state of the log writer's own process.
struct WriterState {
    dir: VmDir,
    console: Option<PipeReader>,
    notes: Option<PipeReader>,
    orders: Option<PipeReader>,
    ordered: Vec<u8>,
    log: BoundedLog,
    vmm_log: VmmLog,
    buffer: Box<[u8]>,
}

impl WriterState {
    fn new(dir: &VmDir, log: BoundedLog, console: PipeReader, notes: PipeReader, orders: PipeReader) -> Self {
        // The name distinguishes this process from its shim in a list of processes.
        let _ = nix::sys::prctl::set_name(c"holm-log-writer");
        Self {
            log,
            vmm_log: VmmLog::at(dir.file("vmm.log")),
            dir: dir.clone(),
            console: Some(console),
            notes: Some(notes),
            orders: Some(orders),
            ordered: Vec::new(),
            buffer: vec![0; 8 * 1024].into(),
        }
    }

    /// Works until the shim has closed console and orders. Notes are not waited for: they end with the shim itself.
    fn work(mut self) -> ! {
        let (mut trim_at, mut period) = (Instant::now() + TRIM_PERIOD, TRIM_PERIOD);
        while self.console.is_some() || self.orders.is_some() {
            self.wait(trim_at.saturating_duration_since(Instant::now()));
            self.take();
            if Instant::now() >= trim_at {
                period = if self.vmm_log.trim() { FLOOD_TRIM_PERIOD } else { TRIM_PERIOD.min(2 * period) };
                trim_at = Instant::now() + period;
            }
        }
        self.vmm_log.trim();
        let written = match serde_json::from_slice::<ExitRecord>(&self.ordered) {
            Ok(record) => ending::record_exit(&self.dir, &record),
            // The shim is gone without an order.
            Err(_) => false,
        };
        std::process::exit(i32::from(!written))
    }

    /// Waits for input, but no longer than `limit`.
    fn wait(&self, limit: Duration) {
        let pipes = [&self.console, &self.notes, &self.orders];
        let mut fds: Vec<_> =
            pipes.into_iter().flatten().map(|pipe| PollFd::new(pipe.as_fd(), PollFlags::POLLIN)).collect();
        let _ = poll(&mut fds, PollTimeout::try_from(limit.as_millis() + 1).unwrap_or(PollTimeout::MAX));
    }

    fn take(&mut self) {
        read(&mut self.console, &mut self.buffer, |bytes| self.log.append(bytes));
        read(&mut self.notes, &mut self.buffer, |bytes| drop(io::stderr().write_all(bytes)));
        read(&mut self.orders, &mut self.buffer, |bytes| self.ordered.extend_from_slice(bytes));
    }
}

/// Gives `take` the bytes that are in the pipe; a pipe that has ended is closed.
fn read(pipe: &mut Option<PipeReader>, buffer: &mut [u8], mut take: impl FnMut(&[u8])) {
    let Some(open) = pipe else { return };
    let mut fds = [PollFd::new(open.as_fd(), PollFlags::POLLIN)];
    if poll(&mut fds, PollTimeout::ZERO) != Ok(1) {
        return;
    }
    match open.read(buffer) {
        Ok(n) if n > 0 => take(&buffer[..n]),
        Err(e) if e.kind() == io::ErrorKind::Interrupted => {}
        Ok(_) | Err(_) => *pipe = None,
    }
}

fn pidfd_of(process: Pid) -> io::Result<OwnedFd> {
    // SAFETY: the child is not reaped yet, so its pid is its own; flags 0.
    let fd = unsafe { libc::syscall(libc::SYS_pidfd_open, process.as_raw(), 0) };
    if fd < 0 {
        return Err(io::Error::last_os_error());
    }
    // SAFETY: a descriptor just opened, owned by nobody else.
    Ok(unsafe { OwnedFd::from_raw_fd(fd as i32) })
}

/// Closes every descriptor above standard error but these: sockets and pipes held open here would look like a
/// shim that lives.
pub(super) fn close_all_but<const N: usize>(mut kept: [RawFd; N]) {
    kept.sort_unstable();
    let mut from = libc::STDERR_FILENO + 1;
    for fd in kept {
        close_range(from, fd - 1);
        from = fd + 1;
    }
    close_range(from, RawFd::MAX);
}

fn close_range(first: RawFd, last: RawFd) {
    if first > last {
        return;
    }
    // SAFETY: this process was just forked and uses none of them any more.
    let done = unsafe { libc::syscall(libc::SYS_close_range, first, last, 0) };
    if done < 0 {
        // Linux before 5.9 has no `close_range`.
        for fd in first..=last.min(1024) {
            // SAFETY: as above.
            unsafe { libc::close(fd) };
        }
    }
}
