//! Does this node's part of the restores of its VMs: reads their disks from a repository, and requests the starts that apply
//! cannot admit. Each step follows from the records, so it continues after a restart of the daemon.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::FutureExt;
use holm_api::backups::{FetchBackup, PLACE_PREFIX};
use holm_api::{Code, PatchVm, SetSnapshotSchedule};
use holm_model::command::{FinishJob, NewSchedule};
use holm_model::operation::{JobResult, Operation, Progress, Step};
use holm_model::vm::{Restore, Unattended, Vm, WantPower};
use holm_model::{Command, NodeId, OperationId, State};
use holm_node_base::app::Shared;
use holm_node_base::consensus::propose::propose;
use holm_node_base::tasks::{Attempt, Backoff, Setback, Supervisor};
use holm_node_ops::backups::{catalog, files};
use holm_node_ops::vms::disk::fetch;
use holm_node_ops::vms::{power, restore, settings};
use holm_node_ops::{Caller, Failure, Intent, Project, Result, operations, snapshots};

/// A restore fails when this many attempts in a row get no further, although the repository responds.
const ATTEMPTS_MAX: u32 = 3;
const OUTAGE_BACKOFF: Backoff = Backoff::new(Duration::from_millis(500), Duration::from_secs(3));
const OUTAGE_LIMIT: Duration = Duration::from_secs(30 * 60);

pub async fn run(app: &Shared) {
    let mut tasks = Supervisor::<OperationId>::new(&app.tasks, Backoff::STANDARD);
    let mut states = app
        .raft
        .watch_part(|before, now| before.operations.ptr_eq(&now.operations) && before.vms.ptr_eq(&now.vms));
    let mut caught_up = app.watch_caught_up();
    loop {
        let wanted = if app.caught_up() {
            wanted(&app.raft.state().state, app.raft.node_id())
        } else {
            BTreeMap::new()
        };
        tasks.forget_unless(|id| wanted.contains_key(id));
        for (id, name) in wanted {
            tasks.start(id, name, step(app.clone(), id).boxed());
        }
        tokio::select! {
            Ok(()) = states.changed() => {}
            Ok(()) = caught_up.changed() => {}
            _ = tasks.changed() => {}
        }
    }
}

fn wanted(state: &State, node: NodeId) -> BTreeMap<OperationId, String> {
    let operations = state.operations.values().filter(|it| due(state, node, it).is_some());
    operations.map(|it| (it.id, format!("the restore of VM {}", it.target.name))).collect()
}

/// The VM of `operation`, if that is a restore for which `node` has a step to take.
fn due<'a>(state: &'a State, node: NodeId, operation: &Operation) -> Option<&'a Vm> {
    let (restore, vm) = (operation.restore()?, state.vms.get(&operation.vm()?)?);
    let is_due = if state.awaits_start(operation) {
        operation.starts_vm
    } else {
        restore.request.unattended.is_some()
            && state.restore_of(vm).is_some_and(|(current, _)| current.id == operation.id)
            && (vm.task_state.is_none() || vm.is_powering_off() && operation.completion().is_some())
    };
    (is_due && vm.claim.as_ref()?.node == node).then_some(vm)
}

async fn step(app: Shared, id: OperationId) -> Attempt {
    let published = app.raft.state();
    let Some(operation) = published.state.operations.get(&id).cloned() else { return Ok(()) };
    let vm = due(&published.state, app.raft.node_id(), &operation).cloned();
    let Some((vm, restore)) = vm.zip(operation.restore()) else { return Ok(()) };
    drop(published);
    // The request has checked the rights of its caller.
    let caller = Caller { name: operation.actor.clone(), ..Caller::root() };
    let intent = Intent::new(caller, Project::default().of_record(&vm.project), &[]);
    let place = restore.request.place.as_deref().unwrap_or_default();
    let backup = place.strip_prefix(PLACE_PREFIX).unwrap_or(place);
    let done = if vm.operation == Some(id) {
        Box::pin(read_disks(&app, &intent, &vm, &operation, backup)).await
    } else if operation.is_running() {
        power::start(&app, &intent, &vm.id.to_string()).await.map(drop)
    } else {
        finish(&app, &intent, &vm, restore).await
    };
    match done {
        Err(failure) if operation.is_running() && !is_passing(&failure) => {
            tracing::warn!(vm = vm.name, cause = failure.detail, "a restore has failed");
            let result = JobResult::Failed { reason: failure.with_hint() };
            let report = FinishJob { operation: id, node: app.raft.node_id(), result };
            propose(&app.raft, Command::FinishJob(report)).await;
        }
        done => done?,
    }
    Err(Setback::Waiting("this node may not have applied the step yet".to_owned()))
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
    let (mut failures, mut most_bytes, mut backoff) = (0, 0, OUTAGE_BACKOFF);
    loop {
        match fetch::poll(app, &intent.caller, &intent.project, vm.id, &body).await {
            Ok(progress) if progress.done => return Ok(()),
            Ok(progress) if progress.done_bytes > most_bytes => {
                (failures, most_bytes) = (0, progress.done_bytes)
            }
            Ok(_) => {}
            // A share that goes away during the reading looks like missing data.
            Err(failure)
                if matches!(failure.code, Code::WrongState | Code::ChecksumMismatch)
                    && outlasts_outage(app, intent, operation, backup).await? => {}
            Err(failure) if failure.code == Code::WrongState && failures + 1 < ATTEMPTS_MAX => {
                failures += 1;
                backoff.wait().await;
            }
            Err(failure) => return Err(failure),
        }
    }
}

/// Waits for a repository that cannot be read, as after a reboot that starts the daemon before the share is mounted.
/// False if there is no outage. It fails if the outage does not end in time.
async fn outlasts_outage(app: &Shared, intent: &Intent, operation: &Operation, backup: &str) -> Result<bool> {
    let Ok(backup) = catalog::find(&app.raft.state().state, &intent.project, backup).cloned() else {
        return Ok(false);
    };
    let outage = async || files::record(app, &backup).await.err().filter(|it| it.code == Code::WrongState);
    let Some(failure) = outage().await else { return Ok(false) };
    let _progress = app.raft.track_progress(operation.id, Progress::at(Step::WaitingForRepository));
    let has_returned = async {
        let mut backoff = OUTAGE_BACKOFF;
        while outage().await.is_some() {
            backoff.wait().await;
        }
    };
    tokio::select! {
        waited = tokio::time::timeout(OUTAGE_LIMIT, has_returned) => waited.map(|()| true).map_err(|_| failure),
        ended = operations::until_ended(app, operation.id) => Err(ended),
    }
}

/// Completes a restore that began before cluster version 8, where apply does not.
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
