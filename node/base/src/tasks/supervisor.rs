//! Keeps at most one task per key, and delays the next one after a setback or a panic.
//!
//! ```text
//! absent ─start─► running ─setback─► pausing ─► due ─start─► running ─success─► absent
//! ```
//!
//! The owner starts every attempt, so each one follows from the current state. An idle supervisor causes no wake-ups.

use std::time::Duration;

use futures::future::BoxFuture;
use tokio::task::{Id, JoinSet};

use super::backoff::Backoff;
use super::health::Health;
use super::retry::{Attempt, Retry};

/// Dropping this aborts its tasks and clears their problems.
pub struct Supervisor<K> {
    /// Sorted by key. A map would add much more code for each type of key.
    slots: Vec<(K, Slot)>,
    pool: Pool,
}

impl<K: Ord + Clone> Supervisor<K> {
    pub fn new(health: &Health, backoff: Backoff) -> Self {
        Self { slots: Vec::new(), pool: Pool { tasks: JoinSet::new(), health: health.clone(), backoff } }
    }

    /// Whether the task is neither running nor pausing.
    pub fn is_due(&self, key: &K) -> bool {
        self.position(key).ok().is_none_or(|at| matches!(self.slots[at].1, Slot::Due(_)))
    }

    /// Starts `work` if its key is due. `name` is a noun phrase, such as "the restore of VM web".
    pub fn start(&mut self, key: K, name: String, work: BoxFuture<'static, Attempt>) {
        let (at, before) = match self.position(&key) {
            Ok(at) if self.is_due(&key) => (at, Some(self.slots.remove(at).1)),
            Ok(_) => return,
            Err(at) => (at, None),
        };
        self.slots.insert(at, (key, self.pool.start(before, name, work)));
    }

    /// Aborts the tasks that are not wanted, and clears their problems.
    pub fn cancel_unless(&mut self, is_wanted: impl Fn(&K) -> bool) {
        self.slots.retain(|(key, _)| is_wanted(key));
    }

    /// As [`Self::cancel_unless`], but a running attempt continues.
    pub fn forget_unless(&mut self, is_wanted: impl Fn(&K) -> bool) {
        self.slots.retain(|(key, slot)| matches!(slot, Slot::Running(_)) || is_wanted(key));
    }

    pub fn running(&self) -> impl Iterator<Item = &K> {
        self.slots.iter().filter(|(_, slot)| matches!(slot, Slot::Running(_))).map(|(key, _)| key)
    }

    /// Waits until an attempt or a pause has ended, and returns its key. Only this call makes a key due again. Cancel safe.
    pub async fn changed(&mut self) -> K {
        loop {
            let (id, end) = self.pool.next_end().await;
            let Some(at) = self.slots.iter().position(|(_, slot)| slot.has_task(id)) else { continue };
            let Some(slot) = self.pool.slot_after(end) else { return self.slots.remove(at).0 };
            self.slots[at].1 = slot;
            return self.slots[at].0.clone();
        }
    }

    /// Replaces the sleep of an owner that looks at the state periodically.
    pub async fn run_for(&mut self, period: Duration) {
        let deadline = tokio::time::Instant::now() + period;
        while tokio::time::timeout_at(deadline, self.changed()).await.is_ok() {}
    }

    fn position(&self, key: &K) -> Result<usize, usize> {
        self.slots.binary_search_by(|(other, _)| other.cmp(key))
    }
}

enum Slot {
    Running(Task),
    Pausing(Task),
    Due(Box<Retry>),
}

impl Slot {
    fn has_task(&self, id: Id) -> bool {
        matches!(self, Self::Running(task) | Self::Pausing(task) if task.0.id() == id)
    }
}

struct Task(tokio::task::AbortHandle);

impl Drop for Task {
    fn drop(&mut self) {
        self.0.abort();
    }
}

enum End {
    Success,
    Setback(Box<Retry>, Duration),
    Pause(Box<Retry>),
}

/// The part that is not generic, so that all supervisors share one copy of tokio's task code.
struct Pool {
    tasks: JoinSet<End>,
    health: Health,
    backoff: Backoff,
}

impl Pool {
    fn start(&mut self, before: Option<Slot>, name: String, work: BoxFuture<'static, Attempt>) -> Slot {
        let mut retry = match before {
            Some(Slot::Due(mut retry)) => {
                retry.name = name;
                retry
            }
            _ => Box::new(Retry::new(&self.health, name, self.backoff.clone())),
        };
        Slot::Running(self.spawn(Box::pin(async move {
            let attempt = retry.run(work).await;
            let has_succeeded = attempt.is_ok();
            let pause = retry.record(attempt);
            if has_succeeded { End::Success } else { End::Setback(retry, pause) }
        })))
    }

    fn slot_after(&mut self, end: End) -> Option<Slot> {
        match end {
            End::Success => None,
            End::Setback(retry, pause) => Some(Slot::Pausing(self.spawn(Box::pin(async move {
                tokio::time::sleep(pause).await;
                End::Pause(retry)
            })))),
            End::Pause(retry) => Some(Slot::Due(retry)),
        }
    }

    fn spawn(&mut self, task: BoxFuture<'static, End>) -> Task {
        Task(self.tasks.spawn(task))
    }

    async fn next_end(&mut self) -> (Id, End) {
        // Panics are caught, so an error belongs to an aborted task, which has no slot.
        while let Some(ended) = self.tasks.join_next_with_id().await {
            if let Ok(ended) = ended {
                return ended;
            }
        }
        std::future::pending().await
    }
}
