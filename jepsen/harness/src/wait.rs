//! Waits for a condition, with a time limit and an error that names the condition.

use std::time::{Duration, Instant};

use anyhow::{Result, anyhow};

/// Time between two checks of a condition.
const TICK: Duration = Duration::from_millis(10);
const SLOW_TICK: Duration = Duration::from_millis(250);

/// Repeats `done` until it returns a value. A failure does not end the wait: a read fails during an election.
///
/// # Errors
/// When `done` returns no value within `limit`; with the last failure as the source.
pub async fn wait_for<T, F: Future<Output = Result<Option<T>>>>(
    what: &str,
    limit: Duration,
    done: impl FnMut() -> F,
) -> Result<T> {
    check_every(TICK, what, limit, done).await
}

/// As [`wait_for`], for a check that is too expensive to repeat all the time.
///
/// # Errors
/// As [`wait_for`].
pub async fn wait_patiently<T, F: Future<Output = Result<Option<T>>>>(
    what: &str,
    limit: Duration,
    done: impl FnMut() -> F,
) -> Result<T> {
    check_every(SLOW_TICK, what, limit, done).await
}

async fn check_every<T, F: Future<Output = Result<Option<T>>>>(
    tick: Duration,
    what: &str,
    limit: Duration,
    mut done: impl FnMut() -> F,
) -> Result<T> {
    let start = Instant::now();
    loop {
        let answer = done().await;
        if let Ok(Some(answer)) = answer {
            return Ok(answer);
        }
        if start.elapsed() > limit {
            let in_vain = format!("waited {} s in vain for {what}", limit.as_secs_f32());
            return Err(match answer {
                Ok(_) => anyhow!(in_vain),
                Err(failure) => failure.context(in_vain),
            });
        }
        tokio::time::sleep(tick).await;
    }
}
