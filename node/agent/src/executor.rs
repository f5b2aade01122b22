//! The context in which steps run, and the actions that several steps share: reporting a VM and releasing its claim.

use std::sync::Arc;
use std::time::{Duration, Instant};

use holm_model::command::{Command, ReleaseCause, Released, VmReport};
use holm_model::version::Feature;
use holm_model::vm::{ObservedState, Vm, VmStatus, WantPower};
use holm_model::{Disposal, Epoch, Reply, State, VmId};
use holm_node_base::app::Shared;
use holm_node_base::consensus::propose::{PROPOSE_TIMEOUT, propose};
use holm_node_base::diagnostics::error_chain::chain;
use holm_vmm::hypervisor::Error;
use tokio::sync::Semaphore;

use super::hardware_attempt::Attempt;
use super::images::{self, Images};
use super::plan::Report;
use super::report::Reporter;

/// Access to everything that steps need.
#[derive(Clone)]
pub struct Executor {
    pub app: Shared,
    pub reporter: Reporter,
    pub images: Images,
    /// Bounds how many VMs start at the same time.
    pub starts: Arc<Semaphore>,
}

/// Why a step must be tried again later.
#[derive(Debug, thiserror::Error)]
pub enum Failure {
    #[error("the cluster did not confirm this step")]
    NotConfirmed,
    #[error("the VM's image is currently unavailable")]
    Image(#[source] images::Error),
    #[error(transparent)]
    Hypervisor(#[from] Error),
}

/// How long a VM waits here for an image whose holders cannot be reached, or for its storage. A holder that reboots, or
/// a short network failure, does not make the VM impossible; after longer, another host may do better.
const MAX_WAIT: Duration = Duration::from_secs(120);
/// How often a worker reports that its VM still waits.
const REPORT_PERIOD: Duration = Duration::from_secs(20);

/// A worker's memory of its earlier tries. It shapes reports and pauses; the marks on disk decide.
#[derive(Default)]
pub struct RetryState {
    /// Why the VM could not be built here.
    pub build_failure: Option<String>,
    /// The latest run that could not be started.
    pub failed_start: Option<(Epoch, u64)>,
    /// The run that waits for an image that no node could give, or for its storage, and since when.
    pub waits: Option<(u64, Instant)>,
    /// Time of the last report that the VM waits.
    pub reported_at: Option<Instant>,
    /// The latest attempt to change the VM's hardware.
    pub hardware: Option<Attempt>,
    /// The receiver that this worker is resuming, and the time of the first attempt.
    pub resuming: Option<(Epoch, Instant)>,
    /// The pause of the guest that this worker has resumed after a migration, until it is reported.
    pub migration_pause: Option<Duration>,
}

impl Executor {
    pub(super) async fn report(&self, vm: VmId, report: Report) -> Result<(), Failure> {
        let Report { epoch, run, state, armed_for, note } = report;
        let report = VmReport { vm, epoch, run, state, armed_for, note };
        if self.reporter.report(report).await { Ok(()) } else { Err(Failure::NotConfirmed) }
    }

    /// Reports a state without a note and without a bound lease.
    pub(super) async fn report_state(
        &self,
        vm: VmId,
        epoch: Epoch,
        run: u64,
        state: ObservedState,
    ) -> Result<(), Failure> {
        self.report(vm, Report { epoch, run, state, armed_for: None, note: None }).await
    }

    /// Reports that a run could not be started, so that the cluster retries it.
    pub(super) async fn report_failed_start(
        &self,
        vm: VmId,
        epoch: Epoch,
        run: u64,
        reason: String,
    ) -> Result<(), Failure> {
        let state = match self.app.raft.state().state.supports(Feature::Retries) {
            true => ObservedState::StartFailed { reason },
            false => ObservedState::Failed { reason },
        };
        self.report_state(vm, epoch, run, state).await
    }

    /// The permission for the disks in the directory of `vm`, whose claim has ended or is being deleted.
    pub(super) fn disposal(&self, vm: VmId) -> Disposal {
        let mark = self.app.hypervisor.storage().epoch_of(vm).ok().flatten();
        let of_epoch = |(epoch, _)| {
            self.app.raft.state().state.disposal_of_placement(vm, self.app.raft.node_id(), epoch)
        };
        mark.filter(|_| self.app.storage_problem().is_none()).and_then(of_epoch).unwrap_or(Disposal::NOTHING)
    }

    pub(super) async fn mark_released(&self, vm: VmId, epoch: Epoch) -> Result<(), Failure> {
        Ok(self.app.hypervisor.release(vm, epoch).await?)
    }

    /// Marks `epoch` as released. A failover VM that must leave does so without the mark if its disk has failed (FENCING.md,
    /// rule 2).
    pub(super) async fn release(&self, vm: VmId, epoch: Epoch) -> Result<(), Failure> {
        let is_leaving = |record: &Vm| {
            record.claim.as_ref().is_some_and(|claim| claim.epoch == epoch)
                && record.status != VmStatus::Deleting
                && record.recovery.vacate.is_some()
                && record.is_failover_in_force()
        };
        let needs_no_mark = self.app.raft.state().state.vms.get(&vm).is_some_and(is_leaving);
        let is_deleted =
            self.app.raft.state().state.vms.get(&vm).is_some_and(|it| it.status == VmStatus::Deleting);
        match self.mark_released(vm, epoch).await {
            Err(Failure::Hypervisor(error @ Error::Io { .. })) if needs_no_mark => {
                tracing::warn!(%vm, %error, "a VM leaves this node although its disk cannot be written");
                self.released(vm, epoch, ReleaseCause::Vacated).await
            }
            // A full file system has no space for a new directory. A deletion is final, so the epoch needs no mark.
            Err(Failure::Hypervisor(Error::Io { .. })) if is_deleted && self.has_no_files(vm) => {
                self.released(vm, epoch, ReleaseCause::Deleted).await
            }
            result => result,
        }
    }

    fn has_no_files(&self, vm: VmId) -> bool {
        let storage = self.app.hypervisor.storage();
        matches!(storage.epoch_of(vm), Ok(None)) && !storage.has_guest_data(vm)
    }

    pub(super) async fn released(&self, vm: VmId, epoch: Epoch, cause: ReleaseCause) -> Result<(), Failure> {
        let node = self.app.raft.node_id();
        let command = Command::Released(Released { node, vm, epoch, cause });
        match propose(&self.app.raft, command).await {
            Some(Reply::Done(_)) => Ok(()),
            _ => Err(Failure::NotConfirmed),
        }
    }

    /// Gives back a VM that could not be built, because another host may do better. A replica that lags may not know
    /// that the VM has run, and then its disk would be lost: so only a current state decides. The mark comes first
    /// (FENCING.md, rule 2).
    pub(super) async fn give_up(
        &self,
        vm: VmId,
        epoch: Epoch,
        run: u64,
        reason: &str,
        retry: &mut RetryState,
    ) -> Result<(), Failure> {
        let read = self.app.raft.read(PROPOSE_TIMEOUT).await;
        let published = read.map_err(|_| Failure::NotConfirmed)?;
        let Some(record) = wanted(&published.state, vm, epoch, run) else { return Ok(()) };
        if record.status != VmStatus::Build {
            let state = ObservedState::Failed { reason: reason.to_owned() };
            return self.report_state(vm, epoch, run, state).await;
        }
        retry.build_failure = Some(reason.to_owned());
        let cause = ReleaseCause::BuildFailed { reason: reason.to_owned() };
        match self.mark_released(vm, epoch).await {
            Ok(()) => self.released(vm, epoch, cause).await,
            // The claim stays. The leader orders a failover VM to leave, which needs no mark.
            Err(error @ Failure::Hypervisor(Error::Io { .. }))
                if published.state.supports(Feature::Retries) =>
            {
                tracing::warn!(%vm, error = chain(&error), "cannot give back a VM whose start has failed");
                self.report_failed_start(vm, epoch, run, reason.to_owned()).await
            }
            Err(error) => Err(error),
        }
    }

    /// Reports that the VM's state here cannot be observed for a while: the cluster should know, even while the plan
    /// waits.
    pub async fn report_unknown(&self, vm: VmId, reason: String) {
        let published = self.app.raft.state();
        let Some(record) = published.state.vms.get(&vm) else { return };
        let Some(claim) = record.claim.as_ref().filter(|claim| claim.node == self.app.raft.node_id()) else {
            return;
        };
        let state = ObservedState::Unknown { reason };
        let told = record.observed.as_ref().is_some_and(|observed| observed.state == state);
        if !told {
            // A report that is not accepted is repeated after the next observation.
            let _ = self.report_state(vm, claim.epoch, record.power.run, state).await;
        }
    }
}

/// The record, if it still asks for exactly this start.
pub(super) fn wanted(state: &State, vm: VmId, epoch: Epoch, run: u64) -> Option<&Vm> {
    state.vms.get(&vm).filter(|vm| {
        vm.claim.as_ref().is_some_and(|claim| claim.epoch == epoch)
            && vm.power.want == WantPower::On
            && vm.power.run == run
            && vm.status != VmStatus::Deleting
            && vm.recovery.vacate.is_none()
    })
}

impl RetryState {
    pub(super) fn is_report_due(&mut self) -> bool {
        let is_due = self.reported_at.is_none_or(|at| at.elapsed() >= REPORT_PERIOD);
        if is_due {
            self.reported_at = Some(Instant::now());
        }
        is_due
    }

    /// Whether this run may still wait for its image or storage; the time begins with the first question. A VM that was
    /// built before waits without end: no other host has its disk, and after a power cut its storage comes back last,
    /// when nobody is there to start the VM.
    pub(super) fn may_wait(&mut self, run: u64, is_built_now: bool, now: Instant) -> bool {
        let (of, mut since) = self.waits.unwrap_or((run, now));
        if of != run {
            since = now;
        }
        self.waits = Some((run, since));
        !is_built_now || now.duration_since(since) < MAX_WAIT
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_vm_waits_two_minutes_for_its_image_and_a_vm_that_ran_before_waits_without_limit() {
        let (mut retry, begin) = (RetryState::default(), Instant::now());
        let after = |seconds| begin + Duration::from_secs(seconds);
        assert!(retry.may_wait(1, true, begin));
        assert!(retry.may_wait(1, true, after(119)));
        assert!(!retry.may_wait(1, true, after(121)));
        assert!(retry.may_wait(2, true, after(121)), "another run waits anew");
        assert!(retry.may_wait(2, false, after(9_000)));
    }
}
