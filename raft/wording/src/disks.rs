//! Texts about disks and their space.

pub const TEXTS: &[(&str, &str)] = &[
    ("disk_bandwidth_invalid", "must be between 1 MiB and 1 TiB per second"),
    (
        "move_target_without_limits",
        "the VM has limits, which the new cell does not support yet. Upgrade that cell's nodes, and run `holm cluster upgrade` there",
    ),
    (
        "node_lacks_space",
        "node `{node}` has {free_gib} GiB of unallocated disk space, and {gib} GiB are needed. Delete snapshots, volumes or VMs there. \
     `holm node show {node}` shows its capacity",
    ),
    ("root_disk_missing", "the root disk of VM `{vm}` is missing from node `{node}`. {next}"),
    (
        "advice_root_missing",
        "Check the node's storage, because the fault ends when the file is back. Otherwise restore a snapshot, an \
         item of `holm trash list` or a backup with `holm backup restore {vm} --replace-disk`, or one from files with \
         `holm vm restore --replace-disk`. `holm vm rebuild {vm}` gives it \
         a new disk without its data. If the guest still runs, save its data from inside the guest first",
    ),
    (
        "root_disk_recreated",
        "the root disk was missing. With --disk-loss recreate, a start makes a new one from the image",
    ),
    (
        "advice_adopt",
        "Node `{node}` has it without a record. To use that one, run `holm orphan adopt {id} --node {node}`",
    ),
    (
        "advice_restore_lost",
        "The trash of node `{node}` has it. To use that one, run `holm trash restore {item} --replace-disk`",
    ),
    (
        "advice_restore_elsewhere",
        "The trash of node `{node}` has it. To get its data, run `holm trash restore {item} --name NAME`",
    ),
    (
        "advice_volume_missing",
        "Check the node's storage, because the fault ends when the file is back. Otherwise restore a snapshot or a \
         backup of the VM. To go on without the volume, run `holm vm detach {vm} {volume}`",
    ),
    ("volume_file_elsewhere", "the file of volume `{volume}` is missing from node `{node}`. {next}"),
    (
        "snapshot_files_missing",
        "snapshot `{snapshot}` of VM `{vm}` lacks files on node `{node}`, so it cannot be restored. Put the files \
         back, or run `holm snapshot delete {vm} {snapshot}`",
    ),
    (
        "root_disk_larger",
        "the root disk of VM `{vm}` has {file_gib} GiB, but its record has {size_gib} GiB, so a copy could not be \
         restored. Run `holm vm resize {vm} --disk {file_gib}G`",
    ),
    (
        "volume_larger",
        "volume `{volume}` has {file_gib} GiB, but its record has {size_gib} GiB, so a copy could not be restored. \
         Run `holm volume resize {volume} --size {file_gib}G`",
    ),
    (
        "volume_not_released",
        "the guest of VM `{vm}` has not released the detached volume `{volume}`, so a copy would omit a disk that is \
         in use. Unmount it in the guest, stop the VM, or run `holm vm attach {vm} {volume}`",
    ),
    (
        "volume_not_recorded",
        "the guest of VM `{vm}` has the volume `{volume}`, but its record does not list it. Run `holm vm attach {vm} \
         {volume}`",
    ),
    (
        "guest_has_orphan_volume",
        "the guest of VM `{vm}` has a volume that has no record. Run `holm orphan adopt {id}`",
    ),
    (
        "vm_storage_unrecognised",
        "the disks of VM `{vm}` are not available, because node `{node}` does not recognise its storage. `holm node \
         show {node}` names the next step",
    ),
    ("storage_of_node_down", "node `{node}` is down, so its storage is unknown. Start the node first"),
    ("alert_no_disk_missing", "no disk of `{name}` is missing any more"),
    ("alert_snapshots_failing", "VM {vm} gets no snapshots from its schedule: {cause}"),
    ("alert_snapshots_not_failing", "the scheduled snapshots of VM `{vm}` are no longer failing"),
];
