//! Compares a VM's screen and CDs with those of its present run.

use crate::records::node::Node;
use crate::records::vm::Vm;
pub use crate::records::vm::screen::{
    AVAILABLE, CAPABILITY, CdResult, Drive, SCREEN_OVERHEAD_MIB, ScreenDevices, ScreenRecord, ScreenRun,
};
use crate::rules::names::qualified_name;
use crate::rules::usb;
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::message::Message;

/// Why `node` cannot provide screens.
pub fn node_fault(node: &Node) -> Option<&str> {
    node.report.as_ref()?.capabilities.get(CAPABILITY).map(String::as_str).filter(|value| *value != AVAILABLE)
}

/// Why `vm` would start without its screen on `node`. Such a node is the last choice, but is never refused.
pub fn lack_on(vm: &Vm, node: &Node) -> Option<Message> {
    let reason = vm.spec.has_screen.then(|| node_fault(node))??;
    Some(codes::node_without_screens(&reason))
}

/// Whether the guest is starting, running or shutting down.
pub fn has_run(vm: &Vm) -> bool {
    vm.is_on() || vm.is_powering_off()
}

/// The devices of the present run. None if the VM is off, or its node has not reported them yet.
pub fn devices(vm: &Vm) -> Option<&ScreenDevices> {
    let epoch = vm.claim.as_ref().filter(|_| has_run(vm))?.epoch;
    let Some(record) = &vm.screen else { return (!vm.spec.has_screen).then_some(&ScreenDevices::Off) };
    record.reported.as_ref().filter(|it| (it.epoch, it.run) == (epoch, vm.power.run)).map(|it| &it.devices)
}

/// Whether the present run may have a screen that cannot be carried to another node. [`usb::live_obstacle`] decides for the others.
pub fn prevents_live_migration(state: &State, vm: &Vm) -> bool {
    match devices(vm) {
        _ if !vm.is_on() => false,
        Some(ScreenDevices::Off) => false,
        Some(ScreenDevices::Present { .. }) => {
            usb::run_of(state, vm).is_none_or(|run| run.controller == usb::Controller::Unknown)
        }
        Some(ScreenDevices::Missing { .. }) | None => true,
    }
}

/// Whether the VM has an installer that is not meant for a CD drive, in this run or in the next one.
pub fn has_iso_disk(vm: &Vm) -> bool {
    vm.iso.is_some() && (!vm.spec.has_screen || devices(vm) == Some(&ScreenDevices::Off))
}

/// Why the VM has no screen now. None if it has one, or its node has not reported the present run yet.
pub fn absence(vm: &Vm) -> Option<Message> {
    let name = qualified_name(&vm.project, &vm.name);
    match devices(vm) {
        Some(ScreenDevices::Present { .. }) => None,
        None if has_run(vm) => None,
        _ if !vm.spec.has_screen => Some(codes::vm_has_no_screen(&name)),
        None => Some(codes::screen_not_running(&name)),
        Some(ScreenDevices::Off) => Some(codes::screen_at_next_start(&name)),
        Some(ScreenDevices::Missing { reason }) => Some(codes::vm_runs_without_screen(&name, reason)),
    }
}

/// The result of the latest change of `drive` in the present run, once the node has reported it.
pub fn cd_result(vm: &Vm, drive: Drive) -> Option<Result<(), Message>> {
    let ScreenDevices::Present { drives } = devices(vm)? else { return absence(vm).map(Err) };
    let result = drives[drive.index()].as_ref().filter(|it| it.change == vm.cd_change(drive))?;
    let Some(cause) = &result.failure else { return Some(Ok(())) };
    Some(Err(codes::cd_change_failed(&qualified_name(&vm.project, &vm.name), &drive.number(), cause)))
}

/// Asks the user to empty `drive`.
pub(crate) fn eject_first(vm: &Vm, drive: Drive) -> Message {
    codes::vm_has_cd(&qualified_name(&vm.project, &vm.name), &drive.number())
}
