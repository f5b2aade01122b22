//! `cargo xtask simulate`: runs the simulations of cluster, rollouts, fencing, replicated disks and Raft with new seeds.
//! `cargo test` runs a few seeds of each. A simulation that finds a fault prints the command that repeats it.

use std::process::Command;

use anyhow::Context;

use crate::process;
use crate::rounds::{self, Arguments};
use crate::workspace;

/// Number of seeds in a round: for the simulated cluster, for rollouts, for replicated disks, and for Raft.
const CLUSTERS: u64 = 200;
const ROLLOUTS: u64 = 500;
const DISKS: u64 = 50_000;
const RAFTS: u64 = 40;

/// Runs the simulations with new seeds until the time is over.
///
/// # Errors
/// At the first violation.
pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let [cluster] = workspace::programs(["holm-sim"])?;
    let raft = workspace::raft_simulation()?;
    rounds::run(arguments, |seed| {
        println!("==> round {seed}");
        let first = |seeds: u64| (seed % 1_000_000_000 * seeds).to_string();
        let simulate = |of: &mut Command| process::show(of);
        simulate(Command::new(&cluster).args([
            "run",
            "--seeds",
            &CLUSTERS.to_string(),
            "--from",
            &first(CLUSTERS),
        ]))?;
        simulate(Command::new(&cluster).args([
            "cells",
            "--seeds",
            &CLUSTERS.to_string(),
            "--from",
            &first(CLUSTERS),
        ]))?;
        simulate(Command::new(&cluster).args([
            "rollouts",
            "--histories",
            &ROLLOUTS.to_string(),
            "--seed",
            &first(ROLLOUTS),
        ]))?;
        simulate(Command::new(&cluster).args(["fencing", "--seed", &seed.to_string()]))?;
        simulate(Command::new(&cluster).args([
            "copies",
            "--seeds",
            &DISKS.to_string(),
            "--from",
            &first(DISKS),
        ]))?;
        simulate(Command::new(&raft).args(["--seeds", &RAFTS.to_string(), "--from", &first(RAFTS)]))
            .context("repeat the seed before the next build, which turns openraft's assertions off")
    })
}
