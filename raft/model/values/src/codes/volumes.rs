//! Codes about local volumes, and about attaching and detaching volumes.

codes! {
    of_volume(volume);
    volume_placed(node);
    volume_resized(from_gib, to_gib);
    volume_cannot_shrink(volume, size_gib);
    volume_needs_disk_image(image);
    volume_smaller_than_image(image, needed_gib);
    user_unfilled_volume(volume);
    vm_has_unfilled_volume(vm);
    resize_of_shared_volume(volume);
    local_volume_needs_delete_data(volume);
    shared_volume_keeps_data(volume);
    restore_lacks_volume(vm, volume, size_gib);
    restore_volume_too_small(volume, size_gib);
    restore_over_excluded_volume(volume);
    position_of_each_volume();
    option_only_disk(disk);
    backup_of_shared_volume(volume);
    volume_awaits_backup(volume, vm);
    volumes_share_serial(volume, other, serial);
    volume_being_deleted(volume);
    volume_lost(volume, node);
    volume_file_missing(volume, node);
    volume_file_failed(volume, node, reason);
    volume_not_attached(volume, vm);
    volume_on_other_node(volume, volume_node, vm, vm_node);
    volumes_on_different_nodes(volume, node, other, other_node);
    volume_not_on_requested_node(volume, node);
    vm_volumes_limit(vm, max);
    failover_with_local_volume(volume);
    vm_volume_stored_on(volume, node);
    vm_volume_lost(volume, node, vm);
    vm_needs_other_node(reason);
    vm_has_no_node(vm, reason);
    evacuate_needs_detach(vm, reason);
    node_has_volumes(node, volumes);
}
