//! Runs a list of tests, and prints one table of their results. A run that proves nothing does not pass: it is repeated
//! once with another seed, and must then prove something.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::Path;

use clap::ValueEnum;

use crate::harness::Hypervisor;
use crate::harness::real;
use crate::nemesis::{Nemesis, RunLength};
use crate::report::Report;
use crate::run::{self, FaultPlan, Options, Test};

/// The lists of tests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Profile {
    /// Runs a fixed part of `ci`, with the same seeds. Takes a few minutes.
    Sample,
    /// Runs each workload and each family of faults at least once. Takes less than ten minutes.
    Ci,
    /// Runs each workload with each kind of fault, five nodes and real guests. Takes more than two hours.
    Nightly,
    /// Runs a few long workloads with all kinds of faults. Takes more than four hours.
    Soak,
}

/// One run of the list.
#[derive(Clone, Copy, Debug)]
struct Entry {
    test: Test,
    /// None if the test brings its own faults.
    nemesis: Option<Nemesis>,
    extent: RunLength,
    nodes: usize,
    hypervisor: Hypervisor,
}

const fn entry(test: Test, nemesis: Nemesis, rounds: u64) -> Entry {
    let extent = RunLength::Rounds(rounds);
    Entry { test, nemesis: Some(nemesis), extent, nodes: 3, hypervisor: Hypervisor::Simulated }
}

/// A test that brings its own faults.
const fn own(test: Test, rounds: u64) -> Entry {
    Entry { nemesis: None, ..entry(test, Nemesis::Kill, rounds) }
}

/// An entry that runs on real guests.
const fn real(of: Entry) -> Entry {
    Entry { hypervisor: Hypervisor::CloudHypervisor, ..of }
}

const fn failover(nemesis: Nemesis, rounds: u64) -> Entry {
    real(entry(Test::Failover, nemesis, rounds))
}

const fn five(of: Entry) -> Entry {
    Entry { nodes: 5, ..of }
}

const fn long(test: Test, nemesis: Nemesis, seconds: u64) -> Entry {
    Entry { extent: RunLength::Seconds(seconds), ..entry(test, nemesis, 1) }
}

impl Entry {
    /// Whether this entry of [`Profile::Ci`] is also part of [`Profile::Sample`].
    fn is_sampled(&self) -> bool {
        matches!(
            (self.test, self.nemesis),
            (Test::VmLifecycle, Some(Nemesis::PowerAll))
                | (Test::StaleRead, Some(Nemesis::PartitionOneWay))
                | (Test::Register, Some(Nemesis::PartitionClients))
                | (Test::Limits, Some(Nemesis::ClockJump))
                | (Test::Migration | Test::Disks | Test::Defaults | Test::Failover, _)
        )
    }

    fn faults(&self) -> String {
        self.nemesis.map_or("its own".to_owned(), Nemesis::name)
    }
}

impl Profile {
    /// The runs with their seeds.
    fn entries(self, first_seed: u64) -> Vec<(u64, Entry)> {
        let all = match self {
            Self::Sample | Self::Ci => ci(),
            Self::Nightly => nightly(),
            Self::Soak => soak(),
        };
        (first_seed..).zip(all).filter(|(_, entry)| self != Self::Sample || entry.is_sampled()).collect()
    }
}

fn ci() -> Vec<Entry> {
    use Nemesis::{
        ClockJump, DiskHung, LeasePartition, Mix, PartitionClients, PartitionOneWay, Pause, PowerAll,
        PowerOne, Replace, Rolling,
    };
    use Test::{Append, GivenBack, Limits, Register, StaleRead, VmLifecycle, Wiped};
    vec![
        entry(VmLifecycle, PowerAll, 2),
        entry(VmLifecycle, Mix, 2),
        entry(StaleRead, PartitionOneWay, 2),
        entry(StaleRead, Pause, 1),
        entry(Register, PartitionClients, 2),
        entry(Register, DiskHung, 1),
        entry(Register, Replace, 1),
        entry(Append, PowerAll, 1),
        entry(Append, Rolling, 1),
        entry(Limits, Mix, 2),
        entry(Limits, ClockJump, 1),
        own(Wiped, 1),
        own(Test::Migration, 4),
        own(Test::Disks, 100),
        // The replica does not lag in every round; one round in which it does is enough.
        real(own(GivenBack, 3)),
        real(entry(VmLifecycle, PowerOne, 1)),
        failover(LeasePartition, 1),
        own(Test::Defaults, 2),
    ]
}

/// Faults that leave VMs running.
const SPARING: [Nemesis; 14] = [
    Nemesis::Kill,
    Nemesis::LeaderRestart,
    Nemesis::PartitionHalves,
    Nemesis::PartitionLeader,
    Nemesis::PartitionOneWay,
    Nemesis::PartitionRing,
    Nemesis::Pause,
    Nemesis::Loss,
    Nemesis::Slow,
    Nemesis::PowerOne,
    Nemesis::PowerMost,
    Nemesis::PowerAll,
    Nemesis::Rolling,
    Nemesis::DiskSlow,
];

