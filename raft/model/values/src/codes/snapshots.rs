//! Snapshots and their schedules.

codes! {
    too_many_snapshots(vm, max);
    snapshot_without_disks(vm);
    snapshot_of_qcow2(vm);
    snapshot_being_taken(snapshot, operation);
    snapshot_being_read(snapshot, operation);
    snapshot_not_ready(snapshot, state);
    snapshot_volumes_missing(snapshot, vm, volumes);
    snapshot_disks_missing(snapshot, vm, volumes);
    snapshot_of_excluded_volumes(snapshot, volume);
    snapshots_ended(snapshots);
    interval_out_of_range(value_s, min_s, max_s);
    snapshot_schedule(every_s, keep);
    snapshot_exceeds_quota(gib, project);
    move_loses_snapshots();
    move_has_snapshots(vm);
    pause_of_backups(vm, pause_s, schedule, cause);
    pause_of_snapshots(vm, pause_s, cause);
    pause_exceeds_limit(max_pause_s);
    pause_is_long();
}
