//! The processes that a shim forks for its screen and its USB devices. No call waits for a disk or for a child. `Command::spawn` would wait for `exec`.

use std::fs::File;
use std::io::{self, PipeReader, Read, Write};
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::time::{Duration, Instant};

use holm_model::usb::Selector;
use holm_screen::process::descriptors;
use nix::sched::{CpuSet, sched_setaffinity};
use nix::sys::signal::{SigSet, Signal, kill};
use nix::sys::signalfd::{SfdFlags, SignalFd};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::{ForkResult, Pid, dup2_stderr, dup2_stdin, fork};

use super::keeper;
use crate::screen::Confinement;
use crate::shim::console::set_nonblocking;
use crate::shim::log_writer::close_all_but;
use crate::shim::setup::note;

const LAST_WORDS_BYTES: usize = 512;
/// Long enough for the screen's process to close an ejected file, or to be killed.
const HOLD_TIME: Duration = Duration::from_secs(10);
/// How long the end of a run waits for its USB devices to return to the host, so that the next run finds them free.
const KEEPER_PATIENCE: Duration = Duration::from_secs(2);
/// A frozen process looks asleep, but waits in one of these, depending on how the kernel was compiled.
const FREEZER_FUNCTIONS: [&str; 2] = ["do_freezer_trap", "get_signal"];

pub struct Children {
    confinement: Confinement,
    cpus: Vec<u32>,
    /// SIGCHLD, which also reports a stopped child.
    signals: SignalFd,
    /// The children that are not reaped yet. Only their ids are safe to signal.
    unreaped: Vec<Pid>,
    /// Those that end by themselves, after they have returned their device.
    keepers: Vec<Pid>,
    /// The screen's process, and its standard error.
    current: Option<(Pid, PipeReader)>,
}

impl Children {
    pub fn new(confinement: Confinement, cpus: Vec<u32>) -> io::Result<Self> {
        let set = SigSet::from(Signal::SIGCHLD);
        set.thread_block()?;
        let signals = SignalFd::with_flags(&set, SfdFlags::SFD_CLOEXEC | SfdFlags::SFD_NONBLOCK)?;
        Ok(Self { confinement, cpus, signals, unreaped: Vec::new(), keepers: Vec::new(), current: None })
    }