/// Faults that lose data of a host, or replace it.
const HARSH: [Nemesis; 5] =
    [Nemesis::DiskFull, Nemesis::DiskHung, Nemesis::Damage, Nemesis::Truncate, Nemesis::Replace];

fn nightly() -> Vec<Entry> {
    use Nemesis::{
        ClockJump, ClockRates, Failover, Kill, KillShim, KillVmm, LeaderRestart, LeaseFlap, LeaseKill,
        LeaseKillHost, LeaseOneWay, LeasePartition, LeasePartitionPower, LeasePause, LeasePower, Mix,
        PartitionBridge, PartitionClients, PartitionHalves, PartitionLeader, PartitionPower, PartitionRing,
        PauseHost, PauseVmm, PowerAll, Replace, Rolling,
    };
    use Test::{Append, CatchUp, GivenBack, LaggingHost, Limits, Register, StaleRead, VmLifecycle, Wiped};
    let of = |test| SPARING.map(|nemesis| entry(test, nemesis, 4)).to_vec();
    let harsh = |test| HARSH.map(|nemesis| entry(test, nemesis, 3)).to_vec();
    let mut list = [of(VmLifecycle), of(StaleRead), of(Register), of(Append)].concat();
    list.extend([harsh(Register), harsh(Append)].concat());
    list.extend([VmLifecycle, StaleRead, Register, Append].map(|test| entry(test, PartitionClients, 4)));
    list.extend([Mix, Kill, PowerAll, PartitionLeader, ClockJump].map(|nemesis| entry(Limits, nemesis, 6)));
    list.push(entry(Limits, Replace, 3));
    list.extend(
        [
            LeasePause,
            LeasePartition,
            LeaseOneWay,
            LeaseKill,
            LeaseKillHost,
            LeasePower,
            LeasePartitionPower,
            LeaseFlap,
            ClockRates,
        ]
        .map(|nemesis| failover(nemesis, 4)),
    );
    list.extend([KillShim, KillVmm, PauseVmm, LeaderRestart, Rolling].map(|nemesis| failover(nemesis, 6)));
    list.extend([
        failover(Failover, 20),
        entry(VmLifecycle, Mix, 20),
        entry(StaleRead, Mix, 20),
        five(entry(VmLifecycle, Mix, 10)),
        five(entry(Register, PartitionBridge, 4)),
        five(entry(Append, Mix, 10)),
        five(entry(StaleRead, PartitionHalves, 5)),
        five(entry(VmLifecycle, PartitionRing, 5)),
        real(entry(VmLifecycle, Mix, 12)),
        real(entry(VmLifecycle, PowerAll, 4)),
        real(entry(VmLifecycle, PartitionLeader, 4)),
        real(entry(VmLifecycle, PartitionPower, 1)),
        real(entry(VmLifecycle, PauseHost, 6)),
        real(own(LaggingHost, 6)),
        real(own(GivenBack, 4)),
        own(Wiped, 4),
        own(CatchUp, 2),
        own(Test::Migration, 100),
        own(Test::Copies, 70),
        own(Test::Disks, 3_000),
        own(Test::Defaults, 10),
        own(Test::Partial, Test::Partial.specified_rounds()),
    ]);
    list
}

fn soak() -> Vec<Entry> {
    use Nemesis::{Failover, Mix};
    use Test::{Append, Limits, Register, StaleRead, VmLifecycle};
    vec![
        long(VmLifecycle, Mix, 2_400),
        real(long(VmLifecycle, Mix, 2_400)),
        real(long(Test::Failover, Failover, 3_600)),
        long(Register, Mix, 1_800),
        five(long(Append, Mix, 1_800)),
        long(StaleRead, Mix, 1_800),
        long(Limits, Mix, 1_200),
        own(Test::Migration, 400),
        own(Test::Disks, 10_000),
        Entry { nodes: 4, ..own(Test::Copies, 200) },
    ]
}

/// A row of the table.
struct Row {
    entry: Entry,
    seed: u64,
    outcome: Outcome,
}

impl Row {
    fn is_valid(&self) -> bool {
        matches!(&self.outcome, Outcome::Ran(report) if report.is_valid())
    }

    /// Whether the run neither found a violation nor proved that there is none. A run that ended early may have met a
    /// bug: a cluster that does not form.
    fn proved_nothing(&self) -> bool {
        matches!(&self.outcome, Outcome::Ran(report) if !report.is_valid() && !report.is_invalid())
    }
}

enum Outcome {
    Ran(Box<Report>),
    Skipped(String),
    /// The harness failed before there was a verdict.
    Failed(String),
}

/// Difference between the seed of a run that proved nothing and that of its repetition.
const AGAIN: u64 = 1_000_000;

