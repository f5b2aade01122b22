//! `holm-sim rollouts`: runs many histories. The result does not depend on the number of threads.

use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{bail, ensure};

use super::{Fault, Options, Statistics, run};

const PROGRESS_PERIOD: Duration = Duration::from_secs(10);
/// This many histories must include every kind of event and result.
const COMPLETE_FROM: u64 = 2_000;

#[derive(Debug, clap::Args)]
pub struct Search {
    #[arg(long, visible_alias = "seeds", default_value_t = 1)]
    histories: u64,
    /// The seed of the first history.
    #[arg(long, visible_alias = "from", default_value_t = 1)]
    seed: u64,
    /// The default is the number of processors.
    #[arg(long)]
    threads: Option<NonZeroUsize>,
    /// Print every event.
    #[arg(long)]
    trace: bool,
    /// Use the rules of the releases 0.4.0 and 0.5.0, and succeed only if all their known faults are found.
    #[arg(long)]
    old_rules: bool,
}

impl Search {
    pub fn run(&self) -> anyhow::Result<()> {
        let Self { histories, seed: first, threads, trace, old_rules } = *self;
        let threads = threads.map_or_else(thread::available_parallelism, Ok)?.get();
        let (began, mut shown) = (Instant::now(), Instant::now());
        let (mut statistics, mut faults) =
            (Statistics::default(), BTreeMap::<Fault, BTreeMap<u64, String>>::new());
        thread::scope(|scope| {
            let (sender, outcomes) = mpsc::channel();
            for (offset, sender) in std::iter::repeat_n(sender, threads).enumerate() {
                let mut seeds = (first..first + histories).skip(offset).step_by(threads);
                scope.spawn(move || {
                    seeds.all(|seed| sender.send((seed, run(Options { seed, trace, old_rules }))).is_ok())
                });
            }
            for (done, (seed, outcome)) in outcomes.into_iter().enumerate() {
                print!("{}", outcome.trace);
                statistics.add(&outcome.statistics);
                if let Some(violation) = outcome.violation {
                    faults.entry(violation.fault).or_default().insert(seed, violation.detail);
                }
                if shown.elapsed() >= PROGRESS_PERIOD {
                    shown = Instant::now();
                    let violations: usize = faults.values().map(BTreeMap::len).sum();
                    eprintln!("{done} of {histories} histories, {violations} violations");
                }
            }
        });
        println!("{statistics}{histories} histories from seed {first} in {:.1?}", began.elapsed());
        for (fault, seeds) in &faults {
            println!("{fault:?} in {} histories", seeds.len());
            seeds.iter().take(10).for_each(|(seed, detail)| println!("  seed {seed}: {detail}"));
        }
        if old_rules {
            let missing = Vec::from_iter(Fault::OF_OLD_RULES.iter().filter(|it| !faults.contains_key(it)));
            ensure!(trace || missing.is_empty(), "{missing:?} not found. Try more --histories");
            return Ok(());
        }
        if let Some(seed) = faults.values().flat_map(BTreeMap::keys).min() {
            bail!("holm-sim rollouts --seed {seed} --trace");
        }
        let missing = statistics.missing();
        ensure!(histories < COMPLETE_FROM || missing.is_empty(), "the histories had no {missing:?}");
        println!("no violation found");
        Ok(())
    }
}
