//! Decides when a rollout moves on, and which order each cell has.

use std::collections::BTreeMap;

use crate::records::rollout::{Rollout, RolloutState, Target};
use crate::records::site::Stage;
use crate::state::replicated::State;
use crate::values::id::{ClusterId, Timestamp};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Move {
    /// No cell of the wave can prove the file, so this cell of a later wave joins it.
    Substitute(ClusterId),
    BeginSoak,
    ReleaseWave,
    Finish,
}

/// A wave has passed when all its reachable cells are finished, and at least one has succeeded.
pub fn next_move(state: &State, rollout: &Rollout, now: Timestamp) -> Option<Move> {
    let is_up = |cell: &ClusterId| state.cells.cells.get(cell).is_some_and(|cell| cell.up);
    let released = || rollout.targets.iter().filter(|(_, target)| target.issued.is_some());
    if rollout.state != RolloutState::Running
        || released().any(|(cell, target)| !target.progress.stage.has_ended() && is_up(cell))
    {
        return None;
    }
    let successes = || released().filter(|(_, target)| target.progress.stage == Stage::Succeeded);
    let unreleased = || rollout.targets.iter().filter(|(_, target)| target.issued.is_none());
    if rollout.is_undo || unreleased().next().is_none() {
        let has_ended = released().all(|(_, target)| target.progress.stage.has_ended());
        return (rollout.is_undo || has_ended || successes().next().is_some()).then_some(Move::Finish);
    }
    if successes().all(|(_, target)| target.wave != rollout.wave) {
        let reachable = unreleased().filter(|(cell, _)| is_up(cell));
        return reachable
            .min_by_key(|(_, target)| (target.wave, &target.name))
            .map(|(cell, _)| Move::Substitute(*cell));
    }
    match rollout.soak_since {
        None if rollout.soak_ms > 0 => Some(Move::BeginSoak),
        Some(since) if now.since_ms(since) < rollout.soak_ms => None,
        _ => Some(Move::ReleaseWave),
    }
}

/// For each cell and file, the latest rollout that was released to the cell and has not left it out or been undone there.
pub fn assignments(state: &State) -> impl Iterator<Item = (ClusterId, &Rollout, &Target)> {
    let mut latest = BTreeMap::new();
    for rollout in state.fleet.rollouts.values() {
        for (cell, target) in &rollout.targets {
            if target.issued.is_some() && !rollout.leaves_out(target) {
                latest.insert((*cell, &rollout.project, &rollout.site), (*cell, rollout, target));
            }
        }
    }
    latest.into_values()
}

/// Whether the top must hear from the cell: it is not finished, or its VMs are being watched before the next wave.
pub fn is_watched(rollout: &Rollout, target: &Target) -> bool {
    let soaks =
        rollout.state == RolloutState::Running && rollout.soak_ms > 0 && rollout.wave < rollout.last_wave();
    match target.progress.stage {
        Stage::Succeeded => target.wave == rollout.wave && !rollout.is_undo && soaks,
        stage => !stage.has_ended(),
    }
}
