//! Parameters of a run, as its history begins: enough to repeat it.

use serde::{Deserialize, Serialize};

use super::{FaultPlan, Options, Test};
use crate::history::Fault;
use crate::nemesis::RunLength;

/// Parameters of a run: the first line of its history.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Parameters {
    pub test: String,
    /// Command that repeats the run, with the same choices.
    pub command: String,
    pub seed: u64,
    /// Requested number of faults; none if the run was limited by time.
    pub rounds: Option<u64>,
    pub nodes: usize,
    pub hypervisor: String,
    /// Whether nodes had networks and disks of their own.
    pub isolated: bool,
    /// Name of a nemesis that replaces the test's own faults.
    pub nemesis: Option<String>,
    /// Requested duration, if the run was not limited by a number of faults.
    pub seconds: Option<u64>,
}

impl Parameters {
    pub(super) fn of(test: Test, options: &Options, plan: Option<FaultPlan>) -> Self {
        let (extent, rounds) = match plan {
            None => (format!("--rounds {}", options.rounds), Some(options.rounds)),
            Some(FaultPlan { nemesis, extent: RunLength::Rounds(rounds) }) => {
                (format!("--nemesis {} --rounds {rounds}", nemesis.name()), Some(rounds))
            }
            Some(FaultPlan { nemesis, extent: RunLength::Seconds(seconds) }) => {
                (format!("--nemesis {} --seconds {seconds}", nemesis.name()), None)
            }
        };
        let (name, hypervisor) = (test.name(), options.hypervisor.as_str());
        let choice = if test.uses_stand_in() { String::new() } else { format!(" --hypervisor {hypervisor}") };
        let command = format!(
            "cargo run -p holm-jepsen -- run --test {name} {extent} --seed {} --nodes {}{choice}",
            options.seed, options.nodes
        );
        Self {
            test: name,
            command,
            seed: options.seed,
            rounds,
            nodes: options.nodes,
            hypervisor: hypervisor.to_owned(),
            isolated: plan.is_some() || test.is_isolated(),
            nemesis: plan.map(|plan| plan.nemesis.name()),
            seconds: plan.and_then(|plan| match plan.extent {
                RunLength::Seconds(seconds) => Some(seconds),
                RunLength::Rounds(_) => None,
            }),
        }
    }

    /// Number of faults that should have happened.
    pub(super) fn expected(&self, happened: &[Fault]) -> u64 {
        self.rounds.unwrap_or_else(|| happened.len().max(1) as u64)
    }
}
