//! The last stage of a restore, from a backup or from the trash: the settings and the start.
//!
//! ```text
//!   disks arrive ─► settings ─┬─ the VM stays off ────────────────────────────────────► succeeded
//!                             ├─ a hold keeps it off ─────────────────────────────────► incomplete
//!                             └─ start ─┬─ its node reports it running ───────────────► succeeded
//!                                       └─ refused, failed, stopped or cancelled ─────► incomplete
//! ```
//!
//! In this stage the operation only watches. The VM refers to it by `starts_for` instead of `operation`, so it allows every
//! action, and no end of the operation changes it. `starts_vm` then means that the VM's node must request the start, because
//! apply cannot check the failover capacity.

use crate::apply::context::{Cx, wrong_state};
use crate::apply::disk_snapshot::check_range;
use crate::apply::hold::check_hold;
use crate::records::disk_snapshot::{EVERY_S, KEEP, MAX_PAUSE_S, ScheduleSettings, SnapshotSchedule};
use crate::records::operation::{End, Operation, OperationResult, Work};
use crate::records::vm::{Completion, MissingPart, ObservedState, TaskState, Vm, VmStatus, WantPower};
use crate::rules::actions::VmAction;
use crate::rules::holds;
use crate::rules::names::qualified_name;
use crate::values::codes;
use crate::values::id::{OperationId, Revision};
use crate::values::message::Message;
use crate::values::reply::{Kind, Reason};
use crate::values::version::Feature;

