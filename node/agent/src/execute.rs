//! Performs one step of the plan, and makes no decisions. Every step can be repeated, and is cancelled if the record changes.

use holm_model::VmId;
use holm_model::command::ReleaseCause;
use holm_model::vm::ObservedState;

use super::executor::{Executor, Failure, RetryState};
use super::plan::{Report, Step};

impl Executor {
    /// Performs `step` for `vm`.
    ///
    /// # Errors
    /// When the step must be tried again later.
    pub async fn perform(&self, vm: VmId, step: &Step, retry: &mut RetryState) -> Result<(), Failure> {
        let hypervisor = &self.app.hypervisor;
        match step {
            Step::Nothing | Step::Wait(_) | Step::WaitForTurn => Ok(()),
            // The first report was lost, for example because there was no quorum.
            Step::Report(Report { epoch, run, state: ObservedState::Failed { reason }, .. })
                if retry.failed_start == Some((*epoch, *run)) =>
            {
                self.report_failed_start(vm, *epoch, *run, reason.clone()).await
            }
            Step::Report(report) => self.report(vm, report.clone()).await,
            Step::Start { epoch, run, confirm } => {
                self.note_start_during_migration(vm)?;
                self.start(vm, *epoch, *run, *confirm, retry).await
            }
            Step::Stop(mode) => Ok(hypervisor.stop(vm, *mode).await?),
            Step::Pause { epoch, run } => self.pause(vm, *epoch, *run).await,
            Step::Resume => Ok(hypervisor.set_paused(vm, false).await?),
            Step::Reconfigure(target) => {
                self.reconfigure(vm, *target, &mut retry.hardware).await;
                Ok(())
            }
            Step::Bind { epoch, bound } => Ok(hypervisor.bind(vm, *epoch, *bound).await?),
            Step::Enforce => {
                tracing::warn!(%vm, "killing a VM, because its lease has expired and its shim has not stopped it");
                Ok(hypervisor.enforce(vm).await?)
            }
            Step::Arm(lease) => Ok(hypervisor.arm(vm, self.app.lease.of(*lease)).await?),
            Step::Disarm => Ok(hypervisor.disarm(vm).await?),
            Step::Release(epoch) => {
                self.until_transfers_end(vm).await;
                self.release(vm, *epoch).await
            }
            Step::GiveUp { epoch, run, reason } => self.give_up(vm, *epoch, *run, reason, retry).await,
            Step::FinishDelete(epoch) => {
                hypervisor.delete_disks(vm, self.disposal(vm)).await?;
                self.released(vm, *epoch, ReleaseCause::Deleted).await
            }
            Step::Abandon(epoch) => self.released(vm, *epoch, ReleaseCause::Deleted).await,
            Step::FinishVacate(epoch) => self.released(vm, *epoch, ReleaseCause::Vacated).await,
            Step::GiveBack { epoch, reason } => {
                let reason = retry.build_failure.clone().unwrap_or_else(|| reason.clone());
                self.released(vm, *epoch, ReleaseCause::BuildFailed { reason }).await
            }
            Step::Unseal { epoch, to } => {
                self.until_transfers_end(vm).await;
                Ok(hypervisor.unseal(vm, *epoch, *to).await?)
            }
            Step::ResumeIncoming { epoch, keep_paused } => {
                self.resume_incoming(vm, *epoch, *keep_paused, retry).await
            }
            Step::FinishMigration { operation, arrival } => {
                self.finish_migration(*operation, *arrival, retry).await
            }
            Step::FailMigration { operation, restart } => self.fail_migration(vm, *operation, *restart).await,
            Step::Forget => {
                super::volumes::delete_transferred(&self.app, vm).await?;
                Ok(hypervisor.forget(vm, self.disposal(vm)).await?)
            }
        }
    }
}
