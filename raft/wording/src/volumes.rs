//! Texts about local volumes, and about attaching and detaching volumes.

pub const TEXTS: &[(&str, &str)] = &[
    (
        "volume_needs_disk_image",
        "image `{image}` is a kernel, or a qcow2 file that the first release imported. Choose a disk image, or import the \
         file again",
    ),
    ("volume_smaller_than_image", "must be at least {needed_gib} GiB, which is the size of image `{image}`"),
    ("user_unfilled_volume", "volume {volume} (until its first use)"),
    (
        "vm_has_unfilled_volume",
        "a volume of VM `{vm}` has not received the data of its image yet. Start the VM once with `holm vm start {vm}`, and \
         wait until it is active",
    ),
    ("of_volume", "volume `{volume}`"),
    ("volume_placed", "on node {node}"),
    ("volume_resized", "from {from_gib} GiB to {to_gib} GiB"),
    (
        "volume_cannot_shrink",
        "must be at least {size_gib} GiB, which is the present size of volume `{volume}`. Shrinking a volume would \
         destroy its data",
    ),
    (
        "resize_of_shared_volume",
        "volume `{volume}` is a shared volume, whose size Holm does not manage. Enlarge it in your storage system, and \
         then restart its VMs",
    ),
    (
        "local_volume_needs_delete_data",
        "is required, because `{volume}` is a local volume whose data cannot be kept. To delete the volume and its data \
         permanently, run `holm volume delete {volume} --delete-data`",
    ),
    (
        "shared_volume_keeps_data",
        "cannot be used with the shared volume `{volume}`, because Holm never changes the data of shared storage. To \
         unregister the volume, run `holm volume delete {volume}`",
    ),
    ("volume_being_deleted", "volume `{volume}` is being deleted"),
    (
        "volume_lost",
        "volume `{volume}` was lost when its node `{node}` was removed. `holm backup restore --all` brings it back, if a \
         backup contains it. Otherwise, detach the volume if a VM has it, and run \
         `holm volume delete {volume} --delete-data`",
    ),
    (
        "volume_file_missing",
        "the file of volume `{volume}` is missing on node `{node}`, and Holm does not replace it with an empty one. \
         Check that the node's disks are mounted. If the data is lost, detach the volume and run \
         `holm volume delete {volume} --delete-data`",
    ),
    (
        "volume_file_failed",
        "node `{node}` cannot change the file of volume `{volume}`, and keeps trying: {reason}",
    ),
    (
        "volume_not_attached",
        "volume `{volume}` is not attached to VM `{vm}`. Run `holm volume show {volume}` to see which VM has it",
    ),
    (
        "volume_on_other_node",
        "volume `{volume}` is stored on node `{volume_node}`, but VM `{vm}` belongs on node `{vm_node}`. A local volume \
         moves only with its VM. Run `holm vm migrate {vm} --node {volume_node}` first, or create a VM on that node with \
         `holm vm create NAME --volume {volume}`",
    ),
    (
        "volumes_on_different_nodes",
        "includes `{volume}` on node `{node}` and `{other}` on node `{other_node}`. All local volumes of a VM must be \
         on one node",
    ),
    ("volume_not_on_requested_node", "must be `{node}`, because the local volume `{volume}` is stored there"),
    ("vm_volumes_limit", "VM `{vm}` cannot have more than {max} volumes. Detach one first"),
    (
        "failover_with_local_volume",
        "`{volume}` is a local volume, which cannot follow a failover VM to another node. Keep the VM pinned with \
         `--availability pinned`, or use a shared volume",
    ),
    ("vm_volume_stored_on", "its volume `{volume}` is stored on node `{node}`"),
    (
        "vm_volume_lost",
        "its volume `{volume}` was lost with node `{node}`. Restore a backup that contains it. To continue without the volume, run \
         `holm vm detach {vm} {volume}`",
    ),
    ("vm_needs_other_node", "the VM cannot run on this node, because {reason}"),
    ("vm_has_no_node", "VM `{vm}` cannot run on any node, because {reason}"),
    (
        "evacuate_needs_detach",
        "VM `{vm}` cannot leave its node, because {reason}. Wait for the node to return. To start the VM elsewhere \
         without its local volumes, first detach each with `holm vm detach {vm} VOLUME --no-wait`",
    ),
    (
        "node_has_volumes",
        "node `{node}` stores local volumes: {volumes}. Delete each with `holm volume delete NAME --delete-data`. If \
         the machine is permanently off, add `--confirm-node-off` when the node is shown as down. The volumes are \
         then lost",
    ),
    (
        "restore_lacks_volume",
        "the backup contains the volume `{volume}`, which VM `{vm}` does not have. If the volume no longer exists, run `holm volume \
         create {volume} --size {size_gib}G`. Attach it with `holm vm attach {vm} {volume}`, and repeat the restore",
    ),
    (
        "restore_over_excluded_volume",
        "volume `{volume}` is left out of backups, so a restore does not overwrite it. Choose the other disks with --only-disk. \
         To overwrite it, first run `holm volume set {volume} --backup on`",
    ),
    ("position_of_each_volume", "must have one entry for each volume"),
    ("option_only_disk", "--only-disk {disk}"),
    (
        "backup_of_shared_volume",
        "volume `{volume}` is shared, and Holm never backs up a shared volume. Back it up on its storage",
    ),
    (
        "volume_awaits_backup",
        "an unfinished restore of VM `{vm}` will overwrite volume `{volume}`. Wait for that restore, or cancel it. To find it, \
         run `holm operation list`",
    ),
    (
        "restore_volume_too_small",
        "volume `{volume}` is smaller than in the backup. Run `holm volume resize {volume} --size {size_gib}G`, and repeat the \
         restore",
    ),
    (
        "volumes_share_serial",
        "the restored volume `{volume}` and volume `{other}` both have the serial number `{serial}`, so a guest could not tell them \
         apart. Attach them to different VMs",
    ),
];
