//! Snapshots of a VM's local disks, and their schedules. The VM's node measures a new snapshot, so it must serve that request.

use holm_api::{self as api, Code, CreateSnapshot, RestoreSnapshot, SetSnapshotSchedule, SnapshotCost};
use holm_model::access::AccessRole;
use holm_model::command::{self, NewSchedule};
use holm_model::disk_snapshot::{DEFAULT_MAX_PAUSE_S, Snapshot, SnapshotState, space_gib};
use holm_model::reply::Kind;
use holm_model::vm::{Vm, WantPower};
use holm_model::{Command, Proposal, Reply, SnapshotId, State, VmId, apply_hypothetically};
use holm_node_base::app::App;
use holm_vmm::storage::Cost;
use holm_wording::Worded;

use super::restores::space;
use super::vms::disk_cost;
use super::{
    Accepted, Basis, Failure, Intent, Project, READ_TIMEOUT, Result, checked_name, node_name, perform,
    run_blocking, timestamp,
};

/// The role support cannot delete snapshots, so it must not fill the node or crowd out the schedule.
const SUPPORT_SNAPSHOTS_MAX: usize = 5;

/// Finds a snapshot of a VM by their names or ids.
///
/// # Errors
/// `not_found`, for the VM or the snapshot.
pub fn find<'a>(state: &'a State, project: &Project, vm: &str, name: &str) -> Result<&'a Snapshot> {
    let vm = project.find_vm(state, vm)?;
    state.find_snapshot(vm, name).ok_or_else(|| {
        Failure::new(Code::NotFound, format!("VM `{}` has no snapshot `{name}`", vm.name))
            .hint(format!("`holm snapshot list {}` lists its snapshots", vm.name))
    })
}

/// Begins the operation that takes a snapshot of a VM on this node.
pub async fn create(app: &App, intent: &Intent, vm: VmId, body: &CreateSnapshot) -> Result<Accepted> {
    let (command, _) = measure(app, intent, vm, body).await?;
    let build = |state: &State| {
        check_count(state, intent, intent.project.find_vm(state, &vm.to_string())?)?;
        Ok(command.clone())
    };
    perform(&app.raft, intent, Basis::Local, build).await.map_err(with_space_hint)
}

/// Reports the cost of a snapshot of a VM on this node.
///
/// # Errors
/// The refusal that the snapshot itself would get in `state`.
pub async fn dry_run(
    app: &App,
    intent: &Intent,
    state: &State,
    vm: VmId,
    body: &CreateSnapshot,
) -> Result<SnapshotCost> {
    let (command, cost) = measure(app, intent, vm, body).await?;
    let Cost { data_bytes, can_reflink, .. } = cost;
    let record = intent.project.find_vm(state, &vm.to_string())?;
    check_count(state, intent, record)?;
    let proposal = Proposal { key: None, seen: state.revision, actor: intent.actor(), command };
    if let Reply::Rejected(reason) = apply_hypothetically(&mut state.clone(), app.raft.now(), proposal) {
        return Err(with_space_hint(reason.into()));
    }
    let copy_bytes = if can_reflink { 0 } else { data_bytes };
    let is_on = record.power.want == WantPower::On;
    Ok(SnapshotCost {
        vm: record.name.clone(),
        node: node_name(state, app.raft.node_id()),
        instant: can_reflink,
        copy_bytes,
        space_gib: space_gib(data_bytes),
        expected_pause_ms: if is_on { cost.capture_pause_ms() } else { 0 },
    })
}

/// Checks the request, and builds its command from the size of the VM's disk files.
async fn measure(app: &App, intent: &Intent, vm: VmId, body: &CreateSnapshot) -> Result<(Command, Cost)> {
    intent.require(AccessRole::Support)?;
    intent.refuse_if_match()?;
    body.name.as_deref().map(checked_name).transpose()?;
    let published = app.raft.state();
    let record = intent.project.find_vm(&published.state, &vm.to_string())?;
    let cost = disk_cost::measure(app, &published.state, record).await?;
    if intent.answered(&published.state)?.is_none() {
        // An instant snapshot grows to the same size as the guest writes, and the role support cannot delete it again.
        let is_free = cost.can_reflink && intent.caller.role >= AccessRole::Operator;
        let (storage, bytes) = (app.hypervisor.storage(), if is_free { 0 } else { cost.data_bytes });
        run_blocking(move || storage.check_beside_trash(bytes))
            .await?
            .map_err(|shortage| Failure::new(Code::StorageFull, shortage.to_string()))?;
    }
    let command = Command::CreateSnapshot(command::CreateSnapshot {
        id: SnapshotId(uuid::Uuid::now_v7()),
        vm,
        name: body.name.clone(),
        data_bytes: cost.data_bytes,
        max_pause_s: body.max_pause_s.unwrap_or(DEFAULT_MAX_PAUSE_S),
    });
    Ok((command, cost))
}

fn check_count(state: &State, intent: &Intent, vm: &Vm) -> Result<()> {
    let count =
        state.snapshots_of(vm).filter(|it| !it.is_scheduled && it.state != SnapshotState::Deleting).count();
    if intent.caller.role >= AccessRole::Operator || count < SUPPORT_SNAPSHOTS_MAX {
        return Ok(());
    }
    let name = &vm.name;
    let detail = format!(
        "VM `{name}` has {count} manual snapshots, and the limit for the role support is {SUPPORT_SNAPSHOTS_MAX}"
    );
    Err(Failure::new(Code::Forbidden, detail)
        .hint(format!("ask an operator to delete one. `holm snapshot list {name}` lists them")))
}

