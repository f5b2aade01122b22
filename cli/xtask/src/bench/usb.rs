//! The speed of a guest's USB disk. `lab/benchmarks/usb.sh` times the transfers, and this file turns the times into ratios.

use std::fs;

use anyhow::Context;

use super::report::{Measurement, Sample};
use crate::lab;
use crate::workspace::Programs;

/// Runs the benchmark in the lab.
///
/// # Errors
/// When the lab cannot run on this machine, or its script fails.
pub fn measure(programs: &Programs, is_quick: bool) -> anyhow::Result<Vec<Measurement>> {
    let out = tempfile::tempdir().context("cannot create a directory for the results")?;
    let rounds = if is_quick { 3 } else { 9 };
    lab::benchmark("usb", &[format!("ROUNDS={rounds}")], programs, out.path())?;
    let lines = fs::read_to_string(out.path().join("timings")).context("the lab has left no timings")?;
    let seconds = lines.split_whitespace().map(str::parse).collect::<Result<Vec<f64>, _>>()?;
    let measure = |(index, direction): (usize, &str)| {
        let ratios = seconds.as_chunks::<4>().0.iter().map(|round| round[index] / round[index + 2]).collect();
        let sample = Sample::new(ratios).context("no round was measured")?;
        let note =
            format!("emulated; from {:.2} to {:.2} in {rounds} rounds", sample.at(0.0), sample.at(1.0));
        Ok(Measurement::number(
            &format!("{direction} a USB disk, guest / host"),
            "times",
            sample.at(0.5),
            &note,
        ))
    };
    ["writing", "reading"].into_iter().enumerate().map(measure).collect()
}
