//! The conditions that replicated VMs add to a rolling reboot.

use holm_model::mirror::record::CopyState;
use holm_model::names::qualified_name;
use holm_model::node::Node;
use holm_model::switch_off::only_current_copies;
use holm_model::vm::{VmStatus, WantPower};
use holm_model::{State, codes};

use super::verdict::Delay;

/// Waits while a guest on another node may depend on the copy on `node`, for example because its own disk has failed.
pub fn await_dispensable(state: &State, node: &Node) -> Result<(), Delay> {
    // A stopped VM only waits for the end of the reboot.
    let dependent = only_current_copies(state, node.id).find(|vm| vm.power.want == WantPower::On);
    dependent.map_or(Ok(()), |vm| {
        Err(Delay::Waiting(codes::reboot_holds_last_copy(&qualified_name(&vm.project, &vm.name), &node.name)))
    })
}

/// Waits until the copies on the rebooted `node` are current. The next node may hold the only other copy.
pub fn await_current(state: &State, node: &Node) -> Result<(), Delay> {
    let behind = state.mirrors().find(|(vm, mirror)| {
        // Only an owner resynchronises, and only after DRBD has taken over the files.
        let can_catch_up = mirror.is_established && vm.claim.is_some() && vm.status != VmStatus::Deleting;
        let has_peer =
            mirror.record.pair(node.id).is_some_and(|(_, other)| other.state != CopyState::Dropped);
        can_catch_up && has_peer && !mirror.is_redundant()
    });
    behind.map_or(Ok(()), |(vm, _)| {
        Err(Delay::Waiting(codes::reboot_copy_behind(&qualified_name(&vm.project, &vm.name), &node.name)))
    })
}
