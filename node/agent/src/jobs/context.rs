//! The inputs of one attempt at a job, and the calls that all kinds of jobs share.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use holm_model::command::{AdvanceOperation, Milestone};
use holm_model::operation::{Job, Progress, Step};
use holm_model::vm::Vm;
use holm_model::{Command, DiskId, Disposal, OperationId, Reply, State, VmId};
use holm_node_base::app::Shared;
use holm_node_base::app::storage::has_data;
use holm_node_base::consensus::propose::propose_until_answered;
use holm_node_base::diagnostics::error_chain::chain;
use holm_raft::{ProgressTracker, Published};
use holm_vmm::hypervisor::Observation;
use holm_vmm::storage::{self, Captured, Placement, Storage, Target};
use holm_wording::Worded;
use tokio_util::task::TaskTracker;

use crate::plan::alive;

const READ_TIMEOUT: Duration = Duration::from_secs(3);
/// Time between two looks at the progress of a copy, or at a guest that is shutting down.
const POLL: Duration = Duration::from_millis(50);

/// Why an attempt ended without success.
pub enum JobError {
    /// The cause may pass, so the job is repeated.
    Retry(String),
    /// The operation fails with this reason. After [`JobContext::commit`], the job is repeated instead.
    Failed(String),
    /// As `Failed`, because the file system lacks space.
    NoSpace(String),
}

impl From<storage::Error> for JobError {
    fn from(error: storage::Error) -> Self {
        use storage::Error;
        let reason = chain(&error);
        match error {
            Error::Unknown(_) | Error::Changed | Error::Running | Error::Cancelled => Self::Retry(reason),
            Error::NoSpace(_) => Self::NoSpace(reason),
            Error::Io(cause) if cause.kind() == std::io::ErrorKind::StorageFull => Self::NoSpace(reason),
            Error::WouldTakeTooLong { .. } | Error::TooLong(_) => Self::Failed(format!(
                "{reason}. Stop the VM first, or take a snapshot with a longer --max-pause"
            )),
            _ => Self::Failed(reason),
        }
    }
}

/// One attempt at a job.
pub struct JobContext {
    pub app: Shared,
    pub operation: OperationId,
    /// The operation's VM.
    pub vm: Vm,
    pub placement: Placement,
    published: Arc<Published>,
    is_committing: AtomicBool,
    tracker: ProgressTracker,
    blocking: TaskTracker,
}

impl JobContext {
    /// Reads the job from the current state. The error is the reason to try again.
    pub(super) async fn read(
        app: &Shared,
        id: OperationId,
        blocking: &TaskTracker,
    ) -> Result<(Self, Job), String> {
        let published = app.raft.read(READ_TIMEOUT).await.map_err(|error| error.to_string())?;
        let state = &published.state;
        let found = state
            .operations
            .get(&id)
            .filter(|found| state.is_at_work(found) && found.node == Some(app.raft.node_id()));
        let found = found.and_then(|operation| {
            let vm = state.vms.get(&operation.vm()?)?;
            Some((operation.job()?.clone(), operation.is_committing, vm.clone(), vm.claim.as_ref()?.epoch))
        });
        let (job, is_committing, vm, epoch) =
            found.ok_or("the operation is no longer running on this node")?;
        let cx = Self {
            app: app.clone(),
            operation: id,
            placement: Placement { vm: vm.id, epoch, cluster: app.raft.identity().cluster },
            vm,
            published,
            is_committing: AtomicBool::new(is_committing),
            tracker: app.raft.track_progress(id, Progress::at(Step::CopyingDisks)),
            blocking: blocking.clone(),
        };
        Ok((cx, job))
    }

    /// The state from a linearizable read at the beginning of this attempt.
    pub fn state(&self) -> &State {
        &self.published.state
    }

    /// The permission for the disks that this job replaces.
    pub fn disposal(&self) -> Disposal {
        self.state().disposal_by(&self.state().operations[&self.operation])
    }

    /// Whether this or an earlier attempt may have made a change that cannot be undone.
    pub fn is_committing(&self) -> bool {
        self.is_committing.load(Ordering::Relaxed)
    }

    /// Reports the beginning of `step`.
    pub fn step(&self, step: Step) {
        self.tracker.update(|progress| *progress = Progress::at(step));
    }

    /// Reports how far `step` is.
    pub fn progress(&self, step: Step, done_bytes: u64, total_bytes: u64) {
        self.tracker.update(|shown| *shown = Progress { step, done_bytes, total_bytes: Some(total_bytes) });
    }

    /// Waits until the VM's worker has ended the guest, and the cluster has its report.
    pub async fn until_off(&self) {
        loop {
            let is_settled =
                self.app.raft.state().state.vms.get(&self.vm.id).is_some_and(|vm| vm.task_state.is_none());
            match self.app.hypervisor.observe(self.vm.id).await {
                Observation::Absent if is_settled => return,
                Observation::Known(here) if is_settled && !alive(&here.state) => return,
                _ => self.step(Step::StoppingVm),
            }
            tokio::time::sleep(POLL).await;
        }
    }

