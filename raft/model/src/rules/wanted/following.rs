//! Finds the files that a new or relabelled cell is to get.

use std::collections::{BTreeMap, BTreeSet};

use super::{assignment, counts, history, is_cancelled, lost_rollout};
use crate::records::rollout::{Follow, Rollout, RolloutState};
use crate::state::replicated::State;
use crate::values::id::ClusterId;

/// The finished rollouts that the cell is to get a copy of, at most one per file.
pub fn to_follow(state: &State, cell: ClusterId) -> Vec<&Rollout> {
    let (none, mut files) = (BTreeMap::new(), BTreeSet::new());
    let labels = state.fleet.labels.get(&cell).unwrap_or(&none);
    let selects = |it: &Follow| !it.excluded.contains(&cell) && it.selector.iter().all(|it| it.holds(labels));
    let mut due = Vec::new();
    // A cancelled rollout is never done, so no cell must wait for it.
    for rollout in state.fleet.rollouts.values().rev().filter(|it| !is_cancelled(state, it)) {
        let file = rollout.file();
        if !(rollout.follow.as_ref().is_some_and(selects) && is_in_use(state, rollout) && files.insert(file))
        {
            continue;
        }
        let is_busy = history(state, cell, file).any(|(it, _)| match it.state {
            RolloutState::Running | RolloutState::Paused => true,
            RolloutState::Failed => !it.is_undo,
            RolloutState::Done | RolloutState::Replaced => false,
        });
        // The cell may have carried out a cancelled rollout while it was away.
        let is_unknown = assignment(state, cell, file)
            .is_some_and(|(it, target)| is_cancelled(state, it) && target.is_open());
        // A copy that was undone or cancelled is not made again.
        let last = history(state, cell, file)
            .find(|part| counts(state, *part) || part.0.copy_of == Some(rollout.number));
        let is_outdated = last.is_none_or(|(last, _)| {
            let origin = last.copy_of.unwrap_or(last.number);
            let follow = state.fleet.rollouts.get(&origin).and_then(|it| it.follow.as_ref());
            origin < rollout.number || follow.is_some_and(|it| !selects(it))
        });
        if rollout.state == RolloutState::Done
            && is_outdated
            && !is_busy
            && !is_unknown
            && lost_rollout(state, cell, file).is_none()
        {
            due.push(rollout);
        }
    }
    due
}

/// Whether it is still the latest rollout for one of its own cells, also among those that have renamed its file. A cancelled
/// rollout is never followed, so it does not take that place even where it counts.
fn is_in_use(state: &State, rollout: &Rollout) -> bool {
    let stays = |it: &Rollout| !it.is_undo && !is_cancelled(state, it);
    let mut cells = rollout.targets.keys().filter(|cell| state.cells.cells.contains_key(*cell));
    cells.any(|cell| {
        history(state, *cell, rollout.file())
            .find(|(it, _)| stays(it))
            .is_some_and(|(it, _)| it.number == rollout.number)
            && !state
                .fleet
                .rollouts
                .values()
                .any(|it| it.renames(rollout) && it.targets.contains_key(cell) && stays(it))
    })
}
