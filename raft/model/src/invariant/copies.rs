//! Invariants of clones and rescues.

use crate::records::operation::{Job, Operation};
use crate::records::vm::{Vm, VmStatus};
use crate::state::replicated::State;

/// An incomplete clone is being copied beside its source or is being deleted. A rescued VM has a node and its image.
pub fn check(state: &State) -> Result<(), String> {
    let node = |vm: &Vm| vm.claim.as_ref().map(|claim| claim.node);
    for vm in state.vms.values() {
        let copied_from = match state.operation_on(vm).and_then(Operation::job) {
            Some(Job::Clone(job)) => Some(job.source),
            _ => None,
        };
        let is_filled = state.operation_on(vm).and_then(Operation::job).is_some_and(Job::creates_vm);
        let is_consistent = vm.clone_of.is_some() == is_filled
            && copied_from.is_none_or(|source| vm.clone_of == Some(source))
            && (!is_filled || vm.status == VmStatus::Build);
        if vm.status != VmStatus::Deleting && !is_consistent {
            return Err(format!("VM {}: it is an incomplete clone exactly while its job runs", vm.name));
        }
        let source_node = copied_from.map(|source| state.vms.get(&source).and_then(node));
        if source_node.is_some_and(|source_node| source_node.is_none() || source_node != node(vm)) {
            return Err(format!("VM {}: its source is not on its node", vm.name));
        }
        if vm.rescue.is_some_and(|rescue| vm.claim.is_none() || !state.images.contains_key(&rescue.image)) {
            return Err(format!("VM {}: it is rescued without a node or an image", vm.name));
        }
    }
    Ok(())
}
