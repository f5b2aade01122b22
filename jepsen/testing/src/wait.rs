//! Waits for a condition. Each check costs processor time in the test and in its daemons, so the pauses grow.

use std::time::{Duration, Instant};

/// A time limit that only a failing test reaches, even on a busy machine.
pub const PATIENCE: Duration = Duration::from_secs(180);

const SHORTEST_PAUSE: Duration = Duration::from_millis(4);
const LONGEST_CLOSE_PAUSE: Duration = Duration::from_millis(10);
const LONGEST_PAUSE: Duration = Duration::from_millis(200);

/// One wait for a condition. Pause after each check that fails, as in `assert!(wait.pause(), "found {state}")`.
#[derive(Debug)]
pub struct Wait {
    deadline: Instant,
    longest_pause: Duration,
    last_pause: Duration,
    check_began: Instant,
}

impl Wait {
    pub fn up_to(limit: Duration) -> Self {
        let now = Instant::now();
        Self {
            deadline: now + limit,
            longest_pause: LONGEST_PAUSE,
            last_pause: Duration::ZERO,
            check_began: now,
        }
    }

    /// Keeps the pauses short, for a test that measures when the condition began to hold, or must act at that moment.
    #[must_use]
    pub fn closely(self) -> Self {
        Self { longest_pause: LONGEST_CLOSE_PAUSE, ..self }
    }

    /// Blocks the thread until the next check is due. Returns false at once if the time limit has passed.
    #[must_use]
    pub fn pause(&mut self) -> bool {
        self.next_pause(Instant::now()).map(std::thread::sleep).is_some()
    }

    /// As [`pause`](Self::pause), without blocking the thread.
    #[must_use]
    pub async fn pause_async(&mut self) -> bool {
        let Some(pause) = self.next_pause(Instant::now()) else { return false };
        tokio::time::sleep(pause).await;
        true
    }

    /// Pauses double. An expensive check, such as a command, skips the pauses that are shorter than itself.
    fn next_pause(&mut self, now: Instant) -> Option<Duration> {
        let left = self.deadline.checked_duration_since(now)?;
        let check = now.saturating_duration_since(self.check_began);
        self.last_pause =
            (self.last_pause * 2).max(check).clamp(SHORTEST_PAUSE, self.longest_pause).min(left);
        self.check_began = now + self.last_pause;
        Some(self.last_pause)
    }
}

/// Repeats `look` until it returns a value.
///
/// # Panics
/// After [`PATIENCE`].
#[track_caller]
pub fn until_some<T>(what: &str, mut look: impl FnMut() -> Option<T>) -> T {
    let mut wait = Wait::up_to(PATIENCE);
    loop {
        if let Some(found) = look() {
            return found;
        }
        assert!(wait.pause(), "timed out after {} s: {what}", PATIENCE.as_secs());
    }
}

/// Waits until the condition holds.
///
/// # Panics
/// After `limit`.
#[track_caller]
pub fn until(what: &str, limit: Duration, mut holds: impl FnMut() -> bool) {
    let mut wait = Wait::up_to(limit);
    while !holds() {
        assert!(wait.pause(), "timed out after {} s: {what}", limit.as_secs());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pauses_ms(limit_ms: u64, check_ms: u64) -> Vec<u128> {
        let mut wait = Wait::up_to(Duration::from_millis(limit_ms));
        let next = || wait.next_pause(wait.check_began + Duration::from_millis(check_ms));
        std::iter::from_fn(next).map(|pause| pause.as_millis()).collect()
    }

    #[test]
    fn pauses_grow_and_end_at_the_limit() {
        assert_eq!(pauses_ms(600, 1), [4, 8, 16, 32, 64, 128, 200, 140]);
    }

    #[test]
    fn expensive_check_skips_the_short_pauses() {
        assert_eq!(pauses_ms(570, 60), [60, 120, 200]);
    }

    #[test]
    #[should_panic(expected = "timed out after 0 s: the VM runs")]
    fn timeout_names_the_condition() {
        until("the VM runs", Duration::ZERO, || false);
    }
}
