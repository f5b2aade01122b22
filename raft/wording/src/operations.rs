//! Texts about operations and restores. The advice is always used as a sentence of its own.

pub const TEXTS: &[(&str, &str)] = &[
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
