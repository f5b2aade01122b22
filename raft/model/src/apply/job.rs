//! The life of a job. A job that needs its VM off stops the VM, and starts it again when it ends.

use crate::apply::context::Cx;
use crate::command::{DeleteVm, FinishJob};
use crate::records::disk_snapshot::TakeSnapshot;
use crate::records::operation::{
    CloneDisks, Job, JobResult, MigrationCause, Operation, OperationResult, RestoreDisks, Work,
};
use crate::records::vm::{StopMode, TaskState, Vm, WantPower};
use crate::rules::guests::stop_timeout_s;
use crate::rules::holds;
use crate::values::id::{NodeId, OperationId};
use crate::values::message::Message;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::version::Feature;
use crate::values::{codes, limits};

impl Cx<'_> {
    /// Begins `job` on a VM that has no running operation. The caller stores the VM.
    pub(super) fn begin_job(&mut self, vm: &mut Vm, job: Job) -> OperationId {
        let stops = job.needs_vm_off();
        self.begin_operation(vm, Work::Job(job));
        let id = vm.operation.expect("the operation has just begun");
        if stops {
            self.stop_for_operation(vm, id);
        }
        id
    }

    /// Stops a running VM until the operation ends. The caller stores the VM.
    pub(super) fn stop_for_operation(&mut self, vm: &mut Vm, id: OperationId) {
        if vm.recovery.retry_at.take().is_some() {
            self.change_operation(id).starts_vm = true;
        }
        if vm.power.want == WantPower::Off {
            return;
        }
        self.change_operation(id).starts_vm = true;
        vm.power.want = WantPower::Off;
        vm.recovery.next_restart_at = None;
        if vm.claim.is_some() {
            vm.power.stop = StopMode::Graceful { timeout_s: stop_timeout_s(self.state, vm) };
            vm.task_state = Some(TaskState::PoweringOff);
            self.event(Kind::Vm, vm.id, &vm.name, "stopping", "");
        }
    }

    /// The operation that keeps the VM off.
    pub(super) fn job_that_keeps_off(&self, vm: &Vm) -> Option<OperationId> {
        let operation = self.state.operation_on(vm)?;
        operation.keeps_vm_off().then_some(operation.id)
    }

    pub(super) fn finish_job(&mut self, c: &FinishJob) -> Result<Outcome, Reason> {
        let operation = self.running_operation(c.operation, None)?;
        if self.state.awaits_start(&operation) {
            return match &c.result {
                JobResult::Failed { reason } if operation.starts_vm && operation.node == Some(c.node) => {
                    self.give_up_start(&operation, &limits::clip(reason).into());
                    Ok(Outcome::Operation(c.operation))
                }
                _ => Err(Reason::StaleReport),
            };
        }
        if let (Some(restore), JobResult::Failed { reason }) = (operation.restore(), &c.result)
            && restore.request.unattended.is_some()
            && operation.node == Some(c.node)
        {
            self.abandon_restore(&operation, OperationResult::Failed { reason: limits::clip(reason) });
            return Ok(Outcome::Operation(c.operation));
        }
        if operation.node != Some(c.node) || operation.job().is_none() {
            return Err(Reason::StaleReport);
        }
        let result = match &c.result {
            // This job succeeds with `VmImageStored`.
            JobResult::Done if matches!(operation.job(), Some(Job::Image(_))) => {
                return Err(Reason::StaleReport);
            }
            JobResult::Done => OperationResult::Succeeded,
            JobResult::Failed { reason } | JobResult::NoSpace { reason } => {
                OperationResult::Failed { reason: limits::clip(reason) }
            }
        };
        let is_scheduled = |job: &TakeSnapshot| self.state.snapshots[&job.snapshot].is_scheduled;
        let may_make_space = matches!(c.result, JobResult::NoSpace { .. })
            && matches!(operation.job(), Some(Job::Snapshot(job)) if is_scheduled(job));
        self.end_job(&operation, result);
        if may_make_space {
            self.retry_with_fewer_snapshots(self.target_vm(&operation));
        }
        Ok(Outcome::Operation(c.operation))
    }

    /// Ends a job or a migration whose VM still has its node, and stores the VM.
    pub(super) fn end_job(&mut self, operation: &Operation, result: OperationResult) {
        let mut vm = self.target_vm(operation);
        // A hold keeps a new VM off when its disks arrive.
        let was_on = vm.power.want == WantPower::On;
        if let Some(job @ Job::RestoreTrash(_)) = operation.job()
            && result == OperationResult::Succeeded
            && self.supports(Feature::AbandonedRestores)
        {
            vm.operation = None;
            self.record_job_result(&mut vm, job, &result);
            self.start_restored_vm(&mut vm, operation, operation.starts_vm || was_on);
            return self.put_vm(vm);
        }
        let is_useless = !result.may_have_succeeded() && operation.job().is_some_and(Job::creates_vm);
        if result == OperationResult::Succeeded
            && ends_with_start(operation)
            && self.supports(Feature::LastSteps)
        {
            vm.recovery.starts_after = Some(operation.id);
        }
        self.end_operation(&mut vm, result);
        if operation.starts_vm
            && !is_useless
            && vm.power.want == WantPower::Off
            && !self.starts_after_shutdown(vm.id)
        {
            (vm.power.want, vm.power.run) = (WantPower::On, vm.power.run + 1);
            vm.task_state = Some(TaskState::PoweringOn);
            self.event(Kind::Vm, vm.id, &vm.name, "starting", "");
        }
        if vm.power.want == WantPower::Off {
            let obstacle = holds::obstacle(self.state, &vm).filter(|_| was_on);
            self.end_last_step(&mut vm, obstacle.map_or(Ok(()), Err));
        }
        let id = vm.id;
        self.put_vm(vm);
        if is_useless {
            self.discard_vm(&DeleteVm { vm: id, expected: None }).expect("a VM that exists can be deleted");
        }
    }

    /// Records the result of the start after a job. Every change of a VM passes through here.
    pub(super) fn follow_last_step(&mut self, vm: &mut Vm) {
        if vm.recovery.starts_after.is_none() {
            return;
        }
        // Nobody waits for a node without end, and on another node the VM would lack the disks of the job.
        let is_up = vm.claim.as_ref().is_some_and(|claim| self.state.nodes[&claim.node].up);
        if let Some(result) = if is_up { self.result_of_start(vm) } else { Some(Err(codes::node_is_down())) }
        {
            self.end_last_step(vm, result);
        }
    }

    /// The caller stores the VM.
    pub(super) fn end_last_step(&mut self, vm: &mut Vm, result: Result<(), Message>) {
        if let Some(id) = vm.recovery.starts_after.take().filter(|id| self.state.operations.contains_key(id))
        {
            self.event(
                Kind::Operation,
                id,
                &vm.name,
                if result.is_ok() { "succeeded" } else { "failed" },
                "",
            );
            self.change_operation(id).start_failure = result.err();
        }
    }

    /// Ends the last steps on a node that is now down.
    pub(super) fn end_last_steps_on(&mut self, node: NodeId) {
        let starting = self.state.vms_on(node).filter(|vm| vm.recovery.starts_after.is_some());
        starting.cloned().collect::<Vec<_>>().into_iter().for_each(|vm| self.put_vm(vm));
    }

    /// Ends the jobs that replace disks, after a recovery that lost entries. Such a job may have finished long ago, and repeating
    /// it would overwrite everything that the guest has written since.
    pub(super) fn end_jobs_after_recovery(&mut self) {
        let at_work = self.state.operations.values().filter(|operation| self.state.is_at_work(operation));
        for operation in at_work.cloned().collect::<Vec<_>>() {
            if operation.job().is_some_and(Job::needs_vm_off) {
                self.end_job(&operation, OperationResult::Recovered);
            } else if operation.completion().is_some() && operation.restore().is_some_and(|it| !it.created_vm)
            {
                self.abandon_restore(&operation, OperationResult::Recovered);
            }
        }
    }

    /// Updates the records that depend on a job. Every end of a job calls this, including the deletion of its VM and the loss of its
    /// node. The caller stores the VM.
    pub(super) fn record_job_result(&mut self, vm: &mut Vm, job: &Job, result: &OperationResult) {
        let is_rebuilt = matches!(job, Job::Rebuild(_)) && *result == OperationResult::Succeeded;
        let has_lost_nothing = is_rebuilt && self.retire_root(vm);
        match job {
            Job::Snapshot(job) => self.end_snapshot_job(vm, job.snapshot, result),
            Job::Revert(job) => self.end_revert_job(vm, job.snapshot, result),

            Job::Clone(job) => self.end_clone_job(vm, job, result),
            Job::Rebuild(job) => self.end_rebuild_job(vm, job, result),
            Job::RestoreTrash(job) => {
                if *result == OperationResult::Succeeded {
                    self.end_loss_from_trash(vm.id, job);
                }
                if job.creates_vm {
                    self.hold_after_trash(vm, job.item);
                }
                self.end_trash_job(vm, job, result);
            }
            Job::Image(_) => {}
        }
        if *result == OperationResult::Succeeded || result.may_have_succeeded() {
            match job {
                Job::Rebuild(_) if vm.spec.size.disk_gib > 0 => {
                    self.begin_series(vm.id.into(), has_lost_nothing)
                }
                Job::RestoreTrash(job) if !job.creates_vm => {
                    job.disks.iter().for_each(|disk| self.begin_series(disk.to, true))
                }
                _ => {}
            }
        }
        // If the disks of a new VM have not arrived, its node then reports them as missing.
        let creates_vm =
            matches!(job, Job::Clone(_) | Job::RestoreTrash(RestoreDisks { creates_vm: true, .. }));
        if *result == OperationResult::Succeeded || creates_vm && result.may_have_succeeded() {
            let written = match job {
                Job::Revert(job) => job.disks.iter().map(|disk| disk.id).collect(),
                Job::Rebuild(_) => vec![vm.id.into()],
                Job::Clone(CloneDisks { disks, .. }) | Job::RestoreTrash(RestoreDisks { disks, .. }) => {
                    disks.iter().map(|disk| disk.to).collect()
                }
                Job::Snapshot(_) | Job::Image(_) => Vec::new(),
            };
            self.confirm_disks(vm, written);
        }
    }
}

/// Whether the user's request is complete only when the VM runs. Drains and rebalancings have their own results.
fn ends_with_start(operation: &Operation) -> bool {
    matches!(operation.job(), Some(Job::Clone(_) | Job::Rebuild(_) | Job::Revert(_)))
        || operation.migration().is_some_and(|it| !it.is_live && it.request.cause == MigrationCause::Operator)
}
