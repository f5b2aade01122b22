//! Placement decisions, measured by the scheduler's own benchmark.

use std::path::Path;
use std::process::Command;

use anyhow::Context;

use super::report::Measurement;
use crate::process;

/// Runs the scheduler's benchmark.
///
/// # Errors
/// When the benchmark fails or prints no results.
pub fn measure(example: &Path, quick: bool) -> anyhow::Result<Vec<Measurement>> {
    let lines = process::capture(Command::new(example).args(quick.then_some("--quick")))?;
    lines
        .lines()
        .map(|line| serde_json::from_str(line).with_context(|| format!("not a measurement: {line}")))
        .collect()
}
