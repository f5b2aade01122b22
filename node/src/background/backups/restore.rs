//! Completes the unattended restores of this node's VMs: reads the disks, adds the remaining settings, and starts the VM.
//!
//! Each step follows from the VM's record, so a restart of the daemon only begins the reading again.

use std::collections::HashMap;
use std::time::Duration;

use futures::FutureExt;
use holm_api::backups::{FetchBackup, PLACE_PREFIX};
use holm_api::{Code, PatchVm, SetSnapshotSchedule};
use holm_model::command::{FinishJob, NewSchedule};
use holm_model::operation::{JobResult, Operation, Progress, Step};
use holm_model::vm::{Restore, Unattended, Vm, WantPower};
use holm_model::{Command, NodeId, State, VmId};
use tokio::task::JoinSet;

use crate::app::Shared;
use crate::consensus::propose::propose;
use crate::ops::backups::{catalog, files};
use crate::ops::vms::disk::fetch;
use crate::ops::vms::{power, restore, settings};
use crate::ops::{Caller, Failure, Intent, Project, Result, operations, snapshots};

const PERIOD: Duration = Duration::from_secs(1);
const OUTAGE_PERIOD: Duration = Duration::from_secs(3);
const OUTAGE_LIMIT: Duration = Duration::from_secs(30 * 60);

pub async fn run(app: &Shared) {
    let (mut tasks, mut running) = (JoinSet::new(), HashMap::new());
    loop {
        let published = app.raft.state();
        let restored =
            published.state.operations.values().filter(|it| it.restore().is_some()).filter_map(Operation::vm);
        for vm in
            restored.filter(|vm| app.caught_up() && due(&published.state, app.raft.node_id(), *vm).is_some())
        {
            if !running.values().any(|busy| *busy == vm) {
                running.insert(tasks.spawn(step(app.clone(), vm).boxed()).id(), vm);
            }
        }
        drop(published);
        tokio::time::sleep(PERIOD).await;
        while let Some(ended) = tasks.try_join_next_with_id() {
            running.remove(&ended.map_or_else(|error| error.id(), |(id, ())| id));
        }
    }
}

/// The VM and its restore, if `node` has a step to take for it.
fn due(state: &State, node: NodeId, vm: VmId) -> Option<(&Vm, &Operation, &Restore)> {
    let vm = state
        .vms
        .get(&vm)
        .filter(|vm| vm.task_state.is_none() && vm.claim.as_ref().is_some_and(|it| it.node == node))?;
    let (operation, restore) =
        state.restore_of(vm).filter(|(_, restore)| restore.request.unattended.is_some())?;
    Some((vm, operation, restore))
}

/// The next period repeats a step that has failed for a passing reason.
async fn step(app: Shared, vm: VmId) {
    let published = app.raft.state();
    let Some((vm, operation, restore)) = due(&published.state, app.raft.node_id(), vm) else { return };
    let (vm, operation, restore) = (vm.clone(), operation.clone(), restore.clone());
    drop(published);
    // The request has checked the rights of its caller.
    let caller = Caller { name: operation.actor.clone(), ..Caller::root() };
    let intent = Intent::new(caller, Project::default().of_record(&vm.project), &[]);
    let place = restore.request.place.as_deref().unwrap_or_default();
    let backup = place.strip_prefix(PLACE_PREFIX).unwrap_or(place);
    let done = match operation.is_running() {
        true => read_disks(&app, &intent, &vm, &operation, backup).await,
        false => finish(&app, &intent, &vm, &restore).await,
    };
    if let Err(failure) = done {
        tracing::warn!(vm = vm.name, cause = failure.detail, "a step of a restore failed");
    }
}

/// Each write needs its own idempotency key.
fn fresh(intent: &Intent) -> Intent {
    Intent::new(intent.caller.clone(), intent.project.clone(), &[])
}

fn is_passing(failure: &Failure) -> bool {
    matches!(failure.code, Code::Unavailable | Code::OutcomeUnknown)
}

async fn read_disks(
    app: &Shared,
    intent: &Intent,
    vm: &Vm,
    operation: &Operation,
    backup: &str,
) -> Result<()> {
    let salvage = operation.restore().and_then(|it| it.request.unattended).is_some_and(|it| it.salvages);
    let body = FetchBackup { backup: backup.to_owned(), operation: operation.id.0, salvage };
    loop {
        match fetch::poll(app, &intent.caller, &intent.project, vm.id, &body).await {
            Ok(progress) if progress.done => return Ok(()),
            Ok(_) => {}
            Err(failure) if is_passing(&failure) => return Err(failure),
            Err(failure)
                if failure.code == Code::WrongState
                    && outlasts_outage(app, intent, operation, backup).await => {}
            Err(failure) => {
                let result = JobResult::Failed { reason: failure.with_hint() };
                let report = FinishJob { operation: operation.id, node: app.raft.node_id(), result };
                propose(&app.raft, Command::FinishJob(report)).await;
                return Err(failure);
            }
        }
    }
}

/// Waits for a repository that cannot be read, as after a reboot that starts the daemon before the share is mounted.
/// False if there is no outage, or if it does not end in time.
async fn outlasts_outage(app: &Shared, intent: &Intent, operation: &Operation, backup: &str) -> bool {
    let Ok(backup) = catalog::find(&app.raft.state().state, &intent.project, backup).cloned() else {
        return false;
    };
    let is_away = async || files::record(app, &backup).await.is_err_and(|it| it.code == Code::WrongState);
    if !is_away().await {
        return false;
    }
    let _progress = app.raft.track_progress(operation.id, Progress::at(Step::WaitingForRepository));
    let has_returned = async {
        while is_away().await {
            tokio::time::sleep(OUTAGE_PERIOD).await;
        }
    };
    tokio::select! {
        waited = tokio::time::timeout(OUTAGE_LIMIT, has_returned) => waited.is_ok(),
        _ = operations::until_ended(app, operation.id) => false,
    }
}

/// A refused step does not hold up the others, because the VM already has its data.
async fn finish(app: &Shared, intent: &Intent, vm: &Vm, restore: &Restore) -> Result<()> {
    let id = vm.id.to_string();
    let skip_refusal = |done: Result<()>| match done {
        Err(failure) if !is_passing(&failure) => {
            tracing::error!(
                vm = vm.name,
                cause = failure.detail,
                "a restored VM lacks a setting, or was not started"
            );
            Ok(())
        }
        done => done,
    };
    let Unattended { protects, snapshot_schedule, .. } = restore.request.unattended.unwrap_or_default();
    if protects {
        let body = PatchVm { protected: Some(true), ..PatchVm::default() };
        skip_refusal(settings::update(app, &fresh(intent), &id, &body).await.map(drop))?;
    }
    if let Some(NewSchedule { every_s, keep, max_pause_s }) = snapshot_schedule
        && vm.snapshots.schedule.is_none()
    {
        let body = SetSnapshotSchedule { every_s, keep, max_pause_s: Some(max_pause_s) };
        skip_refusal(snapshots::set_schedule(app, &fresh(intent), &id, Some(body)).await.map(drop))?;
    }
    let has_not_run = vm.restored.is_some_and(|restored| restored.run == vm.power.run);
    if !restore.request.off && restore.losses.is_empty() && has_not_run && vm.power.want == WantPower::Off {
        skip_refusal(power::start(app, &fresh(intent), &id).await.map(drop))?;
    }
    restore::close(app, &fresh(intent), &id, false).await.map(drop)
}
