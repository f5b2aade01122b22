//! The effect of lost nodes on replicated VMs, judged by the present state of their copies.

use std::collections::BTreeSet;

use holm_model::mirror::record::CopyState;
use holm_model::names::qualified_name;
use holm_model::vm::{HostReason, Vm};
use holm_model::{NodeId, State, VmId, codes};
use serde::{Deserialize, Serialize};

use crate::decide::other_copy;
use crate::decide::reasons::Reasons;
use crate::rules::filters::Replication;

/// A copy of a VM's disks on a lost node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LostCopy {
    pub vm: VmId,
    pub node: NodeId,
    /// Whether no current copy would remain on another node.
    pub is_last: bool,
}

/// The copies on the `lost` nodes, except those that have been dropped already.
pub fn lost_copies(state: &State, lost: &BTreeSet<NodeId>) -> Vec<LostCopy> {
    let mut copies = Vec::new();
    for (vm, mirror) in state.mirrors() {
        for member in mirror.members().filter(|it| lost.contains(&it.node) && it.state != CopyState::Dropped)
        {
            let other = mirror.other_than(member.node).filter(|other| !lost.contains(&other.node));
            let is_last = other.is_none() || !state.survives_loss_of(vm, member.node);
            copies.push(LostCopy { vm: vm.id, node: member.node, is_last });
        }
    }
    copies
}

/// Why `vm` could not continue with its disks after the loss of its node. None if it could, or if it is not replicated.
pub fn without_copy(state: &State, vm: &Vm) -> Option<Reasons> {
    let from = vm.mirror.as_ref().and(vm.claim.as_ref())?.node;
    if state.survives_loss_of(vm, from) {
        return None;
    }
    let node = other_copy::node(state, vm).map_or(from, |node| node.id);
    let (by, message) =
        (Replication::NAME.to_owned(), codes::no_current_second_copy(&qualified_name(&vm.project, &vm.name)));
    let counts = [(by.clone(), 1)].into();
    Some(Reasons { counts, refusals: vec![HostReason { node, by, message }], batch: None })
}
