//! Runs of workloads, and functions for tests of nodes with networks and disks of their own.

use std::path::PathBuf;

use holm_jepsen::harness::Hypervisor;
use holm_jepsen::harness::cluster::isolation_missing;
use holm_jepsen::nemesis::{Nemesis, RunLength};
use holm_jepsen::run::{self, FaultPlan, Options, Test};
use holm_testing::skip;

/// Whether `test` must be skipped; prints the reason in one visible line.
pub fn skipped(test: &str) -> bool {
    match isolation_missing() {
        Some(why) => {
            skip(test, why);
            true
        }
        None => false,
    }
}

/// Runs a test with some rounds of one kind of fault.
#[allow(dead_code)] // Not every test runs workloads.
pub async fn run(name: &str, test: Test, nemesis: Nemesis, rounds: u64) {
    if skipped(name) {
        return;
    }
    let plan = FaultPlan { nemesis, extent: RunLength::Rounds(rounds) };
    prove(test, rounds, rand::random(), Some(plan)).await;
}

/// Runs a test, which has to be valid. On a busy machine a run may prove nothing: then another seed decides.
#[allow(dead_code)] // Not every test runs workloads.
pub async fn prove(test: Test, rounds: u64, seed: u64, plan: Option<FaultPlan>) {
    for seed in [seed, seed.wrapping_add(1)] {
        let options = Options {
            rounds,
            seed,
            nodes: 3,
            hypervisor: Hypervisor::Simulated,
            store: PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("jepsen"),
        };
        let report = run::run_under(test, &options, plan).await;
        let report = report.unwrap_or_else(|error| {
            panic!("{} with seed {seed}: the harness failed: {error:#}", test.name())
        });
        println!("{report}");
        assert!(!report.is_invalid(), "{report}");
        if report.is_valid() {
            // Evidence is kept only for runs that are not valid.
            std::fs::remove_dir_all(&report.store).expect("the run's folder can be removed");
            return;
        }
    }
    panic!("two runs of {} proved nothing", test.name());
}
