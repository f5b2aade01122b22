//! The problem of a guest that lacks one of its USB devices.

use super::verdict::Verdict;
use super::vms::name;
use crate::records::vm::Vm;
use crate::rules::usb::{Attachment, UsbDevice, attachment, devices_of, fault};
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::id::Timestamp;

pub fn unavailable(state: &State, _: Timestamp, vm: &Vm) -> Verdict {
    if vm.spec.usb.is_empty() || !vm.is_on() {
        return Verdict::Clear;
    }
    let counts = |device: &&UsbDevice| {
        !(device.is_optional && attachment(state, vm, device) == Some(Attachment::Missing))
    };
    let causes = Vec::from_iter(devices_of(state, vm).filter(counts).filter_map(|it| fault(state, vm, it)));
    if !causes.is_empty() {
        return Verdict::Problem(codes::problem_vm_usb(&name(vm), &causes));
    }
    let is_known = |device| attachment(state, vm, device).is_some_and(|it| it != Attachment::Pending);
    if devices_of(state, vm).all(is_known) { Verdict::Clear } else { Verdict::Undecided }
}
