//! Whether a replicated VM can move to the node with its other copy, which is the only node that it can move to.

use holm_model::feasible::has_status;
use holm_model::mirror::Mirror;
use holm_model::names::qualified_name;
use holm_model::node::Node;
use holm_model::vm::{Vm, VmStatus, WantPower};
use holm_model::{Message, State, codes, replication};

/// The node with the other copy of a placed VM. None if that copy has no node.
pub fn node<'a>(state: &'a State, vm: &Vm) -> Option<&'a Node> {
    let other = vm.mirror.as_ref()?.other_than(vm.claim.as_ref()?.node)?;
    state.nodes.get(&other.node)
}

/// Whether the copies of `vm` allow it to leave its node now. They always do if the VM is not replicated.
pub fn allows_leaving(state: &State, vm: &Vm) -> bool {
    let is_ready = |node: &Node| has_status(node) && replication::check_migration(state, vm, node.id).is_ok();
    vm.mirror.is_none() || node(state, vm).is_some_and(is_ready)
}

/// Why `vm` cannot move yet, if its other copy will become current without an operator.
pub fn awaited(state: &State, vm: &Vm) -> Option<Message> {
    let (mirror, node) = (vm.mirror.as_ref()?, node(state, vm)?);
    let catches_up = has_status(node)
        && !needs_restart(vm, mirror)
        && !mirror.record.in_doubt
        && !mirror.problems.contains_key(&node.id);
    let must_wait = catches_up && replication::check_migration(state, vm, node.id).is_err();
    must_wait.then(|| codes::awaiting_copy(&qualified_name(&vm.project, &vm.name), &node.name))
}

/// Why `vm` cannot migrate to any node: it is replicated, but has no second copy.
pub fn missing(state: &State, vm: &Vm) -> Option<Message> {
    (vm.mirror.is_some() && node(state, vm).is_none())
        .then(|| codes::migration_needs_second_copy(&qualified_name(&vm.project, &vm.name)))
}

/// DRBD takes over the files only while no guest uses them.
fn needs_restart(vm: &Vm, mirror: &Mirror) -> bool {
    !mirror.is_established && vm.status != VmStatus::Build && vm.power.want == WantPower::On
}
