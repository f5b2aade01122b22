//! Describes the progress of a rollout, and explains why it waits.

use std::time::Duration;

use holm_api::operation::WaitStatus;
use holm_api::text;
use holm_model::rollout::{Proof, Rollout, RolloutState, Target};
use holm_model::rollouts::problems;
use holm_model::site::Stage;
use holm_model::workflows::unfinished_cells;
use holm_model::{ClusterId, State, Timestamp};

use super::wording::named_cells;
use crate::timestamp;

/// How long after the end of a soak a wait tolerates a new problem, unless its request has another time.
const PROBLEM_TIMEOUT_S: u32 = 300;

/// The end of a wait whose rollout is still held up by a problem. The rollout itself keeps running.
pub fn overdue(
    state: &State,
    rollout: &Rollout,
    now: Timestamp,
    timeout_s: Option<u32>,
) -> Option<WaitStatus> {
    let timeout_s = u64::from(timeout_s.unwrap_or(PROBLEM_TIMEOUT_S));
    rollout.soak_until().filter(|until| until.after_ms(timeout_s * 1_000) <= now)?;
    let (problem, remedy) = first_problem(state, rollout)?;
    let time = text::span(Duration::from_secs(timeout_s));
    let message = format!("Wave {} has waited for more than {time}, because {problem}", rollout.wave);
    Some(WaitStatus::failed("cell_problem", message).advise(Some(remedy)))
}

/// Why a rollout is incomplete although all its waves are released.
pub fn shortfall(state: &State, number: u32) -> String {
    let rollout = state.fleet.rollouts.get(&number);
    let mut cells = Vec::from_iter(rollout.into_iter().flat_map(|it| unfinished_cells(state, it)));
    cells.sort_unstable();
    match cells[..] {
        [] => "Not every cell had done the work".to_owned(),
        _ => format!(
            "The work is not done in {}. A cell that is away continues when it returns",
            named_cells(&cells)
        ),
    }
}

/// The problem that holds up the wave, and the next step.
fn first_problem(state: &State, rollout: &Rollout) -> Option<(String, String)> {
    let mut all = problems(state, rollout).map(|(cell, text)| (rollout.targets[&cell].name.as_str(), text));
    let ((cell, description), number) = (all.next()?, rollout.number);
    let others = Vec::from_iter(all.map(|(cell, _)| cell));
    let others = if others.is_empty() {
        String::new()
    } else {
        format!(". New problems are also reported by {}", named_cells(&others))
    };
    let remedy = format!(
        "Run `holm --in-cell {cell} check`. The rollout continues when you remove the cause. To continue despite it, run \
         `holm rollout resume {number} --accept-problems`. To end the rollout, run `holm rollout cancel {number}`"
    );
    Some((format!("cell {cell} has a new problem: {description}{others}"), remedy))
}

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
    if let Some(reason) = super::absences::reason(state, rollout) {
        return Some(reason);
    }
    let is_up = |cell: &ClusterId| state.cells.cells.get(cell).is_some_and(|it| it.up);
    let reachable = || rollout.targets.iter().filter(|(cell, _)| is_up(cell)).map(|(_, target)| target);
    if rollout.state != RolloutState::Running || rollout.is_undo || reachable().any(Target::is_open) {
        return None;
    }
    if let Some((problem, remedy)) = first_problem(state, rollout) {
        return Some(format!("{problem}. {remedy}"));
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
