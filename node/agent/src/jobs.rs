//! Runs the jobs of this node, each in its own task beside its VM's worker.
//!
//! A job begins from a linearizable read, because the replica can be old after a power cut. It begins again after a restart of the
//! daemon or a passing error, so each kind must be safe to repeat. It is dropped when its operation ends.

mod context;
mod copy;
mod snapshot;
mod snapshot_removal;
mod trash;

use futures::FutureExt;
use futures::future::BoxFuture;
use holm_model::command::FinishJob;
use holm_model::names::qualified_name;
use holm_model::operation::{Job, JobResult};
use holm_model::vm::{ObservedState, Vm};
use holm_model::{Command, Epoch, OperationId, Reply, SnapshotId, State, VmId};
use holm_node_base::app::recognition::Recognition;
use holm_node_base::app::{App, Shared};
use holm_node_base::consensus::propose::propose_until_answered;
use holm_node_base::tasks::{Backoff, Retry, Setback, Supervisor};
use holm_wording::Worded;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use self::context::{JobContext, JobError};
use super::images::Images;
use super::migration;

/// Does the work of one job. Each kind has one arm.
fn perform<'a>(cx: &'a JobContext, images: &'a Images, job: &'a Job) -> BoxFuture<'a, Result<(), JobError>> {
    match job {
        Job::Snapshot(job) => snapshot::take(cx, job).boxed(),
        Job::Revert(job) => snapshot::revert(cx, images, job).boxed(),

        Job::Clone(job) => copy::clone(cx, images, job).boxed(),
        Job::Rebuild(job) => copy::rebuild(cx, images, job).boxed(),
        Job::Image(job) => copy::image(cx, images, job).boxed(),
        Job::RestoreTrash(job) => trash::restore(cx, job).boxed(),
    }
}

/// The work of one task.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Task {
    Job(VmId, OperationId),
    RemoveSnapshot(VmId, SnapshotId),
    /// The source's side of the migration with this reservation.
    Migrate(VmId, Epoch),
}

impl Task {
    fn vm(self) -> VmId {
        let (Self::Job(vm, _) | Self::RemoveSnapshot(vm, _) | Self::Migrate(vm, _)) = self;
        vm
    }

    fn name(self, state: &State) -> String {
        let vm = &state.vms[&self.vm()];
        let vm = qualified_name(&vm.project, &vm.name);
        match self {
            Self::Job(_, operation) => format!("operation {operation} on VM {vm}"),
            Self::RemoveSnapshot(..) => format!("the deletion of a snapshot of VM {vm}"),
            Self::Migrate(..) => format!("the migration of VM {vm}"),
        }
    }
}

/// Starts a task for each job of this node, for each VM that is migrating away, and for each VM with deleted snapshots, until cancelled.
pub async fn run(app: Shared, images: Images, stop: CancellationToken) {
    let mut states = app.raft.watch_part(|before, now| {
        before.operations.ptr_eq(&now.operations) && before.snapshots.ptr_eq(&now.snapshots)
    });
    let mut caught_up = app.watch_caught_up();
    let mut tasks = Supervisor::<Task>::new(&app.tasks, Backoff::STANDARD);
    // An earlier process, or a task that panicked, may have worked on the reservations up to this revision.
    let mut first_revision = None;
    loop {
        // The cluster must have recognised this host as the only one with its identity.
        let (is_current, published) = (app.caught_up(), app.raft.state());
        let state = &published.state;
        if is_current {
            first_revision.get_or_insert(state.revision);
        }
        let wanted = if is_current { wanted(&app, state) } else { Vec::new() };
        tasks.forget_unless(|task| wanted.contains(task));
        for task in wanted {
            if may_begin(state, task, &tasks) {
                let name = task.name(state);
                let work = match task {
                    Task::Job(_, operation) => {
                        run_job(app.clone(), images.clone(), operation, name.clone()).map(Ok).boxed()
                    }
                    Task::RemoveSnapshot(vm, snapshot) => {
                        snapshot_removal::run(app.clone(), vm, snapshot).boxed()
                    }
                    Task::Migrate(vm, to) => {
                        let was_interrupted = first_revision.is_some_and(|first| to.0 <= first);
                        migration::run(app.clone(), vm, to, was_interrupted).map(Ok).boxed()
                    }
                };
                tasks.start(task, name, work);
            }
        }
        drop(published);
        tokio::select! {
            () = stop.cancelled() => return,
            changed = states.changed() => if changed.is_err() { return },
            Ok(()) = caught_up.changed() => {}
            // A migration pauses only after a panic.
            task = tasks.changed() => if matches!(task, Task::Migrate(..)) && !tasks.is_due(&task) {
                first_revision = None;
            },
        }
    }
}

