//! Lookups of operations.

use crate::records::operation::{MigrationCause, Operation, OperationResult};
use crate::records::vm::{Restore, Vm};
use crate::records::workflow::Task;
use crate::state::replicated::State;
use crate::values::id::{NodeId, OperationId};
use crate::values::version::Feature;

impl State {
    /// Whether an operation, a drain, a shutdown or a failure has stopped `vm`, and Holm will start it again.
    pub fn starts_again(&self, vm: &Vm) -> bool {
        vm.recovery.stopped_for.is_some()
            || vm.recovery.retry_at.is_some()
            || self.is_off_for_shutdown(vm)
            || self.operation_on(vm).is_some_and(|operation| operation.starts_vm)
    }

    /// The operation that is running on `vm`.
    pub fn operation_on(&self, vm: &Vm) -> Option<&Operation> {
        self.operations.get(&vm.operation?)
    }

    /// Whether a fence of its node takes `vm` away. A VM that is off only for a job counts as on. A replicated VM that
    /// is off moves to its other copy, whose node then repairs the mirror.
    pub fn fails_over(&self, vm: &Vm) -> bool {
        let is_off_for_job = self.operation_on(vm).is_some_and(|operation| operation.starts_vm);
        let has_other_copy = vm.claim.as_ref().is_some_and(|claim| self.survives_loss_of(vm, claim.node));
        vm.fails_over() || vm.yields_to_fence() && (is_off_for_job || has_other_copy)
    }

    /// The VM's restore, while its disk has not arrived.
    pub fn awaited_restore(&self, vm: &Vm) -> Option<(&Operation, &Restore)> {
        self.restore_with_id(vm.operation?)
    }

    /// Whether `operation` is a restore whose disks have arrived, and which only waits until its VM runs.
    pub fn awaits_start(&self, operation: &Operation) -> bool {
        let vm = operation.vm().and_then(|vm| self.vms.get(&vm));
        vm.is_some_and(|vm| vm.recovery.starts_for == Some(operation.id))
    }

    /// Whether the node of `operation` may still change files for it.
    pub fn is_at_work(&self, operation: &Operation) -> bool {
        operation.is_running() && !self.awaits_start(operation)
    }

    /// The VM's restore, from its beginning until it is closed.
    pub fn restore_of(&self, vm: &Vm) -> Option<(&Operation, &Restore)> {
        self.awaited_restore(vm).or_else(|| self.restore_with_id(vm.restored?.operation))
    }

    /// Whether the VM's node holds a restored disk that the VM has not run on yet.
    pub(crate) fn has_unused_restored_disk(&self, vm: &Vm) -> bool {
        let unused = vm.restored.filter(|restored| restored.run == vm.power.run);
        let restore = unused.and_then(|restored| self.restore_with_id(restored.operation));
        restore.is_some_and(|(_, restore)| restore.request.disk_sha256.is_some())
    }

    /// The node whose present drain counts `operation` as an unsuccessful attempt. Such a record is kept, or the drain would try again.
    pub fn drain_that_attempted(&self, operation: &Operation) -> Option<NodeId> {
        let migration = operation.migration().filter(|of| of.request.cause == MigrationCause::Drain)?;
        let drain = self.nodes.get(&migration.from)?.drain?;
        let end = operation.end.as_ref().filter(|_| !operation.is_committing)?;
        let is_since_request = match drain.migration {
            Some(options) => operation.revision > options.round,
            // Each request of a drain gives its workflow a new revision.
            None => {
                let mut requests = self.workflows.all().filter(|it| it.task == Task::Drain(migration.from));
                end.at >= drain.since && requests.all(|it| operation.revision > it.revision)
            }
        };
        is_since_request.then_some(migration.from)
    }

    /// The node in whose present drain `operation` lost the memory of a guest. A repeated request for the drain does not hide that.
    pub fn drain_that_restarted_guest(&self, operation: &Operation) -> Option<NodeId> {
        let migration = operation.migration().filter(|of| of.request.cause == MigrationCause::Drain)?;
        let drain = self.nodes.get(&migration.from)?.drain?;
        let end = operation.end.as_ref().filter(|end| end.at >= drain.since)?;
        matches!(end.result, OperationResult::GuestRestarted { .. }).then_some(migration.from)
    }

    /// Whether a VM or a drain still refers to a finished operation.
    pub(crate) fn is_referenced(&self, operation: &Operation) -> bool {
        let restored = operation.vm().and_then(|vm| self.vms.get(&vm)?.restored);
        let keeps_attempts = |node: NodeId| {
            self.supports(Feature::KeptDisks)
                || self.nodes.get(&node).and_then(|it| it.drain?.migration).is_some()
        };
        restored.is_some_and(|restored| restored.operation == operation.id)
            || self.drain_that_attempted(operation).is_some_and(keeps_attempts)
            || self.drain_that_restarted_guest(operation).is_some()
    }

    fn restore_with_id(&self, id: OperationId) -> Option<(&Operation, &Restore)> {
        let operation = self.operations.get(&id)?;
        Some((operation, operation.restore()?))
    }
}
