//! The node that a VM cannot leave, because data of the VM is stored there. The scheduler and apply both use this rule.

use crate::records::vm::Vm;
use crate::records::volume::FileProblem;
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::id::NodeId;
use crate::values::message::Message;

/// The only node on which a VM can run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RequiredNode {
    /// `None` if the node was removed, so that the VM cannot run anywhere.
    pub node: Option<NodeId>,
    /// A clause about the VM, such as "its volume `data` is stored on node `n1`".
    pub reason: Message,
}

impl RequiredNode {
    /// Checks that the VM can run on `node`.
    ///
    /// # Errors
    /// The reason why it needs another node.
    pub fn check(&self, node: NodeId) -> Result<(), Message> {
        if self.node == Some(node) { Ok(()) } else { Err(codes::vm_needs_other_node(&self.reason)) }
    }
}

/// The node that `vm` requires, whether or not it is placed. The node that its user requested is a separate rule.
///
/// The scheduler shares its verdicts between VMs with equal specifications. A new reason that does not follow from
/// `vm.spec` must therefore also be compared in the scheduler's `same_shape`.
pub fn required_node(state: &State, vm: &Vm) -> Option<RequiredNode> {
    let claimed =
        vm.claim.as_ref().filter(|claim| vm.mirror.is_some() && !state.survives_loss_of(vm, claim.node));
    let claimed = claimed.and_then(|claim| state.nodes.get(&claim.node));
    let mut required = claimed
        .map(|node| RequiredNode { node: Some(node.id), reason: codes::only_current_copy_on(&node.name) });
    for (volume, disk) in state.local_volumes_of(vm).filter(|(_, disk)| !vm.mirrors(disk.id)) {
        if let Some(FileProblem::Lost(node)) = &volume.file.problem {
            return Some(RequiredNode {
                node: None,
                reason: codes::vm_volume_lost(&volume.name, node, &vm.name),
            });
        }
        if let Some(node) = disk.nodes.first().and_then(|node| state.nodes.get(node)) {
            let reason = || codes::vm_volume_stored_on(&volume.name, &node.name);
            required.get_or_insert_with(|| RequiredNode { node: Some(node.id), reason: reason() });
        }
    }
    required
}

/// Checks that an operator may move `vm` to another node now.
///
/// # Errors
/// The obstacle.
pub fn may_move(state: &State, vm: &Vm) -> Result<(), Message> {
    match required_node(state, vm).filter(|_| vm.claim.is_some()) {
        Some(required) => Err(required.reason),
        None => vm.may_move(),
    }
}
