//! Security groups, measured by the benchmark of `holm-net` in network namespaces.

use std::path::Path;
use std::process::Command;

use anyhow::Context;

use super::report::Report;
use crate::process;

/// Measures a rule change and the throughput with rules.
///
/// # Errors
/// When the benchmark fails.
pub fn measure(example: &Path, quick: bool, report: &mut Report) -> anyhow::Result<()> {
    let lines = process::capture(Command::new(example).args(quick.then_some("--quick")))?;
    if lines.trim().is_empty() {
        report.note(
            "security groups are not measured: they need root, `ip`, `nft`, `ping` and `udhcpc`".to_owned(),
        );
    }
    for line in lines.lines() {
        report.add([serde_json::from_str(line).with_context(|| format!("not a measurement: {line}"))?]);
    }
    Ok(())
}
