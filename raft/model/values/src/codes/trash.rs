//! Codes about the trash and about orphans.

codes! {
    trash_item_pending(name, node);
    trash_item_restoring(name);
    trash_item_expired();
    trash_item_gave_way(node);
    trash_full(max);
    problem_trash_evicted(node, items);
    node_has_trash(node, items, content, id);
    down_node_has_trash(node, items, content);
    trash_has_only_copy(name);
    trash_has_disk(name);
    trash_item_has_no_disk(name);
    trash_item_lost(name, node, id);
    trash_item_lost_twin(name, node, id);
    trash_item_on_other_node(vm, node);
    trashed_vm_exists(vm, id);
    trashed_vm_lacks_image(vm);
    trashed_disk_does_not_fit(disk, size_gib, vm);
    trashed_disk_of_excluded_volume(volume);
    trashed_snapshots_left_out(snapshots);
    name_with_replacement();
    image_for_volumes(name);
    nothing_to_replace(name);
    files_node_refuses(node, cause);
    former_volume_deleted();
    former_volume_not_attached(volume);
    former_image_deleted();
    restored_from_trash();
    volume_being_restored(volume);
    orphan_of_known_vm(vm, node, id);
    orphan_of_unknown_vm(vm, node, id);
    orphan_incomplete(vm, node, id);
    orphan_without_disk(vm, node, id);
    orphan_is_claimed(vm, id, node);
    orphan_copy(vm, node, id);
    orphan_volume(volume, node, id);
    orphan_snapshot(vm, node, id);
    orphan_needs_settings();
    orphan_is_running(vm);
    orphan_volume_in_use(volume);
    orphan_volume_has_record(volume, id, node);
    foreign_orphan_runs(id, node);
    adoption_while_busy(vm);
    adoption_with_copies(vm, id);
    adoption_needs_vm_off(vm, node);
    adopted_on(node);
}