    /// Runs a call of [`Storage`] on a thread that may block, and reports its progress. If the job is dropped, the copy is
    /// cancelled, and the VM's next task waits for the thread.
    pub async fn storage<T: Send + 'static>(
        &self,
        call: impl FnOnce(&Storage, &storage::Progress) -> Result<T, storage::Error> + Send + 'static,
    ) -> Result<T, JobError> {
        let (storage, progress) = (self.app.hypervisor.storage(), Arc::<storage::Progress>::default());
        let (_cancel, shared) = (progress.cancel_on_drop(), Arc::clone(&progress));
        let done = tokio::select! {
            done = self.blocking.spawn_blocking(move || call(&storage, &shared)) => done,
            never = self.report(&progress) => match never {},
        };
        Ok(done.map_err(|error| JobError::Failed(error.to_string()))??)
    }

    /// Captures `disks` of a VM on this node from one moment.
    pub async fn capture(&self, vm: VmId, disks: &[DiskId], max_pause_s: u32) -> Result<Captured, JobError> {
        let record = self.state().vms.get(&vm).ok_or(storage::Error::Moved)?;
        let claim = record.claim.as_ref();
        let epoch =
            claim.filter(|claim| claim.node == self.app.raft.node_id()).ok_or(storage::Error::Moved)?.epoch;
        let (storage, progress) = (self.app.hypervisor.storage(), Arc::<storage::Progress>::default());
        let limit = Duration::from_secs(max_pause_s.into());
        let readable = self.app.until_disks_are_readable(vm).await.map_err(JobError::Failed)?;
        if let Observation::Unknown { reason } = self.app.hypervisor.observe(vm).await {
            return Err(JobError::Retry(reason));
        }
        self.app.check_disks(self.state(), record).await.map_err(|cause| JobError::Failed(cause.worded()))?;
        let captured =
            storage.capture(self.app.hypervisor.as_ref(), vm, epoch, disks, limit, Arc::clone(&progress));
        let captured = tokio::select! {
            captured = captured => captured?,
            never = self.report(&progress) => match never {},
        };
        if let Some(error) = &captured.range_failure {
            tracing::warn!(%vm, error = chain(error), "the disks were not cloned in ranges, so the guest waited longer");
        }
        if self.app.until_disks_are_readable(vm).await.map_err(JobError::Failed)? != readable {
            return Err(storage::Error::Changed.into());
        }
        // A disk whose file was lost would otherwise be copied as a blank volume, or as the VM's unchanged image.
        for disk in captured.disks.iter().filter(|disk| disk.file.is_none()) {
            if has_data(self.state(), record, disk.id) {
                return Err(storage::Error::MissingDisk(disk.id).into());
            }
        }
        Ok(captured)
    }

    /// Replaces the disks `targets` of the VM, all or none, with copies from `source`. The VM must be off.
    pub async fn replace_disks(&self, source: Captured, targets: Vec<Target>) -> Result<(), JobError> {
        let placement = self.placement;
        let staged = self
            .storage(move |storage, progress| storage.stage(placement.vm, &source, &targets, progress))
            .await?;
        self.storage(move |storage, _| storage.check_directory(placement)).await?;
        self.commit().await?;
        self.step(Step::StoringDisk);
        let turn = self.app.until_disks_are_offline(placement.vm).await.map_err(JobError::Retry)?;
        let disposal = self.disposal();
        self.storage(move |storage, _| {
            let _turn = turn;
            storage.commit(placement, staged, &disposal)
        })
        .await
    }

    /// Records `Milestone::Commit`. Call it before a change that cannot be undone.
    pub async fn commit(&self) -> Result<(), JobError> {
        let (operation, node) = (self.operation, self.app.raft.node_id());
        self.propose(Command::AdvanceOperation(AdvanceOperation {
            operation,
            node,
            milestone: Milestone::Commit,
            losses: Vec::new(),
        }))
        .await?;
        self.is_committing.store(true, Ordering::Relaxed);
        Ok(())
    }

    /// Proposes a command that is safe to repeat, until the cluster responds. A refusal fails the job.
    pub async fn propose(&self, command: Command) -> Result<(), JobError> {
        match propose_until_answered(&self.app.raft, command).await {
            Reply::Rejected(reason) => Err(JobError::Failed(reason.worded())),
            Reply::Done(_) | Reply::Duplicate(_) => Ok(()),
        }
    }

    async fn report(&self, progress: &storage::Progress) -> std::convert::Infallible {
        loop {
            let (done_bytes, total_bytes) = progress.bytes();
            if total_bytes > 0 {
                let step = Step::CopyingDisks;
                self.tracker
                    .update(|shown| *shown = Progress { step, done_bytes, total_bytes: Some(total_bytes) });
            }
            tokio::time::sleep(POLL).await;
        }
    }
}