    pub fn signals(&self) -> BorrowedFd<'_> {
        self.signals.as_fd()
    }

    pub fn spawn(&mut self, control: &OwnedFd) -> io::Result<()> {
        let (last_words, stderr) = io::pipe()?;
        set_nonblocking(&last_words)?;
        set_nonblocking(&stderr)?;
        let pid = self.fork(|children| {
            dup2_stdin(control)?;
            dup2_stderr(&stderr)?;
            children.execute()
        })?;
        self.current = Some((pid, last_words));
        Ok(())
    }

    /// Returns the connection to the new process.
    pub fn spawn_keeper(&mut self, selector: &Selector) -> io::Result<OwnedFd> {
        let (ours, theirs) = descriptors::pair()?;
        let pid = self.fork(move |_| {
            nix::sys::prctl::set_pdeathsig(None)?;
            close_all_but([theirs.as_raw_fd()]);
            keeper::run(theirs, selector);
            Ok(())
        })?;
        self.keepers.push(pid);
        Ok(ours)
    }

    /// Blocks for a moment. The connections of all keepers must be closed.
    pub fn await_keepers(&mut self) {
        let until = Instant::now() + KEEPER_PATIENCE;
        while !self.keepers.is_empty() && Instant::now() < until {
            std::thread::sleep(KEEPER_PATIENCE / 200);
            self.reap();
        }
    }

    fn execute(&self) -> io::Result<()> {
        // The VM's lock must not depend on an `exec` that hangs.
        close_all_but([]);
        SigSet::empty().thread_set_mask()?;
        if !self.cpus.is_empty() {
            let mut cpus = CpuSet::new();
            self.cpus.iter().try_for_each(|cpu| cpus.set(*cpu as usize))?;
            sched_setaffinity(Pid::from_raw(0), &cpus)?;
        }
        // This link also leads to a program that was replaced or deleted.
        Err(Command::new("/proc/self/exe")
            .arg0(std::env::args_os().next().unwrap_or_default())
            .args(self.confinement.to_command_line())
            .env_clear()
            .exec())
    }

    /// Leaves the last `close` of a file to a child. For a deleted file, that call waits until its blocks are freed.
    pub fn close(&mut self, file: File) {
        let holder = self.fork(|_| {
            close_all_but([file.as_raw_fd()]);
            std::thread::sleep(HOLD_TIME);
            Ok(())
        });
        if holder.is_err() {
            std::mem::forget(file);
        }
    }

    fn fork(&mut self, work: impl FnOnce(&Self) -> io::Result<()>) -> io::Result<Pid> {
        // SAFETY: the shim has one thread, so the child may do anything.
        match unsafe { fork() }? {
            ForkResult::Parent { child } => {
                self.unreaped.push(child);
                Ok(child)
            }
            ForkResult::Child => {
                // If the shim has died already, the screen's process ends at its closed control socket.
                let tied = nix::sys::prctl::set_pdeathsig(Signal::SIGKILL).map_err(io::Error::from);
                let outcome = tied
                    .and_then(|()| work(self))
                    .inspect_err(|error| drop(writeln!(io::stderr(), "{error}")));
                // SAFETY: a plain system call. No destructor of the shim must run here.
                unsafe { libc::_exit(i32::from(outcome.is_err())) }
            }
        }
    }

    /// Kills the screen's process, and returns its last output.
    pub fn kill(&mut self) -> String {
        let Some((pid, mut stderr)) = self.current.take() else { return String::new() };
        if self.unreaped.contains(&pid) {
            let _ = kill(pid, Signal::SIGKILL);
        }
        let mut words = [0; LAST_WORDS_BYTES];
        let length = stderr.read(&mut words).unwrap_or(0);
        String::from_utf8_lossy(&words[..length]).trim().replace(char::is_control, " ")
    }

    /// Reaps the children that have ended, and kills stopped ones. The control socket reports the end of the screen's process.
    pub fn reap(&mut self) {
        // Pending signals of one kind are merged.
        let _ = self.signals.read_signal();
        self.unreaped.retain(|pid| {
            match waitpid(*pid, Some(WaitPidFlag::WNOHANG | WaitPidFlag::WUNTRACED)) {
                Ok(WaitStatus::Stopped(..)) => {
                    note(&format!("killing the process {pid} of a device, because it was suspended"));
                    let _ = kill(*pid, Signal::SIGKILL);
                    true
                }
                Ok(WaitStatus::Signaled(_, signal, _)) => {
                    note(&format!("the process {pid} of a device was ended by {signal}"));
                    false
                }
                Ok(WaitStatus::Exited(..)) | Err(_) => false,
                Ok(_) => true,
            }
        });
        self.keepers.retain(|pid| self.unreaped.contains(pid));
    }

    /// Whether a debugger or a frozen cgroup holds the screen's process. Neither is reported to its parent.
    pub fn is_held(&self) -> bool {
        let Some((pid, _)) = &self.current else { return false };
        // Unlike `stat` and `cgroup`, these files wait for no lock.
        let read = |name: &str| std::fs::read_to_string(format!("/proc/{pid}/{name}")).unwrap_or_default();
        read("status").contains("\nState:\tt") || FREEZER_FUNCTIONS.contains(&read("wchan").as_str())
    }
}

impl Drop for Children {
    fn drop(&mut self) {
        for pid in self.unreaped.iter().filter(|pid| !self.keepers.contains(pid)) {
            let _ = kill(*pid, Signal::SIGKILL);
        }
    }
}
