//! The thread on which Raft runs, alone. A write passes through a dozen of its tasks. On one thread they run in turn, so each finds a
//! batch of work and none wakes another processor. Handlers of requests run elsewhere, so a long list delays no heartbeat.

use std::io;
use std::thread::{self, JoinHandle};
use std::time::Duration;

use tokio::runtime::{Builder, Handle};
use tokio::sync::oneshot;

use crate::diagnostics::log;

/// Longest wait for work on files when the thread ends.
const GRACE: Duration = Duration::from_secs(1);

pub struct RaftThread {
    pub runtime: Handle,
    stop: oneshot::Sender<()>,
    thread: JoinHandle<()>,
}

impl RaftThread {
    /// # Errors
    /// When the thread cannot be started.
    pub fn start() -> io::Result<Self> {
        let own = Builder::new_current_thread().thread_name(log::RAFT_TASKS).enable_all().build()?;
        let runtime = own.handle().clone();
        let (stop, stopped) = oneshot::channel();
        let thread = thread::Builder::new().name(log::RAFT_TASKS.to_owned()).spawn(move || {
            let _ = own.block_on(stopped);
            own.shutdown_timeout(GRACE);
        })?;
        Ok(Self { runtime, stop, thread })
    }

    /// Ends all tasks that are left.
    pub fn end(self) {
        drop(self.stop);
        // A panic was logged when it happened.
        let _ = self.thread.join();
    }
}
