//! Placement decisions, measured by the scheduler's own benchmark.

use anyhow::Context;

use super::report::Measurement;
use crate::process;
use crate::workspace;

/// Runs the scheduler's benchmark.
///
/// # Errors
/// When the benchmark does not compile, fails, or prints no results.
pub fn measure(quick: bool) -> anyhow::Result<Vec<Measurement>> {
    let mut arguments =
        vec!["run", "--quiet", "--profile=dist", "--package", "holm-sched", "--example", "placement_bench"];
    if quick {
        arguments.extend(["--", "--quick"]);
    }
    let lines = process::capture(&mut workspace::cargo(&arguments))?;
    lines
        .lines()
        .map(|line| serde_json::from_str(line).with_context(|| format!("not a measurement: {line}")))
        .collect()
}