fn wanted(app: &App, state: &State) -> Vec<Task> {
    let of_vm = |vm: &Vm| {
        let job = state.operation_on(vm).filter(|operation| operation.job().is_some());
        let removal = snapshot_removal::next(state, vm).map(|snapshot| Task::RemoveSnapshot(vm.id, snapshot));
        // A snapshot that is deleted during a transfer is removed afterwards, by the node that then has the VM.
        let transfer = vm.destination.as_ref().map(|to| Task::Migrate(vm.id, to.epoch));
        job.map(|operation| Task::Job(vm.id, operation.id)).into_iter().chain(transfer.or(removal))
    };
    state.vms_on(app.raft.node_id()).flat_map(of_vm).collect()
}

/// A task waits for the tasks of its VM's ended operations, which may still be writing files. A migration runs alone.
fn may_begin(state: &State, task: Task, tasks: &Supervisor<Task>) -> bool {
    let vm = task.vm();
    let is_exclusive =
        |other: Task| other.vm() == vm && [task, other].iter().any(|it| matches!(it, Task::Migrate(..)));
    let is_ending = |other| matches!(other, Task::Job(of, id) if of == vm && !is_running(state, id));
    tasks.is_due(&task) && !tasks.running().any(|other| is_ending(*other) || is_exclusive(*other))
}

fn is_running(state: &State, operation: OperationId) -> bool {
    state.operations.get(&operation).is_some_and(|operation| state.is_at_work(operation))
}

async fn run_job(app: Shared, images: Images, operation: OperationId, name: String) {
    let mut states = app.raft.watch();
    let ended = async move { drop(states.wait_for(|now| !is_running(&now.state, operation)).await) };
    let blocking = TaskTracker::new();
    tokio::select! {
        () = ended => {}
        () = work(&app, &images, operation, name, &blocking) => {}
    }
    blocking.close();
    blocking.wait().await;
    app.raft.report_progress();
}

/// Repeats the job until the cluster has its result. The caller drops this future when the operation has ended.
async fn work(app: &Shared, images: &Images, operation: OperationId, name: String, blocking: &TaskTracker) {
    let mut retry = Retry::new(&app.tasks, name, Backoff::STANDARD);
    loop {
        let setback = match attempt(app, images, operation, blocking).await {
            Ok(result) => finish(app, operation, result).await,
            Err(setback) => setback,
        };
        retry.pause_after(Err(setback)).await;
    }
}

/// Performs the job once. The error is the reason to repeat it.
async fn attempt(
    app: &Shared,
    images: &Images,
    operation: OperationId,
    blocking: &TaskTracker,
) -> Result<JobResult, Setback> {
    app.storage.until_examined().await;
    let (cx, job) = JobContext::read(app, operation, blocking).await.map_err(Setback::Waiting)?;
    // Read this first, or an examination that ends in between would fail the job.
    let is_pending = *app.storage.watch().borrow() == Recognition::Pending;
    let performed = match app.storage_problem() {
        Some(problem) if is_pending => Err(JobError::Retry(problem)),
        Some(problem) => Err(JobError::Failed(problem)),
        None => perform(&cx, images, &job).await,
    };
    match performed {
        Ok(()) => Ok(JobResult::Done),
        Err(JobError::Retry(reason)) if is_explained(cx.state(), &cx.vm) => Err(Setback::Explained(reason)),
        Err(JobError::Retry(reason)) => Err(Setback::Failed(reason)),
        // The disks may already be the new ones, so only a success can describe them.
        Err(JobError::Failed(reason) | JobError::NoSpace(reason)) if cx.is_committing() => {
            Err(Setback::Failed(reason))
        }
        Err(JobError::NoSpace(reason)) if cx.state().has_trash() => Ok(JobResult::NoSpace { reason }),
        Err(JobError::Failed(reason) | JobError::NoSpace(reason)) => Ok(JobResult::Failed { reason }),
    }
}

/// Whether another problem may be the cause. A job can need an image or a copy from any node.
fn is_explained(state: &State, vm: &Vm) -> bool {
    state.nodes.values().any(|node| !node.up)
        || vm.observed.as_ref().is_some_and(|it| matches!(it.state, ObservedState::Unknown { .. }))
}

/// Proposes the result, and returns only if the cluster refuses it.
async fn finish(app: &App, operation: OperationId, result: JobResult) -> Setback {
    let command = Command::FinishJob(FinishJob { operation, node: app.raft.node_id(), result });
    match propose_until_answered(&app.raft, command).await {
        Reply::Rejected(reason) => Setback::Failed(reason.worded()),
        // The work must not be repeated while this node has yet to apply the result.
        Reply::Done(_) | Reply::Duplicate(_) => std::future::pending().await,
    }
}
