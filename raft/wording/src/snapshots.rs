//! Texts about snapshots and their schedules.

pub const TEXTS: &[(&str, &str)] = &[
    (
        "pause_of_backups",
        "each backup of schedule {schedule} is expected to pause VM {vm} for about {pause_s} s. {cause}",
    ),
    (
        "pause_of_snapshots",
        "each scheduled snapshot is expected to pause VM {vm} for about {pause_s} s. {cause}",
    ),
    (
        "pause_exceeds_limit",
        "That exceeds the limit of {max_pause_s} s, so it will probably fail. See \"Put VM disks on XFS\" in the manual, or raise \
         the schedule's --max-pause",
    ),
    (
        "pause_is_long",
        "To avoid that, see \"Put VM disks on XFS\" in the manual. To accept it, give the schedule another --max-pause than the default",
    ),
    (
        "too_many_snapshots",
        "VM `{vm}` already has {max} snapshots, which is the limit. Delete one with `holm snapshot delete {vm} SNAPSHOT`",
    ),
    (
        "snapshot_without_disks",
        "VM `{vm}` has no root disk and no local volume, so a snapshot would be empty",
    ),
    (
        "snapshot_of_qcow2",
        "the disk of VM `{vm}` is a qcow2 file that the first release created, and a snapshot can contain only raw \
         disks. Copy the data from inside the guest instead",
    ),
    (
        "snapshot_being_taken",
        "snapshot `{snapshot}` is still being taken. To discard it, run `holm operation cancel {operation}`",
    ),
    (
        "snapshot_being_read",
        "snapshot `{snapshot}` cannot be deleted, because operation {operation} is reading it. Wait with \
         `holm operation wait {operation}`, and try again",
    ),
    (
        "snapshot_not_ready",
        "snapshot `{snapshot}` is not ready, because its state is `{state}`. `holm snapshot list` shows the states",
    ),
    (
        "snapshot_volumes_missing",
        "snapshot `{snapshot}` contains volumes that are no longer attached to VM `{vm}`: {volumes|names}. Attach them \
         again, or add --skip-missing-volumes to restore only the remaining disks",
    ),
    (
        "snapshot_disks_missing",
        "snapshot `{snapshot}` contains only volumes that are no longer attached to VM `{vm}`: {volumes|names}. Attach \
         them again to restore it",
    ),
    (
        "snapshot_of_excluded_volumes",
        "snapshot `{snapshot}` has only volumes that are left out of backups, which a restore does not overwrite. To overwrite \
         `{volume}`, first run `holm volume set {volume} --backup on`",
    ),
    ("snapshots_ended", "the node no longer holds the VM, so these snapshots are gone: {snapshots|names}"),
    (
        "interval_out_of_range",
        "must be between {min_s|duration} and {max_s|duration}, but is {value_s|duration}",
    ),
    ("snapshot_schedule", "every {every_s|duration}, keeping {keep|count snapshot}"),
    (
        "snapshot_exceeds_quota",
        "a snapshot of {gib} GiB would exceed the disk quota of project `{project}`. Delete snapshots or raise the quota",
    ),
    ("move_loses_snapshots", "the VM has snapshots, which would be lost"),
    (
        "move_has_snapshots",
        "the VM has snapshots, which cannot move to another cell. `holm snapshot list {vm}` lists them. Delete them \
         first",
    ),
];
