//! Repeats runs: with the same choices, or with an increasing number of faults until the rule breaks again. The first
//! faults of a seed are the same however many follow, so the smallest sufficient number can be found by trying.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use clap::ValueEnum;

use super::{FaultPlan, Options, Parameters, Test, run_under, stored};
use crate::harness::Hypervisor;
use crate::nemesis::{Nemesis, RunLength};
use crate::report::Report;

/// Tries for each number of faults, since the interleaving of real processes varies.
const ATTEMPTS: usize = 2;

/// Repeats the run in `folder`.
///
/// # Errors
/// When the folder is not that of a run, or the harness fails.
pub async fn replay(folder: &Path) -> Result<Report> {
    let (test, options, plan) = asked(folder)?;
    run_under(test, &options, plan).await
}

/// Searches for the smallest number of faults with which the seed of the run in `folder` breaks a rule, and returns
/// that run; if none did, the last one tried.
///
/// # Errors
/// As [`replay`], and when the run's length was given in seconds.
pub async fn shrink(folder: &Path) -> Result<Report> {
    let (test, options, plan) = asked(folder)?;
    let by_rounds = plan.is_none_or(|plan| matches!(plan.extent, RunLength::Rounds(_)));
    ensure!(by_rounds, "only runs with a fixed number of rounds can be shrunk");
    let mut last = None;
    for rounds in lengths(options.rounds) {
        for _ in 0..ATTEMPTS {
            let options = Options { rounds, ..options.clone() };
            let plan = plan.map(|plan| FaultPlan { extent: RunLength::Rounds(rounds), ..plan });
            let report = Box::pin(run_under(test, &options, plan)).await?;
            let broke = report.is_invalid();
            eprintln!("{rounds} rounds: {}", if broke { "broken" } else { "not broken" });
            if broke {
                return Ok(report);
            }
            last = Some(report);
        }
    }
    last.context("a run has at least one round")
}

/// Numbers of faults to try: 1, 2, 4 … and the whole.
fn lengths(whole: u64) -> Vec<u64> {
    let powers = std::iter::successors(Some(1_u64), |length| length.checked_mul(2));
    powers.take_while(|length| *length < whole).chain([whole]).collect()
}

fn asked(folder: &Path) -> Result<(Test, Options, Option<FaultPlan>)> {
    let parameters = stored::parameters(folder)?;
    let below = folder.canonicalize()?;
    let store = below
        .parent()
        .and_then(Path::parent)
        .context("the run's directory must be two levels below the store")?;
    parameters.asked(store)
}

impl Parameters {
    /// The arguments of [`run_under`] for the same run.
    fn asked(&self, store: &Path) -> Result<(Test, Options, Option<FaultPlan>)> {
        let named = |what: &str, name: &str| format!("there is no {what} `{name}`");
        let test =
            Test::from_str(&self.test, false).map_err(|_| anyhow::anyhow!(named("test", &self.test)))?;
        let hypervisor = [Hypervisor::Simulated, Hypervisor::CloudHypervisor];
        let hypervisor = hypervisor.into_iter().find(|known| known.as_str() == self.hypervisor);
        let extent = match self.seconds {
            Some(seconds) => RunLength::Seconds(seconds),
            None => RunLength::Rounds(self.rounds.unwrap_or(1)),
        };
        let plan = match &self.nemesis {
            Some(name) => {
                let nemesis =
                    Nemesis::from_str(name, false).map_err(|_| anyhow::anyhow!(named("nemesis", name)))?;
                Some(FaultPlan { nemesis, extent })
            }
            None => None,
        };
        let options = Options {
            rounds: self.rounds.unwrap_or(1),
            seed: self.seed,
            nodes: self.nodes,
            hypervisor: hypervisor.with_context(|| named("hypervisor", &self.hypervisor))?,
            store: store.to_owned(),
        };
        Ok((test, options, plan))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lengths_double_and_end_with_the_whole() {
        assert_eq!(lengths(1), [1]);
        assert_eq!(lengths(6), [1, 2, 4, 6]);
        assert_eq!(lengths(8), [1, 2, 4, 8]);
    }

    #[test]
    fn the_arguments_of_a_run_are_found_in_its_parameters() {
        let options = Options {
            rounds: 4,
            seed: 7,
            nodes: 5,
            hypervisor: Hypervisor::CloudHypervisor,
            store: "/store".into(),
        };
        for plan in [None, Some(FaultPlan { nemesis: Nemesis::PowerAll, extent: RunLength::Rounds(4) })] {
            let parameters = Parameters::of(Test::Register, &options, plan);
            let (test, again, under) = parameters.asked(Path::new("/store")).unwrap();
            assert_eq!((test, under), (Test::Register, plan));
            assert_eq!(format!("{again:?}"), format!("{options:?}"));
        }
    }
}
