//! Texts about operations and restores. The advice is always used as a sentence of its own.

pub const TEXTS: &[(&str, &str)] = &[
    (
        "download_committing",
        "the file is complete, and is being imported. Wait for the image, and then delete it",
    ),
    (
        "too_many_downloads",
        "the cluster already has {max} unfinished downloads. Wait for one, or cancel one. `holm operation list` lists them",
    ),
    (
        "vm_awaits_download",
        "VM `{vm}` was already requested, and will be created when its image has arrived. Run `holm operation wait {operation}`",
    ),
    (
        "operation_finished",
        "operation {operation} has already finished with the state `{state}`. `holm operation show {operation}` shows its result",
    ),
    (
        "operation_committing",
        "operation {operation} can no longer be cancelled safely, because its node may already have changed the data of VM `{vm}`. \
         Wait until it finishes, or repeat its command if that was interrupted. To cancel it anyway, run `holm operation cancel \
         {operation} --force`",
    ),
    ("restore_needs_vm_off", "VM `{vm}` is not off. Stop it with `holm vm stop {vm}`"),
    (
        "restore_advice_to_wait",
        "Wait with `holm operation wait {operation}`, or give up with `holm operation cancel {operation}`",
    ),
    (
        "restored_vm_not_started",
        "VM {vm} has its restored disks and settings, but was not seen running: {cause}. Check it with `holm vm show {vm}`",
    ),
    (
        "restored_disks_left",
        "VM {vm} left node `{node}` before it was seen running, and no longer has its restored disks. Restore it again",
    ),
    ("start_after_shutdown", "the cluster is shut down, and starts the VM when it returns"),
    ("start_interrupted", "the VM was stopped"),
    ("start_not_admitted", "the failover capacity was not checked. Start the VM yourself"),
    ("start_not_awaited", "`{by}` cancelled the wait for its start"),
    ("restoring_from", "from VM {source}"),
    ("restore_unfinished", "the restore of VM `{vm}` is unfinished. {advice}"),
    (
        "restore_created_vm",
        "VM `{vm}` was created by its restore and has no data. Delete it with `holm vm delete {vm}`",
    ),
    (
        "restored_disk_fenced",
        "the restored disk of VM `{vm}` is on a fenced node, so the VM would start without its data. Start that node, or run \
         `holm vm delete {vm}` and restore it again",
    ),
    (
        "restore_while_leaving",
        "VM `{vm}` is leaving its node, so its disk cannot be restored there. Repeat the restore when it has moved",
    ),
    ("not_a_disk_digest", "must be 64 hexadecimal digits, or `none`"),
    (
        "restore_advice",
        "If no restore command is running, continue with `{command}`, or give up with `holm vm restore --abandon \
         {vm}{project|project option}`",
    ),
    (
        "restore_advice_for_move",
        "If the VM is moving from another cell, wait until the move ends. Otherwise send its disk to `PUT /v1/vms/{vm}/disk`, or \
         give up with `holm vm restore --abandon {vm}{project|project option}`",
    ),
    ("restore_command", "holm vm restore {place|shell} --name {vm}{options|options}{project|project option}"),
    ("option_replace_disk", "--replace-disk"),
    ("option_from_vm", "--from-vm {vm}"),
    ("option_off", "--off"),
];
