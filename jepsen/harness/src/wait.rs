//! Waits for a condition, with a time limit and an error that names the condition.

use std::time::Duration;

use anyhow::{Result, anyhow};
use holm_testing::Wait;

/// Repeats `done` until it returns a value. A failure does not end the wait: a read fails during an election.
///
/// # Errors
/// When `done` returns no value within `limit`; with the last failure as the source.
pub async fn wait_for<T, F: Future<Output = Result<Option<T>>>>(
    what: &str,
    limit: Duration,
    done: impl FnMut() -> F,
) -> Result<T> {
    repeat(Wait::up_to(limit), what, limit, done).await
}

/// As [`wait_for`], for a caller that needs the moment at which the condition began to hold.
///
/// # Errors
/// As [`wait_for`].
pub async fn wait_closely<T, F: Future<Output = Result<Option<T>>>>(
    what: &str,
    limit: Duration,
    done: impl FnMut() -> F,
) -> Result<T> {
    repeat(Wait::up_to(limit).closely(), what, limit, done).await
}

async fn repeat<T, F: Future<Output = Result<Option<T>>>>(
    mut wait: Wait,
    what: &str,
    limit: Duration,
    mut done: impl FnMut() -> F,
) -> Result<T> {
    loop {
        let failure = match done().await {
            Ok(Some(answer)) => return Ok(answer),
            other => other.err(),
        };
        if !wait.pause_async().await {
            let in_vain = format!("waited {} s in vain for {what}", limit.as_secs_f32());
            return Err(match failure {
                None => anyhow!(in_vain),
                Some(failure) => failure.context(in_vain),
            });
        }
    }
}
