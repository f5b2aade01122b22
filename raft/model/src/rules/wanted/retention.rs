//! Chooses the rollouts that a top can forget.

use std::collections::BTreeSet;

use super::{counts, files, history, present, revisions, since_missed};
use crate::records::rollout::{KEPT_MAX, ROLLOUTS_MAX, RolloutState};
use crate::records::site::Stage;
use crate::state::replicated::State;

/// The rollouts to remove before another one begins. None if there is no space for it.
pub(crate) fn to_retire(state: &State) -> Option<Vec<u32>> {
    let rollouts = &state.fleet.rollouts;
    if rollouts.len() < ROLLOUTS_MAX {
        return Some(Vec::new());
    }
    let (mut needed, mut approving) = (BTreeSet::new(), BTreeSet::new());
    for &cell in state.cells.cells.keys() {
        for file in files(state, cell) {
            let all = || history(state, cell, file);
            // An undo returns to the revision and the variables before the latest ones.
            let parts = revisions(state, cell, file)
                .take(2)
                .chain(all().filter(|part| counts(state, *part)).take(2))
                .chain(all().filter(|(it, target)| {
                    it.is_undo && it.state != RolloutState::Replaced && target.is_open()
                }))
                // The latest success ends the approvals of all earlier rollouts.
                .chain(revisions(state, cell, file).find(|(_, it)| it.progress.stage == Stage::Succeeded))
                .chain(all().take(1));
            needed.extend(parts.flat_map(|(it, _)| [it.number, it.copy_of.unwrap_or(it.number)]));
            needed.extend(present(state, cell, file).map(|it| it.ticket.rollout));
            approving.extend(since_missed(state, cell, file, u32::MAX).iter().map(|(it, _)| it.number));
        }
    }
    let old = rollouts.values().take(rollouts.len() + 1 - ROLLOUTS_MAX);
    let (reserve, spent): (Vec<u32>, Vec<u32>) = old
        .filter(|it| it.state != RolloutState::Running && !needed.contains(&it.number))
        .map(|it| it.number)
        .partition(|number| approving.contains(number));
    match rollouts.len() - spent.len() < KEPT_MAX {
        true => Some(spent),
        // Without an approval, a cell fails before it changes anything.
        false => reserve.first().map(|oldest| vec![*oldest]),
    }
}