impl Cx<'_> {
    /// Continues a restore with a completion whose disks have just arrived. The caller stores the VM.
    pub(super) fn complete_restore(&mut self, vm: &mut Vm, operation: &Operation) {
        let Some((restore, completion)) = operation.restore().zip(operation.completion()) else { return };
        (vm.operation, vm.restored) = (None, None);
        vm.metadata.protected |= completion.protects;
        if self.supports(Feature::IncompleteVms) {
            let hold = &mut vm.recovery.hold;
            hold.missing.retain(|part| !matches!(part, MissingPart::VolumeData(_) | MissingPart::Image(_)));
            hold.missing.extend_from_slice(&completion.hold.missing);
            if !completion.hold.originals.is_empty() {
                hold.originals.clone_from(&completion.hold.originals);
            }
        }
        if let Some(ScheduleSettings { every_s, keep, max_pause_s }) = completion.snapshot_schedule
            && vm.snapshots.schedule.is_none()
        {
            let schedule = SnapshotSchedule { every_s, keep, max_pause_s, last_at: self.at, failure: None };
            vm.snapshots.schedule = Some(Box::new(schedule));
        }
        self.event(Kind::Vm, vm.id, &vm.name, "restored", "");
        self.start_restored_vm(vm, operation, !restore.request.off && restore.losses.is_empty());
    }

    /// Begins the wait for the VM if it `starts`, and otherwise ends the operation. The caller stores the VM.
    pub(super) fn start_restored_vm(&mut self, vm: &mut Vm, operation: &Operation, starts: bool) {
        vm.recovery.starts_for = Some(operation.id);
        self.change_operation(operation.id).starts_vm = false;
        let obstacle =
            if starts { holds::obstacle(self.state, vm) } else { holds::incompleteness(self.state, vm) };
        if let Some(cause) = obstacle {
            return self
                .end_wait(vm, OperationResult::Incomplete { remains: codes::restored_vm_held(&cause) });
        }
        if !starts {
            return self.end_wait(vm, OperationResult::Succeeded);
        }
        // A VM that ran until the restore stopped it needs no new admission.
        match self.try_start(vm, operation.starts_vm.then_some(self.revision)) {
            Ok(()) => {}
            Err(Reason::Unadmitted { .. }) if vm.claim.is_some() => {
                self.change_operation(operation.id).starts_vm = true;
            }
            Err(reason) => {
                let result = not_started(vm, &cause_of(&reason));
                self.end_wait(vm, result);
            }
        }
    }

    fn try_start(&mut self, vm: &mut Vm, admitted: Option<Revision>) -> Result<(), Reason> {
        if vm.power.want == WantPower::On {
            return Ok(());
        }
        self.check_action(VmAction::Start, vm)?;
        // The start would take the VM from its fenced node, and give it a new disk.
        if self.is_lost(vm) && !vm.keeps_disks() {
            return Err(wrong_state(codes::restored_disk_fenced(&vm.name)));
        }
        if self.starts_after_shutdown(vm.id) {
            return Err(wrong_state(codes::start_after_shutdown()));
        }
        let what = self.power_on(vm, admitted)?;
        vm.has_failed_rebuild = false;
        self.event(Kind::Vm, vm.id, &vm.name, what, "");
        Ok(())
    }

    /// Ends the restore that waits for `vm` as soon as its result is known. Every change of a VM passes through here.
    pub(super) fn follow_restored_vm(&mut self, vm: &mut Vm) {
        if vm.power.want == WantPower::On {
            // A later outage of the nodes with that image has nothing to do with the restore.
            vm.recovery.hold.missing.retain(|part| !matches!(part, MissingPart::Image(_)));
        }
        let Some(operation) = vm.recovery.starts_for.and_then(|id| self.state.operations.get(&id)) else {
            return;
        };
        let (id, node) = (operation.id, vm.claim.as_ref().map(|claim| claim.node));
        let needs_request = operation.starts_vm
            && vm.power.want == WantPower::Off
            && vm.operation.is_none()
            && node.is_some();
        if (operation.node, operation.starts_vm) != (node, needs_request) {
            let operation = self.change_operation(id);
            (operation.node, operation.starts_vm) = (node, needs_request);
        }
        if vm.status == VmStatus::Deleting {
            self.end_wait(vm, OperationResult::VmDeleted);
        } else if !needs_request && let Some(result) = self.result_of_start(vm) {
            let result = result.map_or_else(|cause| not_started(vm, &cause), |()| OperationResult::Succeeded);
            self.end_wait(vm, result);
        }
    }

    /// None while the VM is still starting.
    pub(super) fn result_of_start(&self, vm: &Vm) -> Option<Result<(), Message>> {
        let is_on = vm.power.want == WantPower::On;
        let observed = vm.observed.as_ref().filter(|it| is_on && it.run == vm.power.run);
        if observed.is_some_and(|it| matches!(it.state, ObservedState::Running | ObservedState::Paused)) {
            return Some(Ok(()));
        }
        let has_failed =
            matches!((vm.status, vm.task_state), (VmStatus::Error, None) | (_, Some(TaskState::Restarting)));
        let cause = match &vm.fault {
            _ if is_on && !has_failed => return None,
            Some(fault) => fault.message.clone(),
            None if self.state.holding_shutdown().is_some() => codes::start_after_shutdown(),
            None => codes::start_interrupted(),
        };
        Some(Err(cause))
    }

    /// Ends the wait of `operation`, and leaves its VM as it is.
    pub(super) fn give_up_start(&mut self, operation: &Operation, cause: &Message) {
        let mut vm = self.target_vm(operation);
        let result = not_started(&vm, cause);
        self.end_wait(&mut vm, result);
        self.put_vm(vm);
    }

    /// Ends the wait for a VM whose restored disks have stayed on `node`. The caller stores the VM.
    pub(super) fn lose_starting_vm(&mut self, vm: &mut Vm, node: &str) {
        let operation = vm.recovery.starts_for.and_then(|id| self.state.operations.get(&id));
        let had_disks = operation.is_some_and(|it| it.restore().is_none_or(|it| it.request.has_disks()));
        if had_disks && !vm.keeps_disks() && vm.status != VmStatus::Deleting {
            let remains = codes::restored_disks_left(&qualified_name(&vm.project, &vm.name), &node);
            self.end_wait(vm, OperationResult::Incomplete { remains });
        }
    }

    fn end_wait(&mut self, vm: &mut Vm, result: OperationResult) {
        self.end_awaiting_restore(vm, result);
        vm.recovery.starts_for = None;
    }

    /// Ends the restore that waits for `vm`, if there is one. The caller removes the VM or its reference.
    pub(super) fn end_awaiting_restore(&mut self, vm: &Vm, result: OperationResult) {
        let Some(id) = vm.recovery.starts_for else { return };
        self.remove_old_operations();
        self.event(Kind::Operation, id, &vm.name, result.state().as_str(), "");
        let at = self.at;
        self.change_operation(id).end = Some(End { at, result });
    }

    /// Starts a VM that was stopped for a restore which has changed no disk. The caller stores the VM.
    pub(super) fn restart_on_former_disks(&mut self, vm: &mut Vm, operation: &Operation) {
        if operation.starts_vm
            && !operation.is_committing
            && let Err(reason) = self.try_start(vm, Some(self.revision))
        {
            self.event(Kind::Vm, vm.id, &vm.name, "not-started", cause_of(&reason));
        }
    }

    /// Passes the duty to start the VM again to the restore that has just replaced another.
    pub(super) fn inherit_start(&mut self, vm: &Vm, was_stopped: bool) {
        if let Some(id) = vm.operation.filter(|_| was_stopped && self.supports(Feature::RestoreCompletion)) {
            self.change_operation(id).starts_vm = true;
        }
    }

    /// Keeps the VM of an operation off, however that ends.
    pub(super) fn cancel_start_after(&mut self, id: OperationId) {
        let operation = self.change_operation(id);
        operation.starts_vm = false;
        if let Work::Restore(restore) = &mut operation.work {
            restore.request.off |= restore.request.completion.is_some();
        }
    }
}

fn not_started(vm: &Vm, cause: &Message) -> OperationResult {
    let remains = codes::restored_vm_not_started(&qualified_name(&vm.project, &vm.name), cause);
    OperationResult::Incomplete { remains }
}

/// The only refusal of a start that has no message is a missing admission.
fn cause_of(reason: &Reason) -> Message {
    reason.message().cloned().unwrap_or_else(codes::start_not_admitted)
}

pub(super) fn check_completion(completion: &Completion) -> Result<(), Reason> {
    check_hold(&completion.hold)?;
    let Some(schedule) = completion.snapshot_schedule else { return Ok(()) };
    check_range("snapshot_schedule.every_s", schedule.every_s, &EVERY_S)?;
    check_range("snapshot_schedule.keep", schedule.keep, &KEEP)?;
    check_range("snapshot_schedule.max_pause_s", schedule.max_pause_s, &MAX_PAUSE_S)
}
