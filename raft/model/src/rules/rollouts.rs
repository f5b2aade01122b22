//! Decides when a rollout moves on, and which order each cell has.

use std::collections::BTreeMap;

use crate::records::rollout::{Proof, Rollout, RolloutState, Target};
use crate::records::site::{Site, Stage};
use crate::rules::wanted::assignment;
use crate::state::replicated::State;
use crate::values::id::{ClusterId, Timestamp};
use crate::values::version::Feature;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Move {
    /// No cell of the wave can prove the file, so this cell of a later wave joins it.
    Substitute(ClusterId),
    BeginSoak,
    ReleaseWave,
    Finish,
}

/// A wave has passed when all its reachable cells are finished, and at least one has proved the file at the end of the soak.
pub fn next_move(state: &State, rollout: &Rollout, now: Timestamp) -> Option<Move> {
    let is_up = |cell: &ClusterId| state.cells.cells.get(cell).is_some_and(|cell| cell.up);
    let has_moved_on = |cell: &ClusterId| has_later_order(state, rollout, *cell);
    let responds = |cell: &ClusterId| is_up(cell) && !has_moved_on(cell);
    let open = || rollout.targets.iter().filter(|(_, target)| target.is_open());
    if rollout.state != RolloutState::Running || open().any(|(cell, _)| responds(cell)) {
        return None;
    }
    let successes = || rollout.targets.iter().filter(|(_, target)| target.progress.stage == Stage::Succeeded);
    let of_wave = || successes().filter(|(_, target)| target.wave == rollout.wave);
    let unreleased = || rollout.targets.iter().filter(|(_, target)| target.issued.is_none());
    let mut is_proved = of_wave().next().is_some();
    if is_proved && rollout.needs_proof() {
        let Some(until) = rollout.soak_until() else { return Some(Move::BeginSoak) };
        let witnesses = || of_wave().filter(|(cell, _)| responds(cell)).map(|(_, target)| target);
        let has_problem = problems(state, rollout).next().is_some();
        if now < until || has_problem || witnesses().any(lacks_proof) {
            return None;
        }
        is_proved = witnesses().any(|it| matches!(it.proof, Some(Proof::Given | Proof::Unsupported)));
    }
    if rollout.is_undo || unreleased().next().is_none() {
        let has_ended = open().all(|(cell, _)| has_moved_on(cell));
        return (rollout.is_undo || has_ended || successes().next().is_some()).then_some(Move::Finish);
    }
    if !is_proved {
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

/// Such a cell sends no more reports for this rollout.
fn has_later_order(state: &State, rollout: &Rollout, cell: ClusterId) -> bool {
    state.supports(Feature::WantedStates)
        && !rollout.is_undo
        && assignment(state, cell, rollout.file()).is_some_and(|(it, _)| it.number > rollout.number)
}

/// The cells whose new problems hold up the present wave, each with the description of those.
pub fn problems<'a>(state: &'a State, rollout: &'a Rollout) -> impl Iterator<Item = (ClusterId, &'a str)> {
    rollout.targets.iter().filter_map(move |(cell, target)| {
        let Some(Proof::Problem(description)) = &target.proof else { return None };
        let holds_up = rollout.needs_proof()
            && rollout.state != RolloutState::Replaced
            && (target.wave, target.progress.stage) == (rollout.wave, Stage::Succeeded)
            && state.cells.cells.contains_key(cell)
            && !has_later_order(state, rollout, *cell);
        holds_up.then_some((*cell, description.as_str()))
    })
}

pub(crate) fn lacks_proof(target: &Target) -> bool {
    matches!(target.proof, None | Some(Proof::Pending(_) | Proof::Problem(_)))
}

/// Whether the soak has ended, and the cell has yet to check its changed VMs.
pub fn wants_proof(rollout: &Rollout, target: &Target, now: Timestamp) -> bool {
    rollout.needs_proof()
        && (target.wave, target.progress.stage) == (rollout.wave, Stage::Succeeded)
        && lacks_proof(target)
        && rollout.soak_until().is_some_and(|until| until <= now)
}

/// The other rollouts of the file that have a cell in common with this one, oldest first.
pub fn overlapping<'a>(state: &'a State, rollout: &'a Rollout) -> impl Iterator<Item = &'a Rollout> {
    state.fleet.rollouts.values().filter(move |other| {
        other.number != rollout.number
            && other.has_file_of(rollout)
            && (!state.supports(Feature::WantedStates)
                || other.targets.keys().any(|cell| rollout.targets.contains_key(cell)))
    })
}

/// The number of the later rollout that prevents an undo.
pub fn overtaken_by(state: &State, rollout: &Rollout) -> Option<u32> {
    overlapping(state, rollout).map(|it| it.number).max().filter(|number| *number > rollout.number)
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
    let soaks = || {
        rollout.state == RolloutState::Running
            && (rollout.needs_proof() && rollout.soak_since.is_some()
                || rollout.soak_ms > 0 && rollout.wave < rollout.last_wave())
    };
    match target.progress.stage {
        Stage::Succeeded => target.wave == rollout.wave && !rollout.is_undo && soaks(),
        stage => !stage.has_ended(),
    }
}

/// In a cell, the number of the file's latest rollout, if that is unfinished here or open on the top.
pub fn open_rollout(state: &State, site: &Site) -> Option<u32> {
    let own = site.assignment.as_ref()?;
    let is_open_on_top = state.fleet.open_rollouts.iter().flatten().any(|id| own.ticket.id == Some(*id));
    // Only the top resumes a paused order. It never does after a replacement, or after the cell has left.
    let can_continue =
        !site.application.is_held || state.top.is_some() && state.fleet.open_rollouts.is_none();
    (is_open_on_top || can_continue && !own.progress.stage.has_ended()).then_some(own.ticket.rollout)
}
