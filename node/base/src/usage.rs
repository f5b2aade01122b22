//! The resource use of this host and its VMs: the latest sample in memory, and a bounded history on disk. None of it
//! passes through Raft, and no failure here stops the daemon. See `usage/README.md`.

mod block;
pub mod history;
pub mod rates;
pub mod series;
mod store;

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{SyncSender, sync_channel};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::oneshot;

use self::history::{History, Recorded};
use self::rates::Sample;
use self::series::Subject;

/// The directory of the history, in the data directory.
pub const DIR: &str = "usage";
/// The benchmark finds both threads by the first word of their names.
pub const SAMPLER_THREAD: &str = "usage sampler";
const HISTORY_THREAD: &str = "usage history";
/// Calls that can wait for the history's thread. Further calls are dropped.
const QUEUE: usize = 32;
/// Longest wait for the history's thread, whose disk may hang.
const TIMEOUT: Duration = Duration::from_secs(2);

static IS_HISTORY_BUSY: AtomicBool = AtomicBool::new(false);

type Call = Box<dyn FnOnce(&mut History) + Send>;

/// The usage data of this node.
#[derive(Default)]
pub struct Usage {
    latest: Mutex<Option<Arc<Sample>>>,
    history: OnceLock<SyncSender<Call>>,
}

impl Usage {
    /// Starts the thread that owns the history.
    pub fn start_history(&self, data_dir: &Path) {
        let (calls, queue) = sync_channel::<Call>(QUEUE);
        let data_dir = data_dir.to_owned();
        let serve = move || {
            let dir = data_dir.join(DIR);
            let mut history = History::new(dir, Box::new(move || holm_vmm::disk_floor::has_space(&data_dir)));
            for call in queue {
                IS_HISTORY_BUSY.store(true, Ordering::SeqCst);
                call(&mut history);
                IS_HISTORY_BUSY.store(false, Ordering::SeqCst);
            }
        };
        match std::thread::Builder::new().name(HISTORY_THREAD.to_owned()).spawn(serve) {
            Ok(_) => drop(self.history.set(calls)),
            Err(error) => {
                tracing::warn!(%error, "cannot start the usage history. Restart holmd to try again")
            }
        }
    }

    /// The latest sample, if one was taken.
    pub fn latest(&self) -> Option<Arc<Sample>> {
        self.latest.lock().clone()
    }

    /// Makes `sample` the latest one, and adds it to the history.
    pub fn publish(&self, sample: Arc<Sample>) {
        *self.latest.lock() = Some(sample.clone());
        self.call(Box::new(move |history| history.record(sample.at.0 / 1000, &sample.by_subject())));
    }

    /// Reads the history of `subject`. Returns none if the history does not respond in time.
    pub async fn read(&self, subject: Subject, with_hours: bool) -> Option<Recorded> {
        let (sender, receiver) = oneshot::channel();
        self.call(Box::new(move |history| {
            if !sender.is_closed() {
                drop(sender.send(history.read(crate::host::clock::now().0 / 1000, subject, with_hours)));
            }
        }));
        tokio::time::timeout(TIMEOUT, receiver).await.ok()?.ok()
    }

    /// Saves the latest minutes before the daemon stops.
    pub async fn save(&self) {
        let (sender, receiver) = oneshot::channel();
        self.call(Box::new(move |history| {
            history.save(crate::host::clock::now().0 / 1000);
            let _ = sender.send(());
        }));
        if !matches!(tokio::time::timeout(TIMEOUT, receiver).await, Ok(Ok(()))) {
            tracing::warn!("the latest minutes of the usage history were not saved in time");
        }
    }

    fn call(&self, call: Call) {
        if let Some(history) = self.history.get() {
            drop(history.try_send(call));
        }
    }
}

/// Whether the thread of this name only handles usage, so that the daemon can continue after its panic. The threads
/// of sled also serve a log in the format of the first release, so they count only while the history is in use.
pub fn is_own_thread(thread: &str) -> bool {
    matches!(thread, SAMPLER_THREAD | HISTORY_THREAD)
        || thread.starts_with("sled-io-") && IS_HISTORY_BUSY.load(Ordering::SeqCst)
}
