//! Codes about the backups that the cluster makes itself.

codes! {
    too_many_repositories(max);
    too_many_backup_schedules(max);
    too_many_backup_runs(max);
    too_many_backups(max);
    repository_known(name);
    repository_has_schedules(name, schedules);
    repository_read_only(name);
    repository_of_versions(name);
    backup_is_newest(id);
    backup_of_state(id);
    backup_unlisted(id, repository);
    backup_gave_way();
    alert_store_ahead(name);
    backup_schedule_running(name, operation);
    backup_setting_too_long(max);
    backup_rate_too_low();
    backup_window_empty();
    backup_times(max);
    backup_retention(max);
    omitted_tagged_vm(vm, tag);
    omitted_deleted_vms(count);
    omitted_volume(volume);
    omitted_cells();
    omitted_vm(vm, cause);
    omitted_state(cause);
    omitted_vm_for_store(vm);
    omitted_unfinished_vm(vm);
    omitted_state_for_store();
    user_backup(backup);
    omitted_part(vm, part);
    alert_repository_read_only(name);
    alert_backups_failed(name, cause);
    alert_prune_failed(name, cause);
    alert_schedule_overdue(name);
    alert_check_failed(name, cause);
    alert_check_overdue(name);
    alert_drill_overdue(name);
    alert_drill_failed(vm, cause);
    alert_vm_backup_failed(vm, repository, cause);
    alert_repository_recovered(name);
    alert_repository_deleted(name);
    alert_backups_not_failing(vm);
    alert_drills_not_failing(vm);
}
