//! The life of an operation. Each `match` on [`Work`] here is a decision that a new kind must make.

use crate::apply::context::{Cx, check_expected, not_found, wrong_state};
use crate::apply::trash_intake::Leaving;
use crate::command::{AdvanceOperation, CancelOperation, DeleteVm, Milestone};
use crate::records::mirror::MirrorWork;
use crate::records::operation::{End, FINISHED_MAX, Operation, OperationResult, Target, Work};
use crate::records::trash::Cause;
use crate::records::vm::{Vm, WantPower};
use crate::values::codes;
use crate::values::id::{NodeId, OperationId, Revision};
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::version::Feature;

impl Cx<'_> {
    pub(super) fn new_operation(
        &self,
        id: OperationId,
        project: &str,
        target: Target,
        work: Work,
    ) -> Operation {
        Operation {
            id,
            project: project.to_owned(),
            target,
            work,
            actor: self.actor.name.clone(),
            node: None,
            is_committing: false,
            starts_vm: false,
            start_failure: None,
            began: self.revision,
            started_at: self.at,
            end: None,
            revision: self.revision,
        }
    }

    /// Begins an operation on `vm`, in place of any that is running there. The caller stores the VM.
    pub(super) fn begin_operation(&mut self, vm: &mut Vm, work: Work) {
        let id = Operation::id_for(vm.id.0, self.revision);
        // The earlier operation may already have changed the VM, and cancelling this one would not undo that.
        let is_committing = self.state.operation_on(vm).is_some_and(|earlier| earlier.is_committing);
        self.end_operation(vm, OperationResult::Superseded { successor: id });
        let target = Target { kind: Kind::Vm, id: vm.id.0, name: vm.name.clone() };
        let node = vm.claim.as_ref().map(|claim| claim.node);
        let operation =
            Operation { is_committing, node, ..self.new_operation(id, &vm.project, target, work) };
        self.state.operations.insert(id, operation);
        vm.operation = Some(id);
        self.event(Kind::Operation, id, &vm.name, "started", "");
    }

    /// Ends the operation that is running on `vm`, if there is one. The caller stores the VM.
    pub(super) fn end_operation(&mut self, vm: &mut Vm, result: OperationResult) {
        let Some(id) = vm.operation.take() else { return };
        if let Some(reserved) = self.end_reservation(vm) {
            // The source has everything that the destination has received.
            let partial = Leaving { cause: Cause::Left, keeps: false, volumes: vm.spec.volumes.clone() };
            self.trash_placement(vm, &reserved, &partial);
        }
        self.remove_old_operations();
        if vm.recovery.starts_after != Some(id) {
            self.event(Kind::Operation, id, &vm.name, result.state().as_str(), "");
        }
        if let Some(job) = self.state.operations.get(&id).and_then(Operation::job).cloned() {
            self.record_job_result(vm, &job, &result);
        }
        let at = self.at;
        self.change_operation(id).end = Some(End { at, result });
    }

    pub(super) fn advance_operation(&mut self, c: &AdvanceOperation) -> Result<Outcome, Reason> {
        let operation = self.running_operation(c.operation, None)?;
        if operation.node != Some(c.node) || self.state.awaits_start(&operation) {
            return Err(Reason::StaleReport);
        }
        match (c.milestone, &operation.work) {
            // The node deletes the disk of a leaving VM, so a restore must not succeed there.
            (_, Work::Restore(_)) if self.target_vm(&operation).recovery.vacate.is_some() => {
                return Err(wrong_state(codes::restore_while_leaving(&operation.target.name)));
            }
            _ if operation.completion().is_some() && self.target_vm(&operation).is_powering_off() => {
                return Err(wrong_state(codes::restore_needs_vm_off(&operation.target.name)));
            }
            // These have their own commands.
            (_, Work::Migration(_) | Work::Mirror(_) | Work::Backup(_)) => return Err(Reason::StaleReport),
            (Milestone::Commit, _) => {
                self.change_operation(c.operation).is_committing = true;
                if self.supports(Feature::RestoreCompletion)
                    && let Work::Restore(restore) = &mut self.change_operation(c.operation).work
                {
                    restore.losses.clone_from(&c.losses);
                }
                self.trash_replaced(&operation);
            }
            (Milestone::Succeed, Work::Restore(_)) => {
                let mut vm = self.target_vm(&operation);
                self.finish_restore(&mut vm);
                self.put_vm(vm);
            }
            // A job ends with `FinishJob`.
            (Milestone::Succeed, Work::Job(_)) => return Err(Reason::StaleReport),
        }
        Ok(Outcome::Operation(c.operation))
    }

    pub(super) fn cancel_operation(&mut self, c: &CancelOperation) -> Result<Outcome, Reason> {
        let vm = self.state.operations.get(&c.operation).and_then(|it| self.state.vms.get(&it.vm()?));
        if let Some(mut vm) = vm.filter(|vm| vm.recovery.starts_after == Some(c.operation)).cloned() {
            check_expected(c.expected, self.state.operations[&c.operation].revision)?;
            self.end_last_step(&mut vm, Err(codes::start_not_awaited(&self.actor.name)));
            self.put_vm(vm);
            return Ok(Outcome::Operation(c.operation));
        }
        let operation = self.running_operation(c.operation, c.expected)?;
        if self.state.awaits_start(&operation) {
            self.give_up_start(&operation, &codes::start_not_awaited(&self.actor.name));
            return Ok(Outcome::Operation(c.operation));
        }
        if operation.is_committing && operation.migration().is_some() {
            return Err(wrong_state(codes::migration_handed_over(&operation.id, &operation.target.name)));
        }
        if !operation.can_be_undone() && !c.force {
            return Err(wrong_state(codes::operation_committing(&operation.id, &operation.target.name)));
        }
        let result = match c.damaged_input {
            true => OperationResult::DamagedInput,
            false => OperationResult::Cancelled { by: self.actor.name.clone() },
        };
        match &operation.work {
            Work::Job(_) | Work::Migration(_) => self.end_job(&operation, result),
            Work::Backup(_) => self.end_backup_run(c.operation, result),
            Work::Mirror(MirrorWork::Resync(_)) => {
                return Err(wrong_state(codes::resync_cannot_be_cancelled(&operation.target.name)));
            }
            Work::Mirror(MirrorWork::Verify) => {
                let mut vm = self.target_vm(&operation);
                if let Some(mirror) = &mut vm.mirror {
                    self.end_mirror_operation(mirror, result);
                }
                self.put_vm(vm);
            }
            Work::Restore(_) => self.abandon_restore(&operation, result),
        }
        Ok(Outcome::Operation(c.operation))
    }

    /// Ends a restore without its disk, and deletes a VM that it created.
    pub(super) fn abandon_restore(&mut self, operation: &Operation, result: OperationResult) {
        let mut vm = self.target_vm(operation);
        let id = vm.id;
        self.end_operation(&mut vm, result);
        self.event(Kind::Vm, id, &vm.name, "restore-abandoned", "");
        self.restart_on_former_disks(&mut vm, operation);
        self.put_vm(vm);
        if operation.restore().is_some_and(|restore| restore.created_vm) {
            let deleted = self.discard_vm(&DeleteVm { vm: id, expected: None });
            deleted.expect("a VM that exists can be deleted");
        }
    }

    /// Gives the operation of a VM that has been placed its node.
    pub(super) fn place_operation(&mut self, vm: &Vm) {
        let Some(operation) = self.state.operation_on(vm) else { return };
        let (id, node) = (operation.id, vm.claim.as_ref().map(|claim| claim.node));
        if operation.node != node {
            self.change_operation(id).node = node;
        }
    }

    /// Ends the operation of a VM whose claim on `node` has ended, and begins any work that must be done again. The caller stores
    /// the VM.
    pub(super) fn end_operation_on_lost_node(&mut self, vm: &mut Vm, node: NodeId) {
        let node = self.state.nodes.get(&node).expect("a claim is on a node that exists").name.clone();
        if let Some(job) = self.state.operation_on(vm).filter(|operation| operation.restore().is_none()) {
            if job.starts_vm && vm.power.want == WantPower::Off {
                (vm.power.want, vm.power.run) = (WantPower::On, vm.power.run + 1);
            }
            self.end_operation(vm, OperationResult::LeftNode { node: node.clone() });
        }
        self.lose_starting_vm(vm, &node);
        let was_stopped =
            self.state.awaited_restore(vm).is_some_and(|(it, _)| it.starts_vm && !it.is_committing);
        let Some(restore) = self.lose_restored_disk(vm) else { return };
        let successor = Operation::id_for(vm.id.0, self.revision);
        self.end_operation(vm, OperationResult::NodeLost { node, successor });
        self.begin_operation(vm, Work::Restore(restore));
        self.inherit_start(vm, was_stopped && vm.keeps_disks());
    }

    /// Removes the operations of a deleted project, so that a later project with its name does not see them.
    pub(super) fn remove_operations_of(&mut self, project: &str) {
        self.remove_workflows_of(project);
        let operations = self.state.operations.values().filter(|operation| operation.project == project);
        for id in operations.map(|operation| operation.id).collect::<Vec<_>>() {
            self.state.operations.remove(&id);
        }
    }

    pub(super) fn change_operation(&mut self, id: OperationId) -> &mut Operation {
        let operation = self.state.operations.get_mut(&id).expect("a running operation has a record");
        operation.revision = self.revision;
        operation
    }

    pub(super) fn running_operation(
        &self,
        id: OperationId,
        expected: Option<Revision>,
    ) -> Result<Operation, Reason> {
        let operation = self.state.operations.get(&id).ok_or_else(|| not_found(Kind::Operation, id))?;
        check_expected(expected, operation.revision)?;
        if !operation.is_running() {
            return Err(wrong_state(codes::operation_finished(&id, &operation.state().as_str())));
        }
        Ok(operation.clone())
    }

    pub(super) fn target_vm(&self, operation: &Operation) -> Vm {
        let vm = operation.vm().and_then(|vm| self.state.vms.get(&vm));
        vm.cloned().expect("the target of a running operation exists")
    }

    /// Makes space for one more finished operation. The order is by revision, so clocks do not affect it.
    pub(super) fn remove_old_operations(&mut self) {
        let state = &*self.state;
        let removable =
            state.operations.values().filter(|old| !old.is_running() && !state.is_referenced(old));
        let mut removable: Vec<_> = removable.map(|old| (old.revision, old.id)).collect();
        removable.sort_unstable();
        removable.truncate((removable.len() + 1).saturating_sub(FINISHED_MAX));
        for (_, id) in removable {
            self.state.operations.remove(&id);
        }
    }
}
