//! `holm-sim`: runs the model and the simulation from the command line.

use clap::{Parser, Subcommand};
use holm_sim::cells;
use holm_sim::cluster::{self, Bug, Options, Statistics};
use holm_sim::copies;
use holm_sim::fencing::{Rules, walk};
use holm_sim::rollouts;

/// Attack the fencing protocol and simulate the cluster.
#[derive(Debug, Parser)]
#[command(name = "holm-sim", version)]
struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Walk through the fencing protocol at random and print the first interleaving that breaks it.
    Fencing {
        /// `all`, or `without-<rule>[,<rule>…]`, by the numbers of node/FENCING.md.
        #[arg(long, default_value = "all")]
        rules: Rules,
        #[arg(long, default_value_t = 1)]
        seed: u64,
        #[arg(long, default_value_t = 3_000_000)]
        steps: u64,
    },
    /// Search the model of replicated disks, and print the first counterexample.
    Copies {
        /// Leave out one rule, by its number in node/FENCING.md.
        #[arg(long)]
        without: Option<copies::Rule>,
        /// The number of random walks.
        #[arg(long, default_value_t = 50_000)]
        seeds: u64,
        #[arg(long, default_value_t = 1)]
        from: u64,
        /// Instead of walking, check the safety of every state that this many faults can reach.
        #[arg(long)]
        faults: Option<u8>,
    },
    /// Simulate the cluster, a seed a run, and print the command of the first that fails.
    Run {
        #[arg(long, default_value_t = 1)]
        seeds: u64,
        #[arg(long, default_value_t = 1)]
        from: u64,
        /// Print every event.
        #[arg(long)]
        trace: bool,
        /// Plant a bug, to see that the checks find it.
        #[arg(long)]
        bug: Option<Bug>,
    },
    /// Simulate a top and its cells, a seed a run, and print the command of the first that fails.
    Cells {
        #[arg(long, default_value_t = 1)]
        seeds: u64,
        #[arg(long, default_value_t = 1)]
        from: u64,
        /// Print every event.
        #[arg(long)]
        trace: bool,
        /// Plant a bug, to see that the checks find it.
        #[arg(long)]
        bug: Option<cells::Bug>,
    },
    /// Simulate histories of rollouts, and print the command of the first that fails.
    Rollouts(rollouts::Search),
    /// Build a top with many large cells, measure its decisions, and write backups of the top and of a cell.
    CellsAtScale(cells::scale::Scale),
}

fn main() -> anyhow::Result<()> {
    match Args::parse().command {
        Command::Fencing { rules, seed, steps } => fencing(rules, seed, steps),
        Command::Copies { without, seeds, from, faults } => run_copies(without, seeds, from, faults),
        Command::Run { seeds, from, trace, bug } => run(seeds, from, trace, bug),
        Command::Cells { seeds, from, trace, bug } => run_cells(seeds, from, trace, bug),
        Command::Rollouts(search) => search.run(),
        Command::CellsAtScale(scale) => cells::scale::run(&scale),
    }
}

fn fencing(rules: Rules, seed: u64, steps: u64) -> anyhow::Result<()> {
    let Some(found) = walk::walk(rules, seed, steps) else {
        println!("rules {rules}: no violation in {steps} steps from seed {seed}");
        return Ok(());
    };
    let shrunk = walk::shrink(rules, &found);
    let (violation, availability) = (shrunk.violation, shrunk.availability);
    println!("rules {rules}: {violation:?} after {} steps with availability {availability:?}", found.steps);
    for (number, action) in shrunk.actions.iter().enumerate() {
        println!("{:>3}  {action}", number + 1);
    }
    anyhow::bail!("holm-sim fencing --rules {rules} --seed {seed} --steps {steps}")
}

fn run_copies(
    without: Option<copies::Rule>,
    seeds: u64,
    from: u64,
    faults: Option<u8>,
) -> anyhow::Result<()> {
    let rules = copies::Rules { without };
    let outcome = match faults {
        Some(faults) => copies::search::search(rules, faults, false)
            .map(|states| format!("{states} states"))
            .map_err(|found| (format!("--faults {faults}"), found)),
        None => copies::walk::walk(rules, from..from + seeds)
            .map(|events| format!("{seeds} seeds from {from} with {events} events"))
            .map_err(|(seed, found)| (format!("--from {seed} --seeds 1"), found)),
    };
    match outcome {
        Ok(size) => println!("{size}, no violation found"),
        Err((options, found)) => {
            print!("{found}");
            let without = without.map(|rule| format!(" --without {}", rule.number())).unwrap_or_default();
            anyhow::bail!("holm-sim copies {options}{without}");
        }
    }
    Ok(())
}

fn run(seeds: u64, from: u64, trace: bool, bug: Option<Bug>) -> anyhow::Result<()> {
    let mut all = Statistics::default();
    let took_s = each_seed("run", seeds, from, bug.map(name), |seed| {
        let outcome = cluster::run(Options { seed, bug, trace });
        all.add(&outcome.figures);
        (outcome.trace, outcome.violation)
    })?;
    println!("{seeds} seeds from {from} in {took_s:.1} s, no violation found: {all}");
    Ok(())
}

fn run_cells(seeds: u64, from: u64, trace: bool, bug: Option<cells::Bug>) -> anyhow::Result<()> {
    let mut all = cells::Statistics::default();
    let took_s = each_seed("cells", seeds, from, bug.map(name), |seed| {
        let outcome = cells::run(cells::Options { seed, bug, trace, day: false });
        all.add(&outcome.figures);
        (outcome.trace, outcome.violation)
    })?;
    println!("{seeds} seeds from {from} in {took_s:.1} s, no violation found: {all}");
    Ok(())
}

/// Makes a run for each seed; `run` gives its trace and the rule that it broke. Returns the time that all took, in seconds.
fn each_seed(
    command: &str,
    seeds: u64,
    from: u64,
    bug: Option<String>,
    mut run: impl FnMut(u64) -> (String, Option<String>),
) -> anyhow::Result<f64> {
    let began = std::time::Instant::now();
    for seed in from..from + seeds {
        let (trace, violation) = run(seed);
        print!("{trace}");
        if let Some(violation) = violation {
            println!("seed {seed}: {violation}");
            let bug = bug.map(|bug| format!(" --bug {bug}")).unwrap_or_default();
            anyhow::bail!("holm-sim {command} --from {seed} --seeds 1 --trace{bug}");
        }
    }
    Ok(began.elapsed().as_secs_f64())
}

fn name(bug: impl clap::ValueEnum) -> String {
    bug.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
}
