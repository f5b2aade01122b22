//! Ctrl-C and similar signals set a flag that every wait checks; so cleaning up is the ordinary way out of `main`, not
//! work for a signal handler.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};

static RAISED: OnceLock<Arc<AtomicBool>> = OnceLock::new();

/// Time between two checks of a wait.
const TICK: Duration = Duration::from_millis(10);

/// Handles SIGINT, SIGTERM and SIGHUP.
///
/// # Errors
/// When the kernel refuses.
pub fn watch() -> anyhow::Result<()> {
    let raised = RAISED.get_or_init(Arc::default);
    for signal in [SIGINT, SIGTERM, SIGHUP] {
        signal_hook::flag::register(signal, raised.clone()).context("cannot install signal handlers")?;
    }
    Ok(())
}

/// Fails after a signal, so that the caller stops.
///
/// # Errors
/// When a signal has arrived.
pub fn check() -> anyhow::Result<()> {
    if RAISED.get().is_some_and(|raised| raised.load(Ordering::Relaxed)) {
        bail!("interrupted");
    }
    Ok(())
}

/// Waits for a signal that is the regular way to continue. Later waits end only at the next signal.
pub fn wait() {
    while !RAISED.get().is_some_and(|raised| raised.swap(false, Ordering::Relaxed)) {
        thread::sleep(TICK);
    }
}

/// Repeats `done` until it returns a value.
///
/// # Errors
/// When `done` fails, on a signal, or after `limit`; `what` names the goal in the message.
pub fn wait_for<T>(
    what: &str,
    limit: Duration,
    mut done: impl FnMut() -> anyhow::Result<Option<T>>,
) -> anyhow::Result<T> {
    let start = Instant::now();
    loop {
        check()?;
        if let Some(answer) = done()? {
            return Ok(answer);
        }
        if start.elapsed() > limit {
            bail!("timed out after {} s while waiting for {what}", limit.as_secs());
        }
        thread::sleep(TICK);
    }
}
