//! Finds rollouts, and keeps a caller that is limited to cells from changing those of other cells.

use holm_api::Code;
use holm_model::rollout::Rollout;
use holm_model::{Command, Kind, State};

use crate::cell_limit::{covers_rollout, sees_rollout};
use crate::placement::trial_state::state_after;
use crate::{Failure, Intent, Project, Result};

/// Finds a rollout by its number. `latest` is the newest one that the caller sees.
pub fn find<'a>(state: &'a State, project: &Project, name: &str) -> Result<&'a Rollout> {
    let mut visible = state.fleet.rollouts.values().filter(|it| sees_rollout(state, project, it));
    if name == "latest" {
        let subject = if project.has_cell_limit() { "your cells have" } else { "the cluster has" };
        return visible.next_back().ok_or_else(|| {
            Failure::new(Code::NotFound, format!("{subject} had no rollout"))
                .hint("begin one with `holm rollout start`")
        });
    }
    let number = name.parse::<u32>().ok();
    visible.find(|it| Some(it.number) == number).ok_or_else(|| Failure::not_found(Kind::Rollout, name))
}

pub fn find_to_change<'a>(state: &'a State, intent: &Intent, name: &str) -> Result<&'a Rollout> {
    let rollout = find(state, &intent.project, name)?;
    if covers_rollout(state, &intent.project, rollout) {
        return Ok(rollout);
    }
    Err(beyond_limit(intent, "change", rollout).hint("an administrator without a limit to cells can do this"))
}

/// Refuses the start of a rollout that would replace a paused or failed one beyond the caller's cells.
pub fn confined(state: &State, intent: &Intent, start: Command) -> Result<Command> {
    // Apply gives its own refusals, or repeats its reply to an earlier attempt of this request.
    if intent.project.has_cell_limit()
        && let Ok((after, _)) = state_after(state, intent.actor(), start.clone())
    {
        for before in state.fleet.rollouts.values().filter(|it| !covers_rollout(state, &intent.project, it)) {
            if after.fleet.rollouts.get(&before.number).is_some_and(|it| it.state != before.state) {
                return Err(beyond_limit(intent, "replace", before).hint(
                    "an administrator without a limit to cells must first finish or cancel that rollout",
                ));
            }
        }
    }
    Ok(start)
}

fn beyond_limit(intent: &Intent, verb: &str, rollout: &Rollout) -> Failure {
    let (name, number) = (&intent.caller.name, rollout.number);
    Failure::new(
        Code::Forbidden,
        format!("`{name}` cannot {verb} rollout {number}, because it also applies to other cells"),
    )
}
