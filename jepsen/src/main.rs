//! `holm-jepsen`: runs a test against a real cluster and prints its verdicts.
//!
//! Exit codes: 0 valid, 1 invalid, 2 usage, 3 nothing proved (unknown, or the harness failed).

use std::io::Write;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Parser, Subcommand, ValueEnum};
use holm_jepsen::harness::Hypervisor;
use holm_jepsen::matrix::{self, Profile};
use holm_jepsen::nemesis::{Nemesis, RunLength};
use holm_jepsen::report::{Report, serve};
use holm_jepsen::run::{self, FaultPlan, Options, Test};

/// Tests real daemons under real faults, with checkers that do not trust the daemons.
#[derive(Debug, Parser)]
#[command(name = "holm-jepsen", version)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Run one test.
    Run(Run),
    /// Run a list of tests with faults, and print a table of the results.
    Matrix(Matrix),
    /// Check a run again, using only the files in its directory.
    Check {
        /// The run's directory.
        folder: PathBuf,
    },
    /// Repeat a stored run with the same random choices.
    Replay {
        /// The run's directory.
        folder: PathBuf,
    },
    /// Find the smallest number of faults with which a run's seed still violates a rule.
    Shrink {
        /// The run's directory.
        folder: PathBuf,
    },
    /// Serve the stored runs as web pages on the loopback address.
    Serve {
        /// Directory that contains the runs.
        #[arg(long, default_value = "target/jepsen", value_name = "DIR")]
        store: PathBuf,
        /// Port to listen on. Use 0 for any free port.
        #[arg(long, default_value_t = 7480)]
        port: u16,
    },
}

#[derive(Debug, clap::Args)]
struct Matrix {
    #[arg(long, value_enum)]
    profile: Profile,
    /// Seed of the first run. It increases by one per run [default: random].
    #[arg(long)]
    seed: Option<u64>,
    /// Directory in which to store the runs.
    #[arg(long, default_value = "target/jepsen", value_name = "DIR")]
    store: PathBuf,
}

#[derive(Debug, clap::Args)]
struct Run {
    #[arg(long, value_enum)]
    test: Test,
    /// Use these faults instead of the test's default faults. Each node gets its own network and disk. Requires root.
    #[arg(long, value_enum)]
    nemesis: Option<Nemesis>,
    /// Number of faults, or of commands for `disks` [default: depends on the test].
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
    rounds: Option<u64>,
    /// Run for this many seconds instead, with at least one fault.
    #[arg(long, conflicts_with = "rounds", requires = "nemesis")]
    seconds: Option<u64>,
    /// Seed for all random choices of the clients and the nemesis [default: random].
    #[arg(long)]
    seed: Option<u64>,
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(3..=9))]
    nodes: u8,
    #[arg(long, value_enum, default_value_t = HypervisorName::Simulated)]
    hypervisor: HypervisorName,
    /// Exit with 0 instead of 3 if this host lacks a prerequisite of the test.
    #[arg(long)]
    allow_skip: bool,
    /// Directory in which to store the run's history, logs and results.
    #[arg(long, default_value = "target/jepsen", value_name = "DIR")]
    store: PathBuf,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum HypervisorName {
    Simulated,
    CloudHypervisor,
}

fn main() -> ExitCode {
    let runtime = match tokio::runtime::Builder::new_multi_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => {
            eprintln!("holm-jepsen: {error}");
            return ExitCode::from(3);
        }
    };
    let command = Cli::parse().command;
    // Ctrl-C drops the run, and with it every process that it started.
    runtime.block_on(async {
        tokio::select! {
            // Wait for signals first, so that they are caught before there is anything to clean up.
            biased;
            () = interrupted() => {
                eprintln!("holm-jepsen: interrupted");
                ExitCode::from(3)
            }
            code = perform(command) => code,
        }
    })
}

async fn perform(command: Command) -> ExitCode {
    let some = |seed: Option<u64>| seed.unwrap_or_else(|| u64::from(rand::random::<u16>()));
    match command {
        Command::Run(args) => one(args).await,
        Command::Matrix(args) => {
            ExitCode::from(u8::from(!matrix::run(args.profile, some(args.seed), &args.store).await))
        }
        Command::Serve { store, port } => match serve::run(&store, port).await {
            Ok(()) => ExitCode::SUCCESS,
            Err(error) => failed(&error),
        },
        Command::Replay { folder } => match run::replay(&folder).await {
            Ok(report) => told(&report),
            Err(error) => failed(&error),
        },
        Command::Shrink { folder } => match run::shrink(&folder).await {
            Ok(report) => told(&report),
            Err(error) => failed(&error),
        },
        Command::Check { folder } => match run::check(&folder) {
            Ok(report) => told(&report),
            Err(error) => failed(&error),
        },
    }
}

/// Waits for SIGINT or SIGTERM.
async fn interrupted() {
    use tokio::signal::unix::{SignalKind, signal};
    let Ok(mut terminate) = signal(SignalKind::terminate()) else { return std::future::pending().await };
    tokio::select! {
        _ = tokio::signal::ctrl_c() => {}
        _ = terminate.recv() => {}
    }
}

async fn one(args: Run) -> ExitCode {
    let options = Options {
        rounds: args.rounds.unwrap_or(args.test.specified_rounds()),
        seed: args.seed.unwrap_or_else(rand::random),
        nodes: usize::from(args.nodes),
        hypervisor: match args.hypervisor {
            HypervisorName::Simulated => Hypervisor::Simulated,
            HypervisorName::CloudHypervisor => Hypervisor::CloudHypervisor,
        },
        store: args.store,
    };
    let plan = args.nemesis.map(|nemesis| FaultPlan {
        nemesis,
        extent: args.seconds.map_or(RunLength::Rounds(options.rounds), RunLength::Seconds),
    });
    if (plan.is_some() || args.test.is_isolated())
        && let Some(why) = args.test.isolation_missing()
    {
        eprintln!("SKIPPED: {}: {why}", args.test.name());
        return if args.allow_skip { ExitCode::SUCCESS } else { ExitCode::from(3) };
    }
    eprintln!("{} with seed {}", args.test.name(), options.seed);
    match run::run_under(args.test, &options, plan).await {
        Ok(report) => told(&report),
        Err(error) => failed(&error),
    }
}

fn told(report: &Report) -> ExitCode {
    // A reader that closes the pipe early is no failure.
    let _ = write!(std::io::stdout(), "{report}");
    match (report.is_valid(), report.is_invalid()) {
        (true, _) => ExitCode::SUCCESS,
        (false, true) => ExitCode::from(1),
        (false, false) => ExitCode::from(3),
    }
}

fn failed(error: &anyhow::Error) -> ExitCode {
    eprintln!("holm-jepsen: {error:#}");
    ExitCode::from(3)
}
