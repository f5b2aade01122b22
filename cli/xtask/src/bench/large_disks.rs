//! The peak memory of backups, restores, checks and prunes of large disks, measured by `holm-restic`'s own benchmark with synthetic chunks.

use std::path::Path;
use std::process::Command;

use anyhow::Context;

use super::report::{Measurement, Report};
use crate::process;

/// A disk's size in GiB, its chunk size in KiB, and the number of VMs. The smaller disk has more chunks.
const CASES: [[&str; 3]; 2] = [["1024", "1024", "1"], ["128", "64", "4"]];

/// Runs the benchmark.
///
/// # Errors
/// When the benchmark fails.
pub fn measure(example: &Path, quick: bool, report: &mut Report) -> anyhow::Result<()> {
    for case in CASES.iter().take(if quick { 1 } else { CASES.len() }) {
        for line in process::capture(Command::new(example).args(case))?.lines() {
            let measurement: Measurement =
                serde_json::from_str(line).with_context(|| format!("not a measurement: {line}"))?;
            report.add([measurement]);
        }
    }
    Ok(())
}
