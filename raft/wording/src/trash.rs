//! Texts about the trash and about orphans.

pub const TEXTS: &[(&str, &str)] = &[
    (
        "trash_item_pending",
        "node `{node}` has not moved `{name}` to its trash yet. Check that the node is up, and try again",
    ),
    ("trash_item_restoring", "`{name}` is being restored from the trash. Wait until that has ended"),
    ("trash_item_expired", "its time in the trash has ended"),
    ("trash_item_gave_way", "node `{node}` needed the space, or does not have the files"),
    ("trash_full", "the trash keeps at most {max} items and 8 MiB of user data"),
    (
        "problem_trash_evicted",
        "node {node} has lost these items of its trash before their time: {items}. Holm deletes items early if running guests \
         or the log are about to run out of space, or if the trash exceeds its limits. `holm events` shows the cause",
    ),
    (
        "node_has_trash",
        "node `{node}` has {items|count item} in the trash, with {content}. To keep it, run `holm node uncordon {node}` and `holm trash \
         restore {id} --name NAME`, and drain the node with --migrate. To give the data up, run `holm trash empty {id}`",
    ),
    (
        "down_node_has_trash",
        "node `{node}` has {items|count item} in the trash, with {content}. To keep it, start the node again. If the node has failed \
         permanently, add --confirm-node-off, which gives up all its data",
    ),
    ("trash_has_only_copy", "a disk of `{name}` that may be the only copy"),
    ("trash_has_disk", "a disk of `{name}`"),
    (
        "trash_item_has_no_disk",
        "the item `{name}` has only snapshots, which cannot be restored without their disk",
    ),
    (
        "trash_item_lost",
        "the trash of node `{node}` has disks of `{name}` that the cluster had no record of. Holm keeps them until \
         you run `holm trash restore {id}` or `holm trash empty {id}`",
    ),
    (
        "trash_item_lost_twin",
        "the trash of node `{node}` has another version of the disks of `{name}`, which the cluster had no record of. \
         Holm keeps it until you run `holm trash restore {id} --name NAME` or `holm trash empty {id}`",
    ),
    (
        "trash_item_on_other_node",
        "the disks are in the trash of node `{node}`, and VM `{vm}` is not there. Migrate the VM to that node, or \
         restore the disks as a new VM with --name. \
         If the VM has lost its disk, delete it, and then restore this item by its id",
    ),
    (
        "trashed_vm_exists",
        "VM `{vm}` still exists. To give it these disks, run `holm trash restore {id} --replace-disk`. To create \
         another VM with them, use --name",
    ),
    (
        "trashed_vm_lacks_image",
        "the image of VM `{vm}` was deleted. Name another one of the same kind with --image. The VM keeps the data of \
         its disk",
    ),
    (
        "trashed_disk_does_not_fit",
        "VM `{vm}` has no disk for `{disk}` with {size_gib} GiB. Attach or grow that disk, or restore the item as a \
         new VM with --name",
    ),
    (
        "trashed_disk_of_excluded_volume",
        "volume `{volume}` is left out of backups, so a restore does not overwrite it. To keep both versions, restore the item \
         without --replace-disk and with --name. To overwrite it, first run `holm volume set {volume} --backup on`",
    ),
    (
        "trashed_snapshots_left_out",
        "these snapshots were not restored, and are deleted with the item: {snapshots}",
    ),
    ("name_with_replacement", "cannot be given when disks are replaced"),
    (
        "image_for_volumes",
        "cannot be given, because `{name}` has no VM's settings and is restored as volumes",
    ),
    (
        "nothing_to_replace",
        "the VM or volume of the item `{name}` no longer exists, or still has its file. Restore it without --replace-disk, \
         and add --name if its name is taken",
    ),
    (
        "files_node_refuses",
        "the disks are on node `{node}`, which cannot take the VM: {cause}. Free capacity there, or end a cordon with `holm node uncordon {node}`",
    ),
    (
        "former_volume_deleted",
        "one of the volumes that the VM had was deleted. `holm trash list` shows whether it can be restored",
    ),
    (
        "former_volume_not_attached",
        "volume `{volume}` is not attached, because it is in use, unusable or on another node",
    ),
    (
        "former_image_deleted",
        "the image that the disk was made from was deleted, so the VM keeps the name of its present image",
    ),
    ("restored_from_trash", "from the trash"),
    (
        "volume_being_restored",
        "volume `{volume}` is being restored from the trash. Wait until `holm volume show {volume}` no longer reports \
         that",
    ),
    (
        "orphan_of_known_vm",
        "node `{node}` has files of VM `{vm}` that its record does not explain. They may be newer than the recorded \
         ones. To use them, run `holm orphan adopt {id} --node {node}`. To move them to the trash, run `holm orphan \
         delete {id} --node {node}`",
    ),
    (
        "orphan_of_unknown_vm",
        "node `{node}` has the VM `{vm}`, which has no record. To keep it, run `holm orphan adopt {id} --node {node} \
         --name NAME --image IMAGE`. To move it to the trash, run `holm orphan delete {id} --node {node}`",
    ),
    (
        "orphan_incomplete",
        "node `{node}` has an incomplete copy of VM `{vm}` from a migration, which cannot be adopted. Run `holm \
         orphan delete {id} --node {node}`",
    ),
    (
        "orphan_without_disk",
        "node `{node}` has a directory of VM `{vm}` without its root disk, which cannot be adopted. Run `holm orphan \
         delete {id} --node {node}`",
    ),
    (
        "orphan_is_claimed",
        "these are the only files of VM `{vm}`, whose record is on this node. Run `holm orphan adopt {id} --node \
         {node}`, or delete the VM",
    ),
    (
        "orphan_copy",
        "node `{node}` has one of two copies of VM `{vm}` that has no record, and a copy cannot be adopted. Move it \
         to the trash with `holm orphan delete {id} --node {node}`, from where you can restore it",
    ),
    (
        "orphan_volume",
        "node `{node}` has a file of the volume `{volume}` that no record explains. To keep it, run `holm orphan \
         adopt {id} --node {node}`. To move it to the trash, run `holm orphan delete {id} --node {node}`",
    ),
    (
        "orphan_snapshot",
        "node `{node}` has a snapshot of VM `{vm}` that has no record. To keep it, run `holm orphan adopt {id} --node \
         {node}`. To move it to the trash, run `holm orphan delete {id} --node {node}`",
    ),
    ("orphan_needs_settings", "is required, because the VM has no record"),
    ("orphan_is_running", "the guest of `{vm}` is running. Adopt it, or add --force to power it off"),
    ("orphan_volume_in_use", "a running guest has the volume `{volume}`. Adopt it, or stop that VM first"),
    (
        "orphan_volume_has_record",
        "volume `{volume}` has its file or its VM on another node. Run `holm orphan delete {id} --node {node}`, and \
         restore the file from the trash under another name",
    ),
    (
        "foreign_orphan_runs",
        "another cluster has started this VM, so it cannot be adopted while it runs. Shut the guest down first, or \
         run `holm orphan delete {id} --node {node} --force`",
    ),
    (
        "adoption_while_busy",
        "VM `{vm}` is being changed, moved or deleted. Wait until `holm vm show {vm}` shows that this has ended",
    ),
    (
        "adoption_with_copies",
        "VM `{vm}` has two copies, so it cannot adopt other files. Run `holm orphan delete {id}`, and restore the \
         files from the trash",
    ),
    (
        "adoption_needs_vm_off",
        "VM `{vm}` may be running on node `{node}`. Run `holm vm stop {vm}` first, or evacuate it if that node is \
         lost",
    ),
    ("adopted_on", "on node `{node}`"),
];
