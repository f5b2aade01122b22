//! Compares the problems of a cell before and after its part of a rollout. The top does this, so it covers cells of 0.5.0 too.

use std::collections::BTreeSet;

use holm_api::check::{HealthProblem, ProblemList, Severity};
use holm_model::command::{FleetChange, RolloutChange};
use holm_model::limits::clip;
use holm_model::rollout::{Rollout, Target};
use holm_model::site::Stage;
use holm_model::version::Feature;
use holm_model::{ClusterId, State};

/// Most problems that are stored for one cell. The failing ones come first, and any further one counts as new.
const KNOWN_MAX: usize = 200;

/// Whether the cell's problems must be stored before it gets the order.
pub fn are_wanted(state: &State, rollout: &Rollout, target: &Target) -> bool {
    state.supports(Feature::RolloutResults)
        && rollout.needs_proof()
        && !rollout.is_held()
        && target.progress.stage == Stage::Pending
        && target.known_problems.is_none()
}

pub fn note(rollout: &Rollout, cell: ClusterId, list: &ProblemList) -> FleetChange {
    // A failing problem is listed as a warning while its end is uncertain.
    let known = list.problems.iter().filter(|it| it.severity != Severity::Note);
    let problems = known.take(KNOWN_MAX).map(key).collect();
    FleetChange::Rollout { number: rollout.number, change: RolloutChange::NoteProblems { cell, problems } }
}

/// The failing problems that a cell did not have before.
pub struct NewProblems {
    pub description: String,
    /// Empty before cluster version 10.
    pub keys: BTreeSet<String>,
}

pub fn new(state: &State, target: &Target, list: &ProblemList) -> Option<NewProblems> {
    let known = target.known_problems.as_ref()?;
    let new = list.problems.iter().filter(|it| it.severity.fails_check() && !known.contains(&key(it)));
    let new = Vec::from_iter(new.take(KNOWN_MAX));
    let headline = &new.first()?.headline;
    let description = match new.len() - 1 {
        0 => clip(headline),
        others => clip(&format!("{headline} (and {others} more)")),
    };
    let keys = new.into_iter().map(key).filter(|_| state.supports(Feature::AcceptedProblems)).collect();
    Some(NewProblems { description, keys })
}

/// A release can change the wording, and a site file can replace a VM, so neither headlines nor ids would do.
fn key(problem: &HealthProblem) -> String {
    clip(&format!("{} {}/{}", problem.kind, problem.project.as_deref().unwrap_or_default(), problem.name))
}
