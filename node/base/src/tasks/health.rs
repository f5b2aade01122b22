//! The tasks of this node that keep failing.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use holm_model::Message;
use tokio::sync::watch;

/// Longer than an election, and than the time until a silent node or cell counts as down.
const PATIENCE: Duration = Duration::from_secs(60);
/// With these limits, the next step fits into the message of a condition.
const SHOWN_MAX: usize = 2;
const TEXT_BYTES_MAX: usize = 400;

/// The list of failing tasks. Clones share it.
#[derive(Clone)]
pub struct Health {
    /// The id and the text of each entry, the oldest first.
    failing: watch::Sender<Vec<(u64, String)>>,
    /// How long a task must fail before it is listed.
    pub(super) patience: Duration,
}

impl Health {
    pub fn new(patience: Duration) -> Self {
        Self { failing: watch::Sender::default(), patience }
    }

    /// Tests shorten the patience with `HOLMD_TASK_PATIENCE`.
    pub fn from_environment() -> Self {
        let text = std::env::var("HOLMD_TASK_PATIENCE").unwrap_or_default();
        Self::new(humantime::parse_duration(&text).unwrap_or(PATIENCE))
    }

    /// Changes when the first task is listed, and when the last one has left the list.
    pub fn watch(&self) -> watch::Receiver<Vec<(u64, String)>> {
        self.failing.subscribe()
    }

    /// The failing tasks, their causes and the next step.
    pub fn problem(&self) -> Option<String> {
        let failing = self.failing.borrow();
        let mut parts: Vec<String> = failing.iter().take(SHOWN_MAX).map(|(_, text)| text.clone()).collect();
        if failing.len() > SHOWN_MAX {
            parts.push(format!("{} tasks are failing in total", failing.len()));
        }
        (!parts.is_empty()).then(|| {
            format!(
                "{}. Holm keeps trying. Correct the cause, or run `holm support-bundle` and report the problem",
                parts.join("; ")
            )
        })
    }

    pub(super) fn entry(&self) -> Entry {
        static IDS: AtomicU64 = AtomicU64::new(0);
        Entry { health: self.clone(), id: IDS.fetch_add(1, Ordering::Relaxed) }
    }
}

/// The place of one task in the list, until this is dropped.
pub(super) struct Entry {
    health: Health,
    id: u64,
}

impl Entry {
    pub fn set(&self, task: &str, cause: &str) {
        let mut text = format!("{task} keeps failing: {cause}");
        text.truncate(text.floor_char_boundary(TEXT_BYTES_MAX));
        self.health.failing.send_if_modified(|failing| {
            let was_empty = failing.is_empty();
            match failing.iter_mut().find(|(id, _)| *id == self.id) {
                // Each new text is a write to the cluster.
                Some((_, old))
                    if Message::from(old.as_str()).equals_except_numbers(&text.as_str().into()) => {}
                Some((_, old)) => *old = text,
                None => failing.push((self.id, text)),
            }
            was_empty
        });
    }
}

impl Drop for Entry {
    fn drop(&mut self) {
        self.health.failing.send_if_modified(|failing| {
            failing.retain(|(id, _)| *id != self.id);
            failing.is_empty()
        });
    }
}
