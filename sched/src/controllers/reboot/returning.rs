//! Migrates the VMs of a rebooted node back, one at a time. Each gets one attempt.

use holm_model::actions::{self, VmAction};
use holm_model::command::BeginMigration;
use holm_model::names::qualified_name;
use holm_model::node::Node;
use holm_model::operation::{MigrationCause, MigrationRequest, OperationResult};
use holm_model::rolling_reboot::Turn;
use holm_model::vm::{Vm, VmStatus};
use holm_model::{State, codes};

use super::verdict::{Delay, check_no_guest_restarted, migrations};
use crate::decide::reboot::{obstacle_to_return, return_request};

pub fn await_all(state: &State, turn: &Turn, node: &Node, max_pause_ms: u64) -> Result<(), Delay> {
    check_no_guest_restarted(state, turn)?;
    let vms = turn.vms.iter().filter_map(|id| state.vms.get(id));
    for vm in vms.filter(|vm| vm.status != VmStatus::Deleting) {
        await_return(state, turn, node, vm, max_pause_ms)?;
    }
    Ok(())
}

fn await_return(state: &State, turn: &Turn, node: &Node, vm: &Vm, max_pause_ms: u64) -> Result<(), Delay> {
    let name = qualified_name(&vm.project, &vm.name);
    let waiting = || Delay::Waiting(codes::reboot_vm_not_returned(&name, &node.name));
    let failed = |reason| Delay::Failed(codes::reboot_return_failed(&name, &node.name, &reason));
    let attempt = migrations(state, turn).find(|operation| {
        let is_return = operation.migration().is_some_and(|it| it.request.cause == MigrationCause::Return);
        is_return && operation.vm() == Some(vm.id)
    });
    if let Some(operation) = attempt {
        return match operation.end.as_ref().map(|end| &end.result) {
            None => Err(waiting()),
            Some(OperationResult::Succeeded) => Ok(()),
            Some(OperationResult::MigrationFailed { reason }) => Err(failed(reason.clone())),
            Some(_) => Err(failed(codes::reboot_return_ended(&operation.id))),
        };
    }
    if vm.claim.as_ref().is_none_or(|claim| claim.node == node.id) {
        return Ok(());
    }
    if actions::check(state, VmAction::Migrate, vm).is_err() {
        return Err(waiting());
    }
    if let Some(obstacle) = obstacle_to_return(state, vm, node) {
        return Err(Delay::Failed(obstacle));
    }
    let request = MigrationRequest { max_pause_ms, ..return_request(node.id) };
    let leadership = state.leadership.map(|leadership| leadership.revision);
    Err(Delay::Return(BeginMigration { vm: vm.id, request, leadership, expected: None }))
}
