//! The root disk of a VM.

use holm_model::State;
use holm_model::image::Image;
use holm_model::vm::Vm;

/// Size of the VM's root disk; 0 if it has none.
pub fn disk_bytes(state: &State, vm: &Vm) -> u64 {
    let of_image = state.images.get(&vm.spec.image).map_or(0, Image::disk_bytes);
    (vm.spec.size.disk_gib << 30).max(of_image)
}