fn with_space_hint(failure: Failure) -> Failure {
    match failure.code {
        Code::QuotaExceeded => failure.hint(
            "delete snapshots or raise the quota. `holm snapshot list` shows the space of each snapshot",
        ),
        _ => failure,
    }
}

/// Begins the operation that returns a VM's disks to a snapshot.
pub async fn restore(
    app: &App,
    intent: &Intent,
    vm: &str,
    name: &str,
    body: RestoreSnapshot,
) -> Result<Accepted> {
    intent.require(AccessRole::Operator)?;
    let read = app.raft.read(READ_TIMEOUT).await?;
    if intent.answered(&read.state)?.is_none() {
        let snapshot = find(&read.state, &intent.project, vm, name)?;
        Box::pin(space::check_snapshot(app, &read.state, snapshot)).await?;
    }
    // A deleted snapshot keeps its record for a while, although another one may already have its name.
    perform(&app.raft, intent, Basis::Fresh, |state| {
        Ok(Command::RestoreSnapshot(command::RestoreSnapshot {
            snapshot: find(state, &intent.project, vm, name)?.id,
            skip_missing_volumes: body.skip_missing_volumes,
            expected: intent.expected,
        }))
    })
    .await
}

/// Deletes a snapshot. Its record remains until the node has removed the files.
pub async fn delete(app: &App, intent: &Intent, vm: &str, name: &str) -> Result<Accepted> {
    intent.require(AccessRole::Operator)?;
    perform(&app.raft, intent, Basis::Fresh, |state| {
        let snapshot = find(state, &intent.project, vm, name)?.id;
        Ok(Command::DeleteSnapshot(command::DeleteSnapshot { snapshot, expected: intent.expected }))
    })
    .await
}

/// Sets the schedule of a VM, or removes it if `body` is none.
pub async fn set_schedule(
    app: &App,
    intent: &Intent,
    vm: &str,
    body: Option<SetSnapshotSchedule>,
) -> Result<Accepted> {
    intent.require(AccessRole::Operator)?;
    let schedule = body.map(schedule_settings);
    perform(&app.raft, intent, Basis::of(Kind::Vm, vm), |state| {
        let vm = intent.project.find_vm(state, vm)?.id;
        Ok(Command::SetSnapshotSchedule(command::SetSnapshotSchedule {
            vm,
            schedule,
            expected: intent.expected,
        }))
    })
    .await
}

pub fn schedule_settings(
    SetSnapshotSchedule { every_s, keep, max_pause_s }: SetSnapshotSchedule,
) -> NewSchedule {
    NewSchedule { every_s, keep, max_pause_s: max_pause_s.unwrap_or(DEFAULT_MAX_PAUSE_S) }
}

pub fn shown(state: &State, snapshot: &Snapshot) -> api::Snapshot {
    let disks = snapshot.disks.iter().map(|disk| api::SnapshotDisk {
        id: disk.id.0,
        volume: disk.volume.clone(),
        size_gib: disk.size_gib,
    });
    api::Snapshot {
        id: snapshot.id.0,
        name: snapshot.name.clone(),
        project: snapshot.project.clone(),
        vm: state.vms[&snapshot.vm].name.clone(),
        vm_id: snapshot.vm.0,
        node: node_name(state, snapshot.node),
        copies: super::replication::status::snapshot_holders(state, snapshot),
        state: if is_missing(state, snapshot) { "missing" } else { snapshot.state.as_str() }.to_owned(),
        disks: disks.collect(),
        shared_volumes: snapshot.shared_volumes.clone(),
        data_bytes: snapshot.data_bytes,
        space_gib: snapshot.space_gib(),
        paused_ms: snapshot.paused_ms,
        scheduled: snapshot.is_scheduled,
        created_at: timestamp(snapshot.created_at),
        revision: snapshot.revision.0,
    }
}

/// The names of the VM's snapshots that are not being deleted.
pub fn names(state: &State, vm: &Vm) -> Vec<String> {
    let kept = state.snapshots_of(vm).filter(|snapshot| snapshot.state != SnapshotState::Deleting);
    kept.map(|snapshot| snapshot.name.clone()).collect()
}

pub fn shown_schedule(state: &State, vm: &Vm) -> Option<api::SnapshotSchedule> {
    let schedule = vm.snapshots.schedule.as_ref()?;
    let now = state.recorded_time().unwrap_or(schedule.last_at);
    Some(api::SnapshotSchedule {
        vm: vm.name.clone(),
        project: vm.project.clone(),
        every_s: schedule.every_s,
        keep: schedule.keep,
        max_pause_s: schedule.max_pause_s,
        next_at: timestamp(schedule.next_at(now)),
        failure: schedule.failure.as_ref().map(|failure| failure.reason.worded()),
        failing_since: schedule.failure.as_ref().map(|failure| timestamp(failure.since)),
        warnings: holm_model::pauses::of_snapshots(state, vm).iter().map(Worded::worded).collect(),
    })
}

pub(crate) fn is_missing(state: &holm_model::State, snapshot: &holm_model::disk_snapshot::Snapshot) -> bool {
    snapshot.state == holm_model::disk_snapshot::SnapshotState::Ready
        && state.files.get(&snapshot.node).is_some_and(|files| files.missing_snapshots.contains(&snapshot.id))
}
