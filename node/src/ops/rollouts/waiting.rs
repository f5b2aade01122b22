//! Explains why a running rollout makes no progress.

use holm_model::rollout::{Proof, Rollout, RolloutState, Target};
use holm_model::site::Stage;
use holm_model::{ClusterId, State};

use super::wording::named_cells;

/// None while a cell is working or soaking.
pub(super) fn reason(state: &State, rollout: &Rollout) -> Option<String> {
    let is_up = |cell: &ClusterId| state.cells.cells.get(cell).is_some_and(|it| it.up);
    let reachable = || rollout.targets.iter().filter(|(cell, _)| is_up(cell)).map(|(_, target)| target);
    if rollout.state != RolloutState::Running || rollout.is_undo || reachable().any(Target::is_open) {
        return None;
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
