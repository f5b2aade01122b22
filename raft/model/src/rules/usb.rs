//! Compares the USB devices of a VM with those that the nodes report.

use crate::records::node::Node;
pub use crate::records::usb::{
    Attachment, Controller, NAMED_DEVICES_MAX, PLUGGED_DEVICES_MAX, PluggedDevice, Refusal, Selector,
    TEXT_BYTES_MAX, UsbDevice, UsbReport, UsbRun, VM_DEVICES_MAX,
};
use crate::records::vm::{Vm, VmStatus};
use crate::rules::names::qualified_name;
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::id::VmId;
use crate::values::message::Message;
use crate::values::reply::{Kind, Reason};

pub fn devices_of<'a>(state: &'a State, vm: &'a Vm) -> impl Iterator<Item = &'a UsbDevice> {
    vm.spec.usb.iter().filter_map(|name| state.usb_devices.get(name))
}

/// The VM to which `device` is assigned. A VM that is being deleted has given it up.
pub fn holder<'a>(state: &'a State, device: &'a UsbDevice) -> Option<&'a Vm> {
    state
        .vms_of(&device.project)
        .find(|vm| vm.status != VmStatus::Deleting && vm.spec.usb.contains(&device.name))
}

/// Checks that `vm` of `project` can have the device `name`.
///
/// # Errors
/// When the project has no such device, or another VM has it.
pub fn check_available(state: &State, project: &str, vm: VmId, name: &str) -> Result<(), Reason> {
    let device = state.usb_devices.get(name).filter(|device| device.project == project);
    let device = device.ok_or_else(|| Reason::NotFound { kind: Kind::UsbDevice, id: name.to_owned() })?;
    match holder(state, device).filter(|holder| holder.id != vm) {
        Some(holder) => Err(assigned(name, holder)),
        None => Ok(()),
    }
}

pub(crate) fn assigned(device: &str, holder: &Vm) -> Reason {
    Reason::WrongState {
        message: codes::usb_assigned(&device, &qualified_name(&holder.project, &holder.name)),
    }
}

/// The devices of `node`, as of its latest report.
pub fn plugged(node: &Node) -> &[PluggedDevice] {
    report(node).map_or(&[], |report| &report.plugged)
}

fn report(node: &Node) -> Option<&UsbReport> {
    node.report.as_ref()?.usb.as_deref()
}

/// Whether `node` could attach `device` now.
pub fn is_on(device: &UsbDevice, node: &Node) -> bool {
    device.selector.on(&node.name).choose(plugged(node)).is_ok_and(|it| it.refusal.is_none())
}

/// The numbers of required and of optional `devices` that `node` lacks. Placement prefers the lowest pair.
pub fn lack(devices: &[&UsbDevice], node: &Node) -> (usize, usize) {
    let count =
        |is_optional| devices.iter().filter(|it| it.is_optional == is_optional && !is_on(it, node)).count();
    (count(false), count(true))
}

/// Names the `devices` that `node` lacks.
pub fn describe_lack(devices: &[&UsbDevice], node: &Node) -> Message {
    codes::node_without_usb(&Vec::from_iter(devices.iter().filter(|it| !is_on(it, node)).map(|it| &it.name)))
}

/// The report about the present run of `vm`.
pub fn run_of<'a>(state: &'a State, vm: &Vm) -> Option<&'a UsbRun> {
    let claim = vm.claim.as_ref().filter(|_| vm.is_on())?;
    let run = report(state.nodes.get(&claim.node)?)?.runs.get(&vm.id)?;
    ((run.epoch, run.run) == (claim.epoch, vm.power.run)).then_some(run)
}

/// Whether the guest has `device`. None if the VM does not run on a node that is up.
pub fn attachment(state: &State, vm: &Vm, device: &UsbDevice) -> Option<Attachment> {
    let runs = vm.is_on() && matches!(vm.status, VmStatus::Active | VmStatus::Paused);
    state.nodes.get(&vm.claim.as_ref()?.node).filter(|node| runs && node.up)?;
    Some(run_of(state, vm).and_then(|run| run.devices.get(&device.name)).cloned().unwrap_or_default())
}

/// Why the guest lacks `device`, or would lack it after a replug.
pub fn fault(state: &State, vm: &Vm, device: &UsbDevice) -> Option<Message> {
    let (name, node) = (&device.name, state.nodes.get(&vm.claim.as_ref()?.node)?);
    let is_ambiguous = || device.selector.on(&node.name).choose(plugged(node)) == Err(Attachment::Ambiguous);
    Some(match attachment(state, vm, device)? {
        Attachment::Attached { .. } if is_ambiguous() => codes::usb_ambiguous(name, &node.name),
        Attachment::Pending | Attachment::Attached { .. } => return None,
        Attachment::Missing => codes::usb_missing(name, &node.name),
        Attachment::Ambiguous => codes::usb_ambiguous(name, &node.name),
        Attachment::Refused(refusal) => codes::usb_refused(name, &node.name, &refusal.message()),
        Attachment::Failed { cause } => codes::usb_failed(name, &cause),
        Attachment::NeedsRestart => codes::usb_at_next_start(name, &qualified_name(&vm.project, &vm.name)),
    })
}

/// Why the guest's USB controller cannot be unplugged for a live migration.
pub fn live_obstacle(state: &State, vm: &Vm) -> Option<Message> {
    let may_be_attached = |device: &&UsbDevice| {
        matches!(attachment(state, vm, device), Some(Attachment::Pending | Attachment::Attached { .. }))
    };
    let used = Vec::from_iter(devices_of(state, vm).filter(may_be_attached).map(|device| &device.name));
    if !used.is_empty() {
        return Some(codes::obstacle_usb(&used));
    }
    match run_of(state, vm)?.controller {
        Controller::Unknown => None,
        _ if vm.isos().next().is_some() => Some(codes::obstacle_cd()),
        _ if vm.paused => Some(codes::obstacle_paused_controller()),
        Controller::Held => Some(codes::obstacle_held_controller()),
        Controller::Removable => None,
    }
}
