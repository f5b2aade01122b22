//! Searches with new seeds, round after round, until the time is over. `cargo test` uses the same seeds each time, so
//! that it fails because of a change and not by chance.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use anyhow::Context;

use crate::interrupt;

#[derive(Clone, Copy, Debug, clap::Args)]
pub struct Arguments {
    /// Stop starting new rounds after this many minutes.
    #[arg(long, default_value_t = 10, value_name = "MINUTES")]
    minutes: u64,
    /// Seed of the first round. It increases by one per round [default: the current time].
    #[arg(long, value_name = "NUMBER")]
    seed: Option<u64>,
}

/// Runs `round` with one seed after another, at least once.
///
/// # Errors
/// At the first round that fails, and on Ctrl-C.
pub fn run(arguments: &Arguments, round: impl Fn(u64) -> anyhow::Result<()>) -> anyhow::Result<()> {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).context("the clock is before 1970")?;
    let first = arguments.seed.unwrap_or(now.as_secs());
    let begun = Instant::now();
    let mut seed = first;
    while seed == first || begun.elapsed() < Duration::from_secs(60 * arguments.minutes) {
        interrupt::check()?;
        round(seed)?;
        seed += 1;
    }
    println!("{} rounds passed", seed - first);
    Ok(())
}
