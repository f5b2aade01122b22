//! Developer commands of Holm: `cargo xtask demo`, `repair`, `lab`, `package`, `bench`, `properties`, `simulate`, `mutants` and `check-deps`.

mod bench;
mod check_deps;
mod client;
mod demo;
mod dev_cluster;
mod features;
mod interrupt;
mod lab;
mod mutants;
mod package;
mod probe;
mod process;
mod properties;
mod repair;
mod rounds;
mod simulate;
mod workspace;

use std::process::ExitCode;

use clap::Parser;
// `Cargo.toml` has the reason for this dependency.
use regex_syntax as _;

#[derive(Debug, Parser)]
#[command(name = "cargo xtask", bin_name = "cargo xtask")]
enum Cli {
    /// Builds Holm, starts a cluster of three nodes, creates VMs, kills the leader and cleans up.
    ///
    /// Boots real guests if Cloud Hypervisor and /dev/kvm are available. Otherwise the guests are simulated.
    Demo(demo::Arguments),
    /// Shows the commands that repair a cluster after the loss of two hosts, and after the loss of all hosts.
    ///
    /// Checks the output of each command, and finally checks that all records are unchanged.
    Repair(repair::Arguments),
    /// Boots a distribution's cloud image through `holmd` in an emulated host. Takes 10 to 30 minutes.
    ///
    /// Use it on machines without hardware virtualisation, and for tests that need their own host. Requires root.
    Lab(lab::Arguments),
    /// Builds a Debian package with both programs, the systemd units, completions and manual pages.
    Package(package::Arguments),
    /// Runs the benchmarks and prints a table of the results.
    Bench(bench::Arguments),
    /// Runs the property tests with new seeds for a given time.
    Properties(rounds::Arguments),
    /// Runs the cluster, fencing and Raft simulations with new seeds for a given time.
    Simulate(rounds::Arguments),
    /// Plants known bugs in a copy of the source tree, one at a time, and checks that the tests find them.
    Mutants(mutants::Arguments),
    /// Checks that crates and modules have only the allowed dependencies.
    CheckDeps,
}

fn main() -> ExitCode {
    let result = interrupt::watch().and_then(|()| match Cli::parse() {
        Cli::Demo(arguments) => demo::run(&arguments),
        Cli::Repair(arguments) => repair::run(&arguments),
        Cli::Lab(arguments) => lab::run(&arguments),
        Cli::Package(arguments) => package::run(&arguments),
        Cli::Bench(arguments) => bench::run(&arguments),
        Cli::Properties(arguments) => properties::run(&arguments),
        Cli::Simulate(arguments) => simulate::run(&arguments),
        Cli::Mutants(arguments) => mutants::run(&arguments),
        Cli::CheckDeps => check_deps::run().and_then(|()| features::run()),
    });
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}
