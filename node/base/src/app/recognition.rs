//! The latest result of examining the file system of this node's VMs.

use std::sync::OnceLock;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;
use uuid::Uuid;

/// How long work waits for the first result. The examination of a disk that hangs never ends.
const FIRST_RESULT_LIMIT: Duration = Duration::from_secs(15);

/// The result of comparing the mark on the file system with the one that this node expects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Recognition {
    /// The daemon has not decided yet.
    Pending,
    Recognised,
    /// The reason and the next step.
    Unrecognised(String),
}

/// The state that `agent::storage_identity` keeps for the rest of the daemon.
pub struct OwnStorage {
    /// The id in the mark, once this node has one.
    pub(super) expected: Mutex<Option<Uuid>>,
    pub(super) latest: watch::Sender<Recognition>,
    /// Set by the first wait, so that a hung disk delays work only once.
    first_result_deadline: OnceLock<Instant>,
    /// Requests a comparison of the files with the records before its period has ended.
    pub compare_files: Notify,
    /// Why that comparison keeps failing, with the next step.
    pub unreadable_files: Mutex<Option<String>>,
    /// The time and the result of the latest test for reflinks.
    pub can_reflink: Mutex<Option<(std::time::Instant, bool)>>,
}

impl Default for OwnStorage {
    fn default() -> Self {
        Self {
            expected: Mutex::default(),
            latest: watch::Sender::new(Recognition::Pending),
            first_result_deadline: OnceLock::new(),
            compare_files: Notify::new(),
            unreadable_files: Mutex::default(),
            can_reflink: Mutex::default(),
        }
    }
}

impl OwnStorage {
    pub fn publish(&self, expected: Option<Uuid>, recognition: Recognition) {
        *self.expected.lock() = expected;
        self.latest.send_if_modified(|latest| std::mem::replace(latest, recognition.clone()) != recognition);
    }

    /// Waits for the first result since the daemon started, for a limited time.
    pub async fn until_examined(&self) {
        let mut latest = self.watch();
        let examined = async { latest.wait_for(|it| *it != Recognition::Pending).await.is_ok() };
        let deadline = *self.first_result_deadline.get_or_init(|| Instant::now() + FIRST_RESULT_LIMIT);
        // After a timeout, `storage_problem` reports that the result is missing.
        let _ = tokio::time::timeout_at(deadline, examined).await;
    }

    /// The latest result. Reading it does not touch the disk.
    pub fn watch(&self) -> watch::Receiver<Recognition> {
        self.latest.subscribe()
    }
}