/// Runs the list, prints the table, and returns whether every run that was possible is valid.
pub async fn run(profile: Profile, first_seed: u64, store: &Path) -> bool {
    let mut rows = Vec::new();
    for (seed, entry) in profile.entries(first_seed) {
        for seed in [seed, seed + AGAIN] {
            let row = Row { entry, seed, outcome: one(entry, seed, store).await };
            eprintln!("{}", line(&row));
            let proved_nothing = row.proved_nothing();
            rows.push(row);
            if !proved_nothing {
                break;
            }
        }
    }
    let mut table = String::new();
    let _ = writeln!(table, "{}", HEAD.map(|(name, width)| format!("{name:<width$}")).join("  "));
    for row in &rows {
        let _ = writeln!(table, "{}", line(row));
    }
    print!("{table}");
    print!("{}", not_run(&rows));
    for row in &rows {
        match &row.outcome {
            Outcome::Ran(report) if !report.is_valid() => print!("\n{report}"),
            Outcome::Failed(why) => println!("\n{} with seed {}: {why}", row.entry.test.name(), row.seed),
            Outcome::Ran(_) | Outcome::Skipped(_) => {}
        }
    }
    let passes = |row: &Row| matches!(&row.outcome, Outcome::Skipped(_)) || row.is_valid();
    let again = |row: &Row| rows.iter().any(|other| other.seed == row.seed + AGAIN && passes(other));
    rows.iter().all(|row| passes(row) || (row.proved_nothing() && again(row)))
}

/// Explains what the table does not prove: a line for each reason.
fn not_run(rows: &[Row]) -> String {
    let mut missing = BTreeMap::<&str, Vec<String>>::new();
    for row in rows {
        if let Outcome::Skipped(why) = &row.outcome {
            missing.entry(why).or_default().push(format!("{} {}", row.entry.test.name(), row.entry.faults()));
        }
    }
    let lines = missing.iter().map(|(why, runs)| {
        format!("\n{} of {} runs were skipped ({why}): {}\n", runs.len(), rows.len(), runs.join(", "))
    });
    lines.collect()
}

async fn one(entry: Entry, seed: u64, store: &Path) -> Outcome {
    let missing = entry.test.isolation_missing();
    let real = (entry.hypervisor == Hypervisor::CloudHypervisor).then(real::obstacle).flatten();
    if let Some(why) = missing.or(real) {
        eprintln!("SKIPPED: {}: {why}", entry.test.name());
        return Outcome::Skipped(why);
    }
    let rounds = match entry.extent {
        RunLength::Rounds(rounds) => rounds,
        RunLength::Seconds(_) => 1,
    };
    let options =
        Options { rounds, seed, nodes: entry.nodes, hypervisor: entry.hypervisor, store: store.to_owned() };
    let plan = entry.nemesis.map(|nemesis| FaultPlan { nemesis, extent: entry.extent });
    match run::run_under(entry.test, &options, plan).await {
        Ok(report) => Outcome::Ran(Box::new(report)),
        Err(error) => Outcome::Failed(format!("{error:#}")),
    }
}

const HEAD: [(&str, usize); 12] = [
    ("TEST", 12),
    ("NEMESIS", 17),
    ("NODES", 5),
    ("VMS", 9),
    ("SEED", 6),
    ("TIME", 6),
    ("FAULTS", 6),
    ("OK", 6),
    ("FAIL", 5),
    ("INFO", 5),
    ("NO WRITES", 9),
    ("VERDICT", 7),
];

fn line(row: &Row) -> String {
    let Row { entry, seed, outcome } = row;
    let vms = match entry.hypervisor {
        _ if entry.test.uses_stand_in() => "stand-in",
        Hypervisor::Simulated => "simulated",
        Hypervisor::CloudHypervisor => "real",
    };
    let mut cells =
        vec![entry.test.name(), entry.faults(), entry.nodes.to_string(), vms.to_owned(), seed.to_string()];
    match outcome {
        Outcome::Ran(report) => {
            let counts = report.counts;
            let verdict = match (report.is_valid(), report.is_invalid()) {
                (true, _) => "valid",
                (false, true) => "INVALID",
                (false, false) => "UNKNOWN",
            };
            cells.extend([
                format!("{:.0} s", report.took_s),
                counts.faults.to_string(),
                counts.ok.to_string(),
                counts.fail.to_string(),
                counts.info.to_string(),
                format!("{} ms", counts.unavailable_ms),
                verdict.to_owned(),
            ]);
        }
        Outcome::Skipped(why) => cells.push(format!("skipped: {why}")),
        Outcome::Failed(_) => cells.push("UNKNOWN: the harness failed".to_owned()),
    }
    let cells = cells.into_iter().zip(HEAD).map(|(cell, (_, width))| format!("{cell:<width$}"));
    cells.collect::<Vec<_>>().join("  ").trim_end().to_owned()
}
