//! The state of USB devices, as REST shows it.

use holm_api::{UsbEntry, UsbState, VmUsbDevice};
use holm_model::State;
use holm_model::node::{HypervisorKind, Node};
use holm_model::usb::{self, Attachment, PluggedDevice, Selector, UsbDevice};
use holm_model::vm::Vm;
use holm_wording::Worded;

use crate::{Project, timestamp};

pub fn shown(state: &State, device: &UsbDevice) -> holm_api::UsbDevice {
    let nodes = state.nodes.values().filter(|node| node.up && usb::is_on(device, node));
    holm_api::UsbDevice {
        id: device.name.clone(),
        name: device.name.clone(),
        project: device.project.clone(),
        usb_id: device.selector.id.clone(),
        serial: device.selector.serial.clone(),
        ports: device.selector.ports.clone(),
        optional: device.is_optional,
        vm: usb::holder(state, device).map(|vm| vm.name.clone()),
        nodes: nodes.map(|node| node.name.clone()).collect(),
        warnings: Vec::new(),
        created_at: timestamp(device.created_at),
        revision: device.revision.0,
    }
}

pub fn of_vm(state: &State, vm: &Vm) -> Vec<VmUsbDevice> {
    let shown = |device: &UsbDevice| VmUsbDevice {
        name: device.name.clone(),
        optional: device.is_optional,
        state: state_in(state, vm, device),
        port: match usb::attachment(state, vm, device) {
            Some(Attachment::Attached { port }) => Some(port),
            _ => None,
        },
        message: usb::fault(state, vm, device).map(|fault| fault.worded()),
    };
    usb::devices_of(state, vm).map(shown).collect()
}

fn state_in(state: &State, vm: &Vm, device: &UsbDevice) -> UsbState {
    let node = vm.claim.as_ref().and_then(|claim| state.nodes.get(&claim.node));
    let hypervisor = node.and_then(|node| node.report.as_ref()).map(|report| report.hypervisor.kind);
    match usb::attachment(state, vm, device) {
        None if vm.is_on() && node.is_some_and(|node| !node.up) => UsbState::Unknown,
        None => UsbState::Unused,
        Some(Attachment::Pending) => UsbState::Pending,
        Some(Attachment::Attached { .. }) if hypervisor == Some(HypervisorKind::Simulated) => {
            UsbState::Simulated
        }
        Some(Attachment::Attached { .. }) => UsbState::Attached,
        Some(Attachment::Missing) => UsbState::Missing,
        Some(Attachment::Ambiguous) => UsbState::Ambiguous,
        Some(Attachment::Refused(_)) => UsbState::Refused,
        Some(Attachment::Failed { .. }) => UsbState::Failed,
        Some(Attachment::NeedsRestart) => UsbState::NeedsRestart,
    }
}

/// The devices of all nodes, followed by the named ones that no node has. A caller who is limited to a project gets only its own.
pub fn entries(state: &State, project: &Project) -> Vec<UsbEntry> {
    let named = state.usb_devices.values().filter_map(|it| project.visible(Some(it), |it| &it.project));
    let named = Vec::from_iter(named.map(|device| (device, usb::holder(state, device))));
    let mut entries = Vec::new();
    for node in state.nodes.values() {
        let selectors = Vec::from_iter(named.iter().map(|(device, _)| device.selector.on(&node.name)));
        for plugged in usb::plugged(node) {
            let names = named.iter().zip(&selectors).filter(|(_, selector)| selector.matches(plugged));
            let before = entries.len();
            entries.extend(names.map(|(named, _)| plugged_entry(state, node, plugged, Some(*named))));
            if entries.len() == before && !project.is_only() {
                entries.push(plugged_entry(state, node, plugged, None));
            }
        }
    }
    let absent = named.into_iter().filter(|(device, _)| matches(state, &device.selector).next().is_none());
    entries.extend(absent.map(|(device, vm)| UsbEntry {
        node: None,
        port: Some(device.selector.ports.join(", ")).filter(|ports| !ports.is_empty()),
        usb_id: device.selector.id.clone(),
        serial: device.selector.serial.clone(),
        product: None,
        name: Some(device.name.clone()),
        project: Some(device.project.clone()),
        vm: vm.map(|vm| vm.name.clone()),
        state: UsbState::Missing,
        reason: None,
    }));
    entries
}

fn plugged_entry(
    state: &State,
    node: &Node,
    plugged: &PluggedDevice,
    named: Option<(&UsbDevice, Option<&Vm>)>,
) -> UsbEntry {
    let (device, vm) = (named.map(|(device, _)| device), named.and_then(|(_, vm)| vm));
    let here = device.zip(vm).filter(|(_, vm)| vm.claim.as_ref().is_some_and(|claim| claim.node == node.id));
    let attachment = here.and_then(|(device, vm)| usb::attachment(state, vm, device));
    let is_attached = attachment == Some(Attachment::Attached { port: plugged.port.clone() });
    let is_ambiguous =
        device.is_some_and(|it| it.selector.on(&node.name).choose(usb::plugged(node)).is_err());
    let refusal = match attachment {
        Some(Attachment::Refused(refusal)) => Some(refusal),
        _ => plugged.refusal,
    };
    let shown = match here.map(|(device, vm)| state_in(state, vm, device)) {
        _ if !node.up => UsbState::Unknown,
        Some(shown) if is_attached => shown,
        _ if is_ambiguous => UsbState::Ambiguous,
        _ if refusal.is_some() => UsbState::Refused,
        // The node has listed the device before the VM has found it.
        Some(UsbState::Missing | UsbState::Attached | UsbState::Simulated) => UsbState::Pending,
        other => other.unwrap_or(UsbState::Unused),
    };
    UsbEntry {
        node: Some(node.name.clone()),
        port: Some(plugged.port.clone()),
        usb_id: Some(plugged.id.clone()),
        serial: plugged.serial.clone(),
        product: plugged.product.clone(),
        name: device.map(|device| device.name.clone()),
        project: device.map(|device| device.project.clone()),
        vm: vm.map(|vm| vm.name.clone()),
        state: shown,
        reason: refusal.filter(|_| shown == UsbState::Refused).map(|it| it.message().worded()),
    }
}

/// The devices of all nodes that match.
pub(super) fn matches<'a>(
    state: &'a State,
    selector: &'a Selector,
) -> impl Iterator<Item = (&'a Node, &'a PluggedDevice)> {
    state.nodes.values().flat_map(|node| {
        let selector = selector.on(&node.name);
        usb::plugged(node).iter().filter(move |it| selector.matches(it)).map(move |it| (node, it))
    })
}
