//! The properties of a guest that follow from its image and its tags.

use std::collections::BTreeMap;

use crate::records::image::{BOOT_HELPER, GUEST_AGENT, ImageKind, OS_TYPE};
use crate::records::vm::{DEFAULT_STOP_TIMEOUT_S, GUEST_AGENT_TAG, Vm, WINDOWS_STOP_TIMEOUT_S};
use crate::state::replicated::State;
use crate::values::id::ImageId;
use crate::values::version::Feature;

pub fn is_windows(state: &State, vm: &Vm) -> bool {
    let os_type = state.images.get(&vm.spec.image).and_then(|image| image.properties.get(OS_TYPE));
    os_type
        .or_else(|| vm.spec.image_properties.get(OS_TYPE))
        .is_some_and(|os| os.eq_ignore_ascii_case("windows"))
}

/// The time that the guest gets to shut down, unless a request names another one.
pub fn stop_timeout_s(state: &State, vm: &Vm) -> u32 {
    if state.supports(Feature::GuestAgent) && is_windows(state, vm) {
        WINDOWS_STOP_TIMEOUT_S
    } else {
        DEFAULT_STOP_TIMEOUT_S
    }
}

/// The time for a command that shuts all of `vms` down.
pub fn longest_stop_timeout_s<'a>(state: &State, vms: impl IntoIterator<Item = &'a Vm>) -> u32 {
    vms.into_iter().map(|vm| stop_timeout_s(state, vm)).fold(DEFAULT_STOP_TIMEOUT_S, u32::max)
}

/// The initramfs of the VM's next run. A rescue with another kernel, or with none, does not get it.
pub fn initramfs(state: &State, vm: &Vm) -> Option<ImageId> {
    let is_own_kernel = vm.rescue.is_none_or(|rescue| {
        let is_disk = state.images.get(&rescue.image).is_some_and(|image| image.kind != ImageKind::Kernel);
        rescue.image == vm.spec.image || is_disk && vm.spec.kernel.is_some()
    });
    vm.spec.initramfs.filter(|_| is_own_kernel)
}

/// Whether the disk that the VM boots now needs the boot helper.
pub fn needs_boot_helper(state: &State, vm: &Vm) -> bool {
    let rescue = vm.rescue.and_then(|rescue| state.images.get(&rescue.image));
    state.supports(Feature::BootHelper)
        && vm.spec.kernel.is_none()
        && is_set(rescue.map_or(&vm.spec.image_properties, |image| &image.properties), BOOT_HELPER)
}

/// A node of an earlier release could not receive a guest with the agent's device.
pub fn has_guest_agent(state: &State, vm: &Vm) -> bool {
    state.supports(Feature::GuestAgent)
        && (vm.metadata.tags.contains(GUEST_AGENT_TAG)
            || is_set(&vm.spec.image_properties, GUEST_AGENT)
            || vm.spec.readiness.as_ref().is_some_and(|check| check.agent))
}

pub fn is_set(properties: &BTreeMap<String, String>, key: &str) -> bool {
    properties
        .get(key)
        .is_some_and(|value| ["true", "yes"].iter().any(|word| value.eq_ignore_ascii_case(word)))
}
