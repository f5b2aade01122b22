//! The speed of a replicated disk. `lab/benchmarks/copies.sh` times the writes on the lab's emulated hosts, and this file
//! turns the times into ratios. Only disks that took turns in the same round are compared.

use std::fs;

use anyhow::Context;
use serde::Deserialize;

use super::report::{Measurement, Sample};
use crate::lab;
use crate::workspace::Programs;

/// The time that one disk needed for one load.
#[derive(Debug, Deserialize)]
struct Timing {
    /// The transport of Holm's disk during this round.
    transport: String,
    round: u32,
    load: String,
    disk: String,
    seconds: f64,
}

/// The speed of `disk` as a multiple of the speed of `baseline`.
struct Comparison {
    name: &'static str,
    transport: &'static str,
    disk: &'static str,
    baseline: &'static str,
    has_target: bool,
}

const LOADS: [(&str, &str); 2] = [("throughput", "throughput"), ("flushes", "flushed writes")];

const COMPARISONS: [Comparison; 6] = [
    Comparison {
        name: "Holm / by hand, plain text",
        transport: "trusted_link",
        disk: "holm",
        baseline: "plain",
        has_target: true,
    },
    Comparison {
        name: "Holm / by hand, WireGuard",
        transport: "wireguard",
        disk: "holm",
        baseline: "wireguard",
        has_target: true,
    },
    Comparison {
        name: "Holm in plain text / local file",
        transport: "trusted_link",
        disk: "holm",
        baseline: "file",
        has_target: false,
    },
    Comparison {
        name: "Holm with WireGuard / local file",
        transport: "wireguard",
        disk: "holm",
        baseline: "file",
        has_target: false,
    },
    Comparison {
        name: "Holm with WireGuard / by hand in plain text",
        transport: "wireguard",
        disk: "holm",
        baseline: "plain",
        has_target: false,
    },
    Comparison {
        name: "WireGuard / plain text, both by hand",
        transport: "wireguard",
        disk: "wireguard",
        baseline: "plain",
        has_target: false,
    },
];

/// Runs the benchmark in the lab.
///
/// # Errors
/// When the lab cannot run on this machine, or its script fails.
pub fn measure(programs: &Programs, is_quick: bool) -> anyhow::Result<Vec<Measurement>> {
    let out = tempfile::tempdir().context("cannot create a directory for the results")?;
    let rounds = if is_quick { 3 } else { 9 };
    lab::benchmark("copies", &[rounds.to_string()], programs, out.path())?;
    let lines = fs::read_to_string(out.path().join("timings")).context("the lab has left no timings")?;
    let timings = lines.lines().map(serde_json::from_str).collect::<Result<Vec<Timing>, _>>()?;
    let mut measurements = Vec::new();
    for (load, label) in LOADS {
        for comparison in &COMPARISONS {
            let name = format!("{label}, {}", comparison.name);
            let ratios = ratios(&timings, load, comparison);
            let rounds = ratios.len();
            let sample = Sample::new(ratios).with_context(|| format!("no round has measured {name}"))?;
            let target = if comparison.has_target { "target ≥ 0.9; " } else { "" };
            let (least, most) = (sample.at(0.0), sample.at(1.0));
            let note = format!("{target}emulated; from {least:.2} to {most:.2} in {rounds} rounds");
            measurements.push(Measurement::number(&name, "times", sample.at(0.5), &note));
        }
    }
    Ok(measurements)
}

/// One ratio for each round.
fn ratios(timings: &[Timing], load: &str, comparison: &Comparison) -> Vec<f64> {
    let of = |disk: &'static str| {
        timings.iter().filter(move |timing| {
            timing.transport == comparison.transport && timing.load == load && timing.disk == disk
        })
    };
    of(comparison.disk)
        .filter_map(|own| {
            let baseline = of(comparison.baseline).find(|baseline| baseline.round == own.round)?;
            Some(baseline.seconds / own.seconds)
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn disks_are_compared_within_one_round() {
        let timings = [
            ("wireguard", 1, "flushes", "plain", 9.0),
            ("trusted_link", 1, "throughput", "plain", 9.0),
            ("trusted_link", 1, "flushes", "holm", 2.0),
            ("trusted_link", 1, "flushes", "plain", 1.0),
            ("trusted_link", 2, "flushes", "plain", 6.0),
            ("trusted_link", 2, "flushes", "holm", 4.0),
        ]
        .map(|(transport, round, load, disk, seconds)| Timing {
            transport: transport.to_owned(),
            round,
            load: load.to_owned(),
            disk: disk.to_owned(),
            seconds,
        });
        assert_eq!(ratios(&timings, "flushes", &COMPARISONS[0]), [0.5, 1.5]);
    }
}
