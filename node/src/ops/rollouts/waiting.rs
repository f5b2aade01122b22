//! Describes the progress of a rollout, and explains why it waits.

use holm_api::operation::WaitStatus;
use holm_model::rollout::{Proof, Rollout, RolloutState, Target};
use holm_model::site::Stage;
use holm_model::{ClusterId, State};

use super::wording::named_cells;
use crate::ops::timestamp;

pub fn progress(state: &State, rollout: &Rollout) -> WaitStatus {
    let (number, targets) = (rollout.number, &rollout.targets);
    let done = targets.values().filter(|it| it.progress.stage.has_ended()).count();
    let counts =
        format!("wave {} of {}, cells done: {done} of {}", rollout.wave, rollout.last_wave(), targets.len());
    if rollout.state == RolloutState::Paused {
        let resume = format!("The rollout is paused. To continue, run `holm rollout resume {number}`");
        return WaitStatus::running("paused", counts).advise(Some(resume));
    }
    let soak = rollout.soak_until().filter(|until| Some(*until) != rollout.soak_since);
    let message = match (reason(state, rollout), soak) {
        (Some(why), _) => format!("{counts}. Waiting, because {why}"),
        (None, Some(until)) => format!("{counts}. The next wave begins at {}", timestamp(until)),
        (None, None) => counts,
    };
    let awaits_window = rollout.is_undo
        && !rollout.is_urgent
        && targets.values().any(|it| it.progress.stage == Stage::Waiting);
    WaitStatus::running("rolling_out", message).advise(
        awaits_window.then(|| format!("To ignore the windows, run `holm rollout undo {number} --now`")),
    )
}

/// None while a cell is working or soaking.
pub(super) fn reason(state: &State, rollout: &Rollout) -> Option<String> {
    let is_up = |cell: &ClusterId| state.cells.cells.get(cell).is_some_and(|it| it.up);
    let reachable = || rollout.targets.iter().filter(|(cell, _)| is_up(cell)).map(|(_, target)| target);
    if rollout.state != RolloutState::Running || rollout.is_undo || reachable().any(Target::is_open) {
        return None;
    }
    for target in
        rollout.targets.values().filter(|it| (it.wave, it.progress.stage) == (rollout.wave, Stage::Succeeded))
    {
        if let Some(Proof::Problem(headline)) = &target.proof {
            let (cell, number) = (&target.name, rollout.number);
            return Some(format!(
                "cell {cell} has a new problem: {headline}. Run `holm --in-cell {cell} check` and remove the cause, or run \
                 `holm rollout cancel {number}`"
            ));
        }
    }
    let witnesses =
        || reachable().filter(|it| (it.wave, it.progress.stage) == (rollout.wave, Stage::Succeeded));
    for target in witnesses() {
        if let Some(Proof::Pending(why)) = &target.proof {
            let subject = if rollout.is_for_hosts() { "hosts" } else { "VMs" };
            return Some(format!("cell {} cannot check its {subject} yet: {why}", target.name));
        }
    }
    let can_continue = reachable().any(|it| it.issued.is_none())
        || witnesses().any(|it| !matches!(it.proof, Some(Proof::Missing(_))));
    let away = rollout.targets.iter().filter(|(cell, it)| !is_up(cell) && !it.progress.stage.has_ended());
    let mut away: Vec<&str> = away.map(|(_, it)| it.name.as_str()).collect();
    if can_continue || away.is_empty() {
        return None;
    }
    away.sort_unstable();
    let number = rollout.number;
    let retry = witnesses().next().filter(|_| !rollout.is_for_hosts()).map(|it| {
        format!(
            ". To check cell {} again, start its VMs, and run `holm rollout pause {number}` and `holm rollout resume {number}`",
            it.name
        )
    });
    Some(format!(
        "no reachable cell has proved the {}. The rollout continues when {}{} returns{}",
        if rollout.is_for_hosts() { "change" } else { "file" },
        if away.len() > 1 { "one of the " } else { "" },
        named_cells(&away),
        retry.unwrap_or_default()
    ))
}
