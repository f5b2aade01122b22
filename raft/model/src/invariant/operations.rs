//! Invariants of operations.

use crate::records::operation::{FINISHED_MAX, MigrationCause, Operation, OperationState};
use crate::records::vm::{Vm, VmStatus};
use crate::state::replicated::State;

/// Running operations and their VMs refer to each other, and finished operations do not accumulate.
pub fn check(state: &State) -> Result<(), String> {
    for operation in state.operations.values() {
        let id = operation.id;
        if !state.has_project(&operation.project) {
            return Err(format!("operation {id}: its project does not exist"));
        }
        let Some(vm) = operation.vm().filter(|_| operation.is_running()) else { continue };
        let refers = |vm: &Vm| {
            vm.operation == Some(id)
                || state.awaits_start(operation)
                || vm.mirror.as_ref().is_some_and(|it| it.operation == Some(id))
        };
        let vm = state.vms.get(&vm).filter(|vm| refers(vm) && vm.status != VmStatus::Deleting);
        let vm = vm.ok_or_else(|| format!("operation {id}: its VM is deleted or does not refer to it"))?;
        if operation.node != vm.claim.as_ref().map(|claim| claim.node) {
            return Err(format!("operation {id}: it is not on the node of its VM"));
        }
    }
    for vm in state.vms.values() {
        let running =
            vm.operation.into_iter().chain(vm.recovery.starts_for).map(|id| (id, OperationState::Running));
        let restored = vm.restored.map(|restored| (restored.operation, OperationState::Succeeded));
        for (id, expected) in running.chain(restored) {
            let operation = state.operations.get(&id).filter(|operation| operation.vm() == Some(vm.id));
            // A salvage that has lost data is shown as failed, although the VM has its disks.
            if operation.map(|it| it.end.as_ref().map_or(OperationState::Running, |end| end.result.state()))
                != Some(expected)
            {
                return Err(format!("VM {}: operation {id} is missing or not {expected:?}", vm.name));
            }
        }
    }
    // Operations that succeeded may exceed the limit, because VMs may have referred to them. So may the attempts of drains.
    let is_of_drain = |operation: &Operation| {
        operation.migration().is_some_and(|of| of.request.cause == MigrationCause::Drain)
    };
    let is_unsuccessful = |state| matches!(state, OperationState::Failed | OperationState::Cancelled);
    let unsuccessful = state
        .operations
        .values()
        .filter(|operation| {
            is_unsuccessful(operation.state()) && !is_of_drain(operation) && operation.losses().is_empty()
        })
        .count();
    if unsuccessful > FINISHED_MAX {
        return Err(format!("{unsuccessful} failed or cancelled operations are kept"));
    }
    Ok(())
}
