//! Codes about clones, images of VMs, rebuilds and rescues.

codes! {
    clone_does_not_fit(source, node, reason);
    cloned_from(source);
    vm_being_cloned(vm, clone, operation);
    image_without_root_disk(vm);
    image_exceeds_root_disk(image, needed_gib, vm, disk_gib);
    rebuild_needs_disk_image(image, vm);
    rebuild_needs_kernel_image(image, vm);
    with_image(image);
    rescue_on_fenced_node(vm);
    user_for_other_image(vm);
}
