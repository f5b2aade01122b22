//! What a Linux guest notices of Holm. `lab/benchmarks/guest.sh` measures, and this file turns its figures into ratios. Only
//! figures of the same round are compared.

use std::fs;

use anyhow::{Context, bail};

use super::report::{Measurement, Report, Sample};
use crate::lab;
use crate::workspace::Programs;

/// The script's name of each speed, the name of its rows, its unit, and the factor that converts to this unit.
const SPEEDS: [(&str, &str, &str, f64); 7] = [
    ("random-reads", "random reads of 4 KiB", "ops/s", 1.0),
    ("random-writes", "random writes of 4 KiB", "ops/s", 1.0),
    ("synced-writes", "synced writes of 4 KiB", "ops/s", 1.0),
    ("sequential-reads", "sequential reads", "MiB/s", 1.0),
    ("sequential-writes", "sequential writes", "MiB/s", 1.0),
    ("receiving", "TCP to the guest", "Mbit/s", 1e-6),
    ("sending", "TCP from the guest", "Mbit/s", 1e-6),
];

/// One line of the script's results.
#[derive(Debug)]
struct Figure<'a> {
    round: u32,
    measure: &'a str,
    case: &'a str,
    value: f64,
}

#[derive(Debug)]
struct Figures<'a> {
    figures: Vec<Figure<'a>>,
    is_emulated: bool,
}

/// Runs the benchmark on this machine, or in the lab if it `is_emulated`.
///
/// # Errors
/// When the guest's image cannot be made, or the script fails.
pub fn measure(
    programs: &Programs,
    is_emulated: bool,
    is_quick: bool,
    report: &mut Report,
) -> anyhow::Result<()> {
    let (rounds, runtime_s, backup_rounds, extents) = match (is_quick, is_emulated) {
        (true, _) => (1, 1, 1, 20_000),
        (false, true) => (3, 3, 1, 200_000),
        (false, false) => (5, 5, 3, 200_000),
    };
    let arguments =
        [("ROUNDS", rounds), ("RUNTIME", runtime_s), ("BACKUP_ROUNDS", backup_rounds), ("EXTENTS", extents)]
            .map(|(name, value)| format!("{name}={value}"));
    let out = tempfile::tempdir().context("cannot create a directory for the results")?;
    let run = if is_emulated { lab::benchmark } else { lab::benchmark_with_kvm };
    run("guest", &arguments, programs, out.path())?;
    let lines = fs::read_to_string(out.path().join("figures")).context("the script has left no figures")?;
    report.add(Figures::parse(&lines, is_emulated)?.rows(extents)?);
    Ok(())
}

impl<'a> Figures<'a> {
    fn parse(lines: &'a str, is_emulated: bool) -> anyhow::Result<Self> {
        let parse = |line: &'a str| {
            let [round, measure, case, value] = line.split(' ').collect::<Vec<_>>()[..] else {
                bail!("`{line}` is not a figure");
            };
            Ok(Figure { round: round.parse()?, measure, case, value: value.parse()? })
        };
        Ok(Self { figures: lines.lines().map(parse).collect::<anyhow::Result<_>>()?, is_emulated })
    }

    fn rows(&self, extents: u32) -> anyhow::Result<Vec<Measurement>> {
        let mut rows = Vec::new();
        let speeds = SPEEDS.map(|speed| (speed, "target ≥ 0.97"));
        for ((measure, name, unit, factor), target) in
            speeds.into_iter().chain([(("boot", "boot time", "ms", 1.0), "target ≤ 1.03")])
        {
            let bare = self.ratios(measure, "holm", "cloud_hypervisor");
            let qemu = self.ratios(measure, "holm", "qemu");
            rows.extend([
                self.row(&format!("{name}, Holm"), unit, self.values(measure, "holm", factor), "")?,
                self.row(&format!("{name}, Holm / bare Cloud Hypervisor"), "×", bare, target)?,
                self.row(&format!("{name}, Holm / QEMU"), "×", qemu, "")?,
            ]);
        }
        let name = format!("longest write with {extents} extents, backup");
        let to_reflink = self.ratios("longest-write", "backup", "reflink");
        let reads = |case| self.ratios("read-p99", case, "undisturbed");
        rows.extend([
            self.row(&name, "ms", self.values("longest-write", "backup", 1.0), "")?,
            self.row(&format!("{name} / cp --reflink"), "×", to_reflink, "target ≤ 0.1")?,
            self.row("p99 of reads, undisturbed", "ms", self.values("read-p99", "undisturbed", 1e-6), "")?,
            self.row("p99 of reads, backup / undisturbed", "×", reads("backup"), "target ≤ 2")?,
            if reads("limited").is_empty() {
                let name = "p99 of reads, unlimited neighbour / undisturbed";
                self.row(name, "×", reads("unlimited"), "these programs have no disk limits")?
            } else {
                self.row(
                    "p99 of reads, limited neighbour / undisturbed",
                    "×",
                    reads("limited"),
                    "target ≤ 2",
                )?
            },
        ]);
        Ok(rows)
    }

    fn of(&self, measure: &str, case: &str) -> impl Iterator<Item = &Figure<'a>> {
        self.figures.iter().filter(move |figure| figure.measure == measure && figure.case == case)
    }

    fn values(&self, measure: &str, case: &str, factor: f64) -> Vec<f64> {
        self.of(measure, case).map(|figure| figure.value * factor).collect()
    }

    /// One ratio for each round.
    fn ratios(&self, measure: &str, case: &str, baseline: &str) -> Vec<f64> {
        let ratio = |own: &Figure| {
            Some(own.value / self.of(measure, baseline).find(|other| other.round == own.round)?.value)
        };
        self.of(measure, case).filter_map(ratio).collect()
    }

    /// The median of the rounds.
    fn row(&self, name: &str, unit: &str, values: Vec<f64>, remark: &str) -> anyhow::Result<Measurement> {
        let rounds = values.len();
        let sample = Sample::new(values).with_context(|| format!("no round has measured {name}"))?;
        let range = match rounds {
            1 => "one round".to_owned(),
            _ => format!("from {:.2} to {:.2} in {rounds} rounds", sample.at(0.0), sample.at(1.0)),
        };
        let host = if self.is_emulated { "emulated" } else { "KVM" };
        let note: Vec<_> = [remark, host, &range].into_iter().filter(|part| !part.is_empty()).collect();
        Ok(Measurement::number(name, unit, sample.at(0.5), &note.join("; ")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cases_are_compared_within_one_round() {
        let lines = "1 boot holm 2\n1 sending qemu 9\n2 boot qemu 2\n1 boot qemu 4\n2 boot holm 3\n";
        let figures = Figures::parse(lines, true).expect("five figures");
        let row = figures.row("boot", "×", figures.ratios("boot", "holm", "qemu"), "").expect("two rounds");
        assert_eq!((row.value, row.note.as_str()), (0.5, "emulated; from 0.50 to 1.50 in 2 rounds"));
    }
}
