//! The cells that are away because of a rollout.
//!
//! A rollout usually replaces a cell that is away. But a small site is away for each reboot, and for longer if its kernel hangs. Its
//! replacement would go the same way, and so would the whole fleet. Such a cell therefore holds up its wave, and finally fails.

use std::time::Duration;

use holm_api::Code;
use holm_model::cell::Cell;
use holm_model::command::{FleetChange, RolloutChange};
use holm_model::rollout::{Rollout, RolloutState, UPDATES};
use holm_model::rollouts::{Move, is_watched, next_move};
use holm_model::site::Stage;
use holm_model::{State, Timestamp};

use super::orders::host_work;
use super::visits::{failure, ticket};
use crate::reboot::DEFAULT_TIMEOUT_S;
use crate::{Failure, Result};

/// The time for a return to the old kernel, beyond the limits of a reboot and of a trial.
const RETURN_S: u64 = 600;

/// The cell that keeps the rollout from making its `next` move.
fn awaited<'a>(state: &'a State, rollout: &Rollout, next: Option<Move>) -> Option<&'a Cell> {
    if !rollout.is_for_hosts() || rollout.state != RolloutState::Running {
        return None;
    }
    let begun = rollout.targets.iter().filter(|(_, it)| match it.progress.stage {
        Stage::Applying => true,
        // A cell that has gone during the soak matters only if no other has proved the wave.
        Stage::Succeeded => matches!(next, Some(Move::Substitute(_))) && is_watched(rollout, it),
        _ => false,
    });
    let away = begun.filter_map(|(id, _)| state.cells.cells.get(id)).filter(|cell| !cell.up);
    away.min_by_key(|cell| cell.up_changed_at).filter(|_| takes_cells_away(rollout))
}

fn takes_cells_away(rollout: &Rollout) -> bool {
    let work = host_work(rollout);
    work.update.is_some() || work.allows_restart
}

fn away_in<'a>(state: &'a State, rollout: &Rollout, stages: &[Stage]) -> Option<&'a Cell> {
    let targets = rollout.targets.iter().filter(|(_, it)| stages.contains(&it.progress.stage));
    targets.filter_map(|(id, _)| state.cells.cells.get(id)).find(|cell| !cell.up)
}

/// A resumption forgets that a failed cell had begun.
pub(super) fn check_resumption(state: &State, rollout: &Rollout, change: &RolloutChange) -> Result<()> {
    let (RolloutChange::Resume { skips_failed: false }
    | RolloutChange::AcceptProblems { skips_failed: false }) = change
    else {
        return Ok(());
    };
    let Some(cell) = away_in(state, rollout, &[Stage::Failed]).filter(|_| takes_cells_away(rollout)) else {
        return Ok(());
    };
    let detail =
        format!("cell {} has failed and is away, so the same work could take down the next cell", cell.name);
    Err(Failure::new(Code::WrongState, detail)
        .hint("wait until `holm cell list` shows it as up. To give other cells the same updates anyway, add --skip-failed"))
}

/// A cell that is away has not reported which kernel a new update must leave out.
pub(super) fn check_new_update(state: &State) -> Result<()> {
    let mut updates =
        state.fleet.rollouts.values().filter(|it| it.site == UPDATES && it.state != RolloutState::Replaced);
    // The top needs some seconds to notice that a cell has gone.
    let is_busy = |it: &Rollout| {
        it.state == RolloutState::Paused
            && it.targets.iter().any(|(cell, target)| {
                target.progress.stage == Stage::Applying && state.cells.cells.contains_key(cell)
            })
    };
    let Some(earlier) =
        updates.find(|it| is_busy(it) || away_in(state, it, &[Stage::Applying, Stage::Failed]).is_some())
    else {
        return Ok(());
    };
    let number = earlier.number;
    let detail = format!(
        "a cell of rollout {number} has not returned from its update, so the newest kernel may be bad"
    );
    Err(Failure::new(Code::WrongState, detail).hint(format!(
        "wait for the cell that `holm rollout status {number}` names. To try the newest kernel anyway, add --retry-kernel"
    )))
}

