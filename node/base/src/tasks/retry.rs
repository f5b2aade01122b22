//! The retry policy. The result of each attempt decides the pause, the line in the log, and whether the task is a problem.

use std::any::Any;
use std::panic::AssertUnwindSafe;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::time::{Instant, sleep, timeout};

use super::backoff::Backoff;
use super::health::{Entry, Health};

/// Fewer failures in a row are not a problem, however long they take.
const FAILURES_MIN: u32 = 3;
/// An attempt that runs for this long always counts as a recovery.
const PROBATION_MAX: Duration = Duration::from_secs(3_600);

pub type Attempt = Result<(), Setback>;

/// Why work must be repeated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Setback {
    /// The work is going well, and continues after this pause.
    Unfinished(Duration),
    /// The work waits, for example for a leader. The pause stays short, so that it continues promptly.
    Waiting(String),
    /// A failure whose cause has its own problem, such as a node that is down. The pause grows.
    Explained(String),
    /// A failure that becomes a problem if it continues. The pause grows.
    Failed(String),
}

/// Failures without a success in between.
struct Streak {
    failures: u32,
    first_at: Instant,
    last_at: Instant,
    entry: Option<Entry>,
}

/// The attempts of one task. Dropping this clears the task's problem.
pub struct Retry {
    health: Health,
    pub(super) name: String,
    backoff: Backoff,
    streak: Option<Streak>,
    last_cause: Option<String>,
    last_run_time: Duration,
}

impl Retry {
    /// `name` is a noun phrase, such as "the restore of VM web".
    pub fn new(health: &Health, name: String, backoff: Backoff) -> Self {
        Self {
            health: health.clone(),
            name,
            backoff,
            streak: None,
            last_cause: None,
            last_run_time: Duration::ZERO,
        }
    }

    /// Returns the pause before the next attempt.
    pub fn record(&mut self, attempt: Attempt) -> Duration {
        match attempt {
            Ok(()) => {
                self.recover();
                Duration::ZERO
            }
            Err(Setback::Unfinished(pause)) => {
                self.recover();
                pause
            }
            Err(Setback::Waiting(cause)) => {
                self.forget_old_failures();
                if self.last_cause.as_ref() != Some(&cause) {
                    tracing::info!(task = self.name, cause, "a background task is waiting");
                }
                self.last_cause = Some(cause);
                self.backoff.pause_after(1)
            }
            Err(Setback::Explained(cause)) => {
                self.forget_old_failures();
                self.back_off(cause)
            }
            Err(Setback::Failed(cause)) => {
                self.count_failure(&cause);
                self.back_off(cause)
            }
        }
    }

    pub async fn pause_after(&mut self, attempt: Attempt) {
        let pause = self.record(attempt);
        if !pause.is_zero() {
            sleep(pause).await;
        }
    }

    /// The growing pause after an attempt that had neither an error nor an effect.
    pub fn next_pause(&mut self) -> Duration {
        self.forget_old_failures();
        self.backoff.next_pause()
    }

    /// Clears a problem whose cause has not recurred for a while. A short wait, as for an election, does not clear it.
    pub fn forget_old_failures(&mut self) {
        let patience = self.health.patience;
        self.streak.take_if(|streak| streak.last_at.elapsed() >= patience);
    }

    /// Runs one attempt, in which a panic is a failure. Some tasks never end, so a task has also recovered when it runs for much
    /// longer than its previous attempt.
    pub(super) async fn run(&mut self, work: BoxFuture<'static, Attempt>) -> Attempt {
        let (began, mut work) = (Instant::now(), AssertUnwindSafe(work).catch_unwind());
        let probation = (self.health.patience + self.last_run_time * 2).min(PROBATION_MAX);
        let ended = match timeout(probation, &mut work).await {
            Ok(ended) => ended,
            Err(_) => {
                self.recover();
                work.await
            }
        };
        self.last_run_time = began.elapsed();
        ended.unwrap_or_else(|panic| Err(Setback::Failed(describe(&*panic))))
    }

    fn recover(&mut self) {
        if self.streak.take().is_some_and(|streak| streak.entry.is_some()) {
            tracing::info!(task = self.name, "a background task has recovered");
        }
        self.last_cause = None;
        self.backoff.reset();
    }

    fn count_failure(&mut self, cause: &str) {
        let now = Instant::now();
        let streak =
            self.streak.get_or_insert(Streak { failures: 0, first_at: now, last_at: now, entry: None });
        (streak.failures, streak.last_at) = (streak.failures.saturating_add(1), now);
        if streak.failures >= FAILURES_MIN && now - streak.first_at >= self.health.patience {
            streak.entry.get_or_insert_with(|| self.health.entry()).set(&self.name, cause);
        }
    }

    /// A single failure is common, for example when another node has not applied a record yet.
    fn back_off(&mut self, cause: String) -> Duration {
        if self.last_cause.is_none() {
            tracing::info!(task = self.name, cause, "a background task failed and will be repeated");
        } else {
            tracing::warn!(task = self.name, cause, "a background task failed again and will be repeated");
        }
        self.last_cause = Some(cause);
        self.backoff.next_pause()
    }
}

fn describe(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().map(String::as_str).or(panic.downcast_ref::<&str>().copied());
    format!("internal error in holmd ({})", text.unwrap_or("no message"))
}
