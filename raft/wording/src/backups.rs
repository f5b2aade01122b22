//! Texts about the backups that the cluster makes itself.

pub const TEXTS: &[(&str, &str)] = &[
    (
        "too_many_repositories",
        "a cluster can have at most {max} backup repositories. Remove one with `holm backup repository delete \
         NAME`",
    ),
    (
        "too_many_backup_schedules",
        "a cluster can have at most {max} backup schedules. Delete one with `holm backup schedule delete NAME`",
    ),
    (
        "too_many_backup_runs",
        "{max} operations are already waiting for this repository. Wait for them, or cancel some with `holm \
         operation cancel ID`",
    ),
    (
        "too_many_backups",
        "a cluster can list at most {max} backups. Delete some with `holm backup delete ID`",
    ),
    ("repository_known", "the cluster already has this repository under the name `{name}`"),
    (
        "repository_has_schedules",
        "backup repository `{name}` is used by these schedules: {schedules}. Delete them first with `holm backup \
         schedule delete NAME`",
    ),
    (
        "repository_read_only",
        "backup repository `{name}` is read-only, because another cluster may still write to it. If none does, run \
         `holm backup repository take-over {name}`",
    ),
    (
        "repository_of_versions",
        "backup repository `{name}` shows earlier versions, which can only be read. Create a new repository for \
         further backups",
    ),
    (
        "backup_is_newest",
        "{id} is the newest intact backup of its VM, volume or cluster. To delete it anyway, add --force",
    ),
    (
        "backup_of_state",
        "backup {id} holds the cluster state or a volume, not a VM. Choose another one from `holm backup list`",
    ),
    (
        "backup_schedule_running",
        "backup schedule `{name}` is still running. Wait with `holm operation wait {operation}`",
    ),
    (
        "backup_unlisted",
        "{id} is not in the cluster's list, so it could not be brought back. Add it with `holm backup repository scan \
         {repository}`, or add --force",
    ),
    ("backup_gave_way", "its grace period ended early, because the store is full"),
    (
        "alert_store_ahead",
        "repository {name} is ahead of the cluster's records, as after a node's data was put back from an older copy. Holm \
         deletes nothing there. Make sure that no other copy of this cluster runs, and add the newer backups with `holm backup \
         repository take-over {name}`",
    ),
    ("backup_setting_too_long", "must have at most {max} bytes"),
    ("backup_rate_too_low", "must be at least 1 KiB per second"),
    ("backup_window_empty", "must have two different times of day"),
    ("backup_times", "must have between 1 and {max} times of day"),
    ("backup_retention", "at least one number must be above 0, and none above {max}"),
    ("omitted_tagged_vm", "VM {vm}, which has the tag {tag}"),
    ("omitted_deleted_vms", "{count} of the schedule's VMs, which no longer exist"),
    ("omitted_volume", "volume {volume}, which is not attached to a VM"),
    ("omitted_cells", "the VMs of cells, because each cell makes its own backups"),
    ("omitted_vm", "VM {vm}: {cause}"),
    ("omitted_state", "the cluster state: {cause}"),
    ("omitted_vm_for_store", "VM {vm}"),
    ("omitted_unfinished_vm", "VM {vm}, which needs more than a day. The next run continues with it"),
    ("omitted_state_for_store", "the cluster state"),
    ("user_backup", "backup {backup}"),
    ("omitted_part", "of VM {vm}, {part}"),
    (
        "alert_repository_read_only",
        "no backups are made to repository {name}, because the cluster was restored or recovered. If no other \
         cluster writes to it, run `holm backup repository take-over {name}`",
    ),
    (
        "alert_backups_failed",
        "repository {name} has a failed backup: {cause}. After you have fixed the cause, test with `holm backup create --all \
         --repository {name}`",
    ),
    (
        "alert_prune_failed",
        "repository {name} could not be pruned: {cause}. Run `holm backup prune --repository {name}` after you \
         have fixed the cause",
    ),
    (
        "alert_schedule_overdue",
        "backup schedule {name} has not completed a run for two days. Run `holm backup schedule show {name}`",
    ),
    (
        "alert_check_failed",
        "repository {name} has failed its check: {cause}. After the repair, run `holm backup check --repository {name}`",
    ),
    (
        "alert_check_overdue",
        "repository {name} has not been checked for three days. Run `holm backup check --repository {name}`",
    ),
    (
        "alert_drill_overdue",
        "the drill of backup schedule {name} is overdue. Run `holm backup schedule show {name}`",
    ),
    (
        "alert_drill_failed",
        "VM {vm} has failed its restore drill: {cause}. Repeat it with `holm backup drill {vm}`, or give the VM the tag no-drill",
    ),
    (
        "alert_vm_backup_failed",
        "VM {vm} has a failed backup to repository {repository}: {cause}. Repeat it with `holm backup create {vm} \
         --repository {repository}`",
    ),
    ("alert_repository_recovered", "this problem of backup repository {name} has cleared"),
    ("alert_repository_deleted", "backup repository {name} was removed from the cluster"),
    ("alert_backups_not_failing", "the backups of VM {vm} are no longer failing"),
    ("alert_drills_not_failing", "the drills of VM {vm} are no longer failing"),
    (
        "succession_foreign",
        "backup {backup} is not of a VM that this cluster had in project {project}. Choose a backup from `holm backup \
         list --project {project}`",
    ),
    (
        "succession_taken",
        "backup {backup} belongs to VM {vm}. A VM can inherit only the backups of a deleted VM without another successor",
    ),
    (
        "lost_vm_empty",
        "VM {vm} has lost its disks, and awaits its restore. {advice}. To give the data up instead, run \
         `holm vm accept-loss {vm}`",
    ),
    (
        "lost_vm_new_disk",
        "VM {vm} has lost its disks, and its new disk lacks their data. {advice}. To give that data up \
         instead, run `holm vm accept-loss {vm}`",
    ),
    (
        "lost_vm_restoring",
        "VM {vm} has lost its disks, and its restore has not finished. Follow it with `holm operation \
         wait {operation}`",
    ),
    (
        "advice_restore_backup",
        "To get the data back, run `holm backup restore {backup} --name {vm}{project|project option}`",
    ),
    (
        "advice_replace_from_backup",
        "To get the data back, stop the VM if it runs, and run `holm backup restore {backup} \
         --replace-disk --name {vm}{project|project option}`",
    ),
    (
        "advice_salvage_backup",
        "All its backups are damaged. To get the readable data, run `holm backup restore {backup} \
         --salvage --name salvaged{project|project option}`",
    ),
    (
        "advice_restore_files",
        "The VM was backed up to files. Stop it if it runs, and give their folder to `holm vm restore \
         FOLDER --replace-disk --name {vm}{project|project option}`",
    ),
    (
        "advice_left_disk",
        "Its node has returned, so the trash has its latest root disk. To use that, run `holm vm delete {vm}` and `holm trash restore \
         {item}`. To restore an older backup instead, first keep the disk as another VM with `holm trash restore {item} --name NAME`",
    ),
    (
        "advice_left_disk_as_copy",
        "Its node has returned, so the trash has the lost root disk. To get that as another VM, run `holm trash restore {item} --name NAME`",
    ),
    (
        "advice_migrated_disk",
        "{advice}. The trash has its root disk from before a migration, which may be newer than a backup. To get that as another VM, run `holm trash restore {item} \
         --name NAME`",
    ),
    ("advice_no_backup", "The cluster has no record of a backup of this VM"),
    (
        "advice_excluded_volume",
        "Backups and restores leave this volume out. To get its data back from its last backup, stop the VM if \
         it runs, and run `holm volume set {volume} --backup on{project|project option}`, `holm backup restore \
         {backup} --replace-disk --name {vm} --only-disk {disk}{project|project option}` and `holm volume set \
         {volume} --backup off{project|project option}`",
    ),
    (
        "advice_single_volume",
        "To get its data back from its last backup, stop the VM if it runs, and run `holm backup restore {backup} \
         --replace-disk --name {vm} --only-disk {disk}{project|project option}`",
    ),
    (
        "advice_volume_of_other_vm",
        "To get its last backup in a copy of the VM that had it, run `holm backup restore {backup} \
         --name COPY{project|project option}`",
    ),
    (
        "advice_volume_from_files",
        "The VM was backed up to files. Stop it if it runs, and give the folder of a backup with this volume to \
         `holm vm restore FOLDER --replace-disk --name {vm} --only-disk {disk}{project|project option}`",
    ),
    ("advice_volume_unsaved", "No repository has an intact backup of this volume"),
    (
        "advice_excluded_volume_unsaved",
        "Backups and restores leave this volume out, and no repository has an intact backup of it. Before you \
         restore it from another source, run `holm volume set {volume} --backup on{project|project option}`",
    ),
    (
        "advice_root_from_backup",
        "Check the node's storage, because the fault ends when the file is back. If the guest still runs, \
         save its data from inside the guest first. {advice}. A snapshot or an item of `holm trash list` \
         may have the disk. `holm vm rebuild {vm}` gives it a new disk without its data",
    ),
    (
        "advice_volume_from_backup",
        "Check the node's storage, because the fault ends when the file is back. {advice}. A snapshot may \
         have the volume. To continue without it, run `holm vm detach {vm} {volume}`",
    ),
    (
        "site_restore_running",
        "the site is already being restored with other options. Wait for that with `holm operation wait \
         {operation}`",
    ),
    ("omitted_detached_volume", "volume {volume}: {cause}"),
    ("omitted_unsaved_volume", "volume {volume}"),
    ("omitted_excluded_volume", "volume {volume}, which is left out of backups"),
    ("omitted_shared_volume", "shared volume {volume}, which you must back up on its storage"),
    (
        "alert_volume_backup_failed",
        "the backup of volume {volume} to repository {repository} failed: {cause}. To try again, run \
         `holm backup create volume:{volume} --repository {repository}`",
    ),
    (
        "volume_restore_running",
        "volume {volume} is already being restored. To follow that, run `holm operation show {operation}`",
    ),
];