/// The change that the rollout makes without a cell's report. A cell counts as away for at most this daemon's `uptime`, because
/// it may have returned while the top was off.
pub fn next_change(
    state: &State,
    rollout: &Rollout,
    now: Timestamp,
    uptime: Duration,
) -> Option<FleetChange> {
    let next = next_move(state, rollout, now);
    let Some(cell) = awaited(state, rollout, next) else {
        return next.map(|_| FleetChange::Rollout { number: rollout.number, change: RolloutChange::Advance });
    };
    let timeout_s = host_work(rollout).update.and_then(|it| it.node_timeout_s).unwrap_or(DEFAULT_TIMEOUT_S);
    let limit_s = 2 * u64::from(timeout_s) + RETURN_S;
    let away = Duration::from_millis(now.since_ms(cell.up_changed_at)).min(uptime);
    let ticket = ticket(state, cell.id, rollout).filter(|_| away.as_secs() >= limit_s)?;
    let message = format!(
        "the cell has been away for {} minutes since the work on its hosts began. A host that hangs needs a power cycle",
        limit_s / 60
    );
    Some(failure(cell.id, ticket, message))
}

/// Continues "Waiting, because".
pub(super) fn reason(state: &State, rollout: &Rollout) -> Option<String> {
    let cell = awaited(state, rollout, rollout.soak_until().and_then(|end| next_move(state, rollout, end)))?;
    Some(format!("cell {} has been away since the work on its hosts began", cell.name))
}

#[cfg(test)]
mod tests {
    use holm_model::ClusterId;
    use holm_model::rollout::{REBOOTS, Target};
    use holm_model::site::Progress;
    use holm_model::state::Cluster;
    use serde_json::json;

    use super::*;
    use crate::sites::order::pack;

    const DAY: Duration = Duration::from_secs(86_400);

    /// A top whose only cell went away at the time 0, during a rollout that may restart its hosts.
    fn top_with_an_absent_cell() -> (State, Rollout) {
        let (id, mut state) = (ClusterId::default(), State::default());
        state.cluster = Some(Cluster { id, name: "top".into(), created_at: Timestamp(0), version: 10 });
        let cell = Cell {
            id,
            name: "berlin".into(),
            secret: holm_model::secret::Digest([1; 32]),
            enabled: true,
            draining: false,
            up: false,
            up_changed_at: Timestamp(0),
            summary: None,
            known: Default::default(),
            common: Default::default(),
            joined_at: Timestamp(0),
            revision: Default::default(),
            recoveries: Vec::new(),
            revoked: Vec::new(),
        };
        state.cells.cells.insert(id, cell);
        let hosts = json!({"allows_restart": true});
        let order =
            json!({"source": {"text": ""}, "options": {}, "variables": {}, "images": {}, "hosts": hosts});
        let progress = Progress { stage: Stage::Applying, ..Progress::default() };
        let target = Target { wave: 1, issued: Some(Default::default()), progress, ..Target::default() };
        let rollout = Rollout {
            number: 1,
            project: "default".into(),
            site: REBOOTS.into(),
            order: pack(&order).unwrap(),
            state: RolloutState::Running,
            is_undo: false,
            is_urgent: false,
            targets: [(id, target)].into_iter().collect(),
            wave: 1,
            soak_ms: 0,
            soak_since: None,
            actor: "anna".into(),
            started_at: Timestamp(0),
            revision: Default::default(),
            identity: None,
            follow: None,
            copy_of: None,
            renamed_from: None,
            has_passed: false,
            accepts_data_loss: false,
            cancelled_by: None,
            versions: Default::default(),
        };
        (state, rollout)
    }

    #[test]
    fn downtime_of_the_top_is_not_an_absence_of_its_cell() {
        let (state, rollout) = top_with_an_absent_cell();
        let now = Timestamp(DAY.as_secs() * 1_000);
        assert_eq!(next_change(&state, &rollout, now, Duration::from_secs(60)), None);
        let Some(FleetChange::Rollout { change: RolloutChange::Report { progress, .. }, .. }) =
            next_change(&state, &rollout, now, DAY)
        else {
            panic!("a cell that was away for a day has not failed")
        };
        assert_eq!(progress.stage, Stage::Failed);
    }
}
