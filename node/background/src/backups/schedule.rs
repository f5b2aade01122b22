//! On the leader, begins the runs that are due and deletes the VMs of finished drills. Apply checks each step again.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use holm_model::backup::Schedule;
use holm_model::backups::{gives_way, running_run, spent_drill_vms};
use holm_model::command::{BackupChange, PurgeVm, ScheduleCause};
use holm_model::{Command, Reply, State, Timestamp};
use holm_node_base::app::App;
use holm_node_base::consensus::propose::propose;
use holm_node_ops::backups::{calendar, command};
use holm_raft::cadence;

const PERIOD: Duration = Duration::from_secs(2);

/// A refusal usually means that the leader's clock is behind. The next attempt waits this many periods.
const PERIODS_AFTER_REFUSAL: u32 = 8;

pub async fn run(app: &App) {
    let mut pause = PERIOD;
    loop {
        tokio::time::sleep(pause).await;
        let published = app.raft.state();
        let (state, now) = (&published.state, app.raft.now_in(&published.state));
        pause = cadence::pause(PERIOD);
        if !app.caught_up()
            || app.is_replacing_site.load(Relaxed)
            || state.leadership.is_none_or(|leadership| leadership.node != app.raft.node_id())
        {
            continue;
        }
        let mut commands: Vec<_> =
            state.vault.schedules.values().filter_map(|schedule| due(state, schedule, now)).collect();
        commands
            .extend(spent_drill_vms(state).map(|vm| Command::PurgeVm(PurgeVm { vm: vm.id, expected: None })));
        for command in commands {
            if let Some(Reply::Rejected(_)) = propose(&app.raft, command).await {
                pause = PERIOD * PERIODS_AFTER_REFUSAL;
            }
        }
    }
}

fn due(state: &State, schedule: &Schedule, now: Timestamp) -> Option<Command> {
    let is_running = running_run(state, schedule).is_some_and(|run| !gives_way(run, now));
    state.vault.repositories[&schedule.repository].writer.filter(|_| !is_running)?;
    let slot = calendar::latest_slot(&schedule.settings, now).filter(|slot| *slot > schedule.last_slot);
    let retry = schedule.retry.as_ref().filter(|retry| retry.at <= now);
    let cause = slot.map(ScheduleCause::Slot).or(retry.map(|_| ScheduleCause::Retry))?;
    let date = calendar::date(now, &schedule.settings.time_zone);
    Some(command(BackupChange::RunSchedule { name: schedule.name.clone(), cause, date }))
}
