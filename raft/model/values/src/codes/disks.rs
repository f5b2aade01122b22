//! Codes about disks and their space.

codes! {
    disk_bandwidth_invalid();
    move_target_without_limits();
    node_lacks_space(node, gib, free_gib);
    root_disk_missing(vm, node, next);
    advice_root_missing(vm);
    root_disk_recreated();
    advice_adopt(id, node);
    advice_restore_lost(item, node);
    advice_restore_elsewhere(item, node);
    advice_volume_missing(vm, volume);
    volume_file_elsewhere(volume, node, next);
    snapshot_files_missing(snapshot, vm, node);
    root_disk_larger(vm, file_gib, size_gib);
    volume_larger(volume, file_gib, size_gib);
    volume_not_released(vm, volume);
    volume_not_recorded(vm, volume);
    guest_has_orphan_volume(vm, id);
    vm_storage_unrecognised(vm, node);
    storage_of_node_down(node);
    alert_no_disk_missing(name);
    alert_snapshots_failing(vm, cause);
    alert_snapshots_not_failing(vm);
}
