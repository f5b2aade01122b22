//! Each USB device of a VM belongs to its project, and to no other VM.

use crate::records::vm::VmStatus;
use crate::rules::usb::check_available;
use crate::state::replicated::State;

pub fn check(state: &State) -> Result<(), String> {
    for vm in state.vms.values().filter(|vm| vm.status != VmStatus::Deleting) {
        for name in &vm.spec.usb {
            check_available(state, &vm.project, vm.id, name)
                .map_err(|refusal| format!("VM {} has the USB device {name}: {refusal:?}", vm.id))?;
        }
    }
    match state.usb_devices.values().find(|device| !state.has_project(&device.project)) {
        Some(device) => Err(format!("USB device {} has no project", device.name)),
        None => Ok(()),
    }
}
