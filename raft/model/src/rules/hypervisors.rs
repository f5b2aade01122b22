//! Nodes whose hypervisor does not work, and the VMs that cannot start there.

use crate::records::node::{HypervisorKind, Node};
use crate::records::vm::{ObservedState, TaskState, Vm, VmStatus, WantPower};
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::message::Message;

/// Whether the cluster is a top without VMs of its own, whose nodes need no hypervisor.
pub fn is_top_without_vms(state: &State) -> bool {
    !state.cells.cells.is_empty() && state.vms.is_empty()
}

/// Whether `node` has reported the simulated hypervisor.
pub fn simulates(node: &Node) -> bool {
    node.report.as_ref().is_some_and(|report| report.hypervisor.kind == HypervisorKind::Simulated)
}

/// Whether `vm` has been built as a real guest, so that no node may take it over as a simulation.
pub fn is_real(state: &State, vm: &Vm) -> bool {
    let claim = vm.claim.as_ref().filter(|_| vm.status != VmStatus::Build);
    let report = claim.and_then(|claim| state.nodes.get(&claim.node)?.report.as_ref());
    report.map_or(vm.recovery.was_real, |report| report.hypervisor.kind == HypervisorKind::CloudHypervisor)
}

/// Why the real hypervisor of `node` cannot start guests.
pub fn fault(node: &Node) -> Option<&str> {
    let facts = &node.report.as_ref()?.hypervisor;
    (facts.kind == HypervisorKind::CloudHypervisor && !facts.reason.is_empty())
        .then_some(facts.reason.as_str())
}

/// Why `vm` is stranded, if it is: it should run, and its node has reported both a [`fault`] and a start that waits.
pub fn stranded(state: &State, vm: &Vm) -> Option<Message> {
    let node = state.nodes.get(&vm.claim.as_ref()?.node)?;
    let (reason, observed) = (fault(node)?, vm.observed.as_ref()?);
    let waits = vm.power.want == WantPower::On
        && !matches!(vm.status, VmStatus::Build | VmStatus::Deleting)
        && matches!(vm.task_state, None | Some(TaskState::PoweringOn | TaskState::Rebooting))
        && vm.recovery.vacate.is_none()
        && observed.run == vm.power.run
        && matches!(observed.state, ObservedState::Progress { .. });
    waits.then(|| codes::labelled(&node.name, &codes::hypervisor_unusable(&reason)))
}
