//! A handle of a process that this process did not start. A signal through it never reaches a later process with the
//! same id.

use std::io;
use std::os::fd::{AsFd, FromRawFd, OwnedFd};
use std::time::Duration;

use super::process::send_signal;
use crate::host::{self, ProcessId};

const STOP_POLL: Duration = Duration::from_millis(1);

pub struct Handle {
    process: ProcessId,
    pidfd: OwnedFd,
}

impl Handle {
    /// `None` if the process has ended.
    pub fn open(process: ProcessId) -> io::Result<Option<Self>> {
        // SAFETY: a plain system call.
        let fd = unsafe { libc::syscall(libc::SYS_pidfd_open, process.pid as libc::pid_t, 0) };
        if fd < 0 {
            let error = io::Error::last_os_error();
            return if error.raw_os_error() == Some(libc::ESRCH) { Ok(None) } else { Err(error) };
        }
        // SAFETY: a descriptor just opened, owned by nobody else.
        let handle = Self { process, pidfd: unsafe { OwnedFd::from_raw_fd(fd as i32) } };
        // The start time is compared after the opening, so the id cannot pass to another process in between.
        Ok(handle.is_alive().then_some(handle))
    }

    pub fn pid(&self) -> u32 {
        self.process.pid
    }

    pub fn signal(&self, signal: i32) {
        let _ = send_signal(self.pidfd.as_fd(), signal);
    }

    /// Sends SIGKILL. After a success, the process executes no more code of its own.
    pub fn kill(&self) -> io::Result<()> {
        send_signal(self.pidfd.as_fd(), libc::SIGKILL)
    }

    /// The names of the threads, as far as Linux keeps them.
    pub fn thread_names(&self) -> procfs::ProcResult<Vec<String>> {
        let threads = procfs::process::Process::new(self.process.pid as i32)?.tasks()?;
        Ok(threads.filter_map(|thread| Some(thread.ok()?.stat().ok()?.comm)).collect())
    }

    /// Whether a signal has stopped every thread.
    pub fn is_stopped(&self) -> bool {
        let Ok(threads) = procfs::process::Process::new(self.process.pid as i32).and_then(|p| p.tasks())
        else {
            return false;
        };
        let is_stopped = |thread: procfs::ProcResult<procfs::process::Task>| {
            thread.and_then(|thread| thread.stat()).is_ok_and(|stat| match stat.state {
                'T' | 't' | 'Z' | 'X' => true,
                // Workers of the kernel, such as KVM's and io_uring's, run no guest code and may ignore the signal.
                _ => stat.flags & (PF_IO_WORKER | PF_USER_WORKER) != 0,
            })
        };
        threads.into_iter().all(is_stopped) && self.is_alive()
    }

    /// Waits until every thread has stopped. Fails if the process ends instead.
    pub async fn until_stopped(&self) -> io::Result<()> {
        while !self.is_stopped() {
            if !self.is_alive() {
                return Err(io::Error::other("the process has ended"));
            }
            tokio::time::sleep(STOP_POLL).await;
        }
        Ok(())
    }

    fn is_alive(&self) -> bool {
        host::process_start_ticks(self.process.pid) == Some(self.process.start_ticks)
    }
}

/// Flags of a thread, see `linux/sched.h`.
const PF_IO_WORKER: u32 = 0x10;
const PF_USER_WORKER: u32 = 0x4000;
