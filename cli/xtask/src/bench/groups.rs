//! Security groups, measured by the benchmark of `holm-net` in network namespaces.

use std::path::Path;
use std::process::Command;

use anyhow::Context;

use super::report::Report;
use crate::process;
use crate::workspace;

const EXAMPLE: &str = "groups_bench";

/// Measures a rule change and the throughput with rules. Uses the example in `programs` if that folder has it.
///
/// # Errors
/// When the benchmark does not compile, or fails.
pub fn measure(programs: Option<&Path>, quick: bool, report: &mut Report) -> anyhow::Result<()> {
    let built = programs.map(|folder| folder.join("examples").join(EXAMPLE)).filter(|it| it.is_file());
    let run = ["run", "--quiet", "--release", "--package", "holm-net", "--example", EXAMPLE, "--"];
    let mut example = built.map_or_else(|| workspace::cargo(&run), Command::new);
    let lines = process::capture(example.args(quick.then_some("--quick")))?;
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
