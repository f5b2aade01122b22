//! Texts about the actions that a VM allows, its protection, its name and its tags.

pub const TEXTS: &[(&str, &str)] = &[
    ("action_not_allowed", "VM `{vm}` is {phase|phase}, so you cannot {action|action}. {next}"),
    ("next_run", "Run `holm vm {verb} {vm}`"),
    ("next_wait", "Try again when this step has ended. `holm vm show {vm}` shows its progress"),
    ("next_wait_for_operation", "To wait until that has ended, run `holm operation wait {operation}`"),
    (
        "next_explain",
        "To see the reason, run `holm vm explain {vm}`. If you do not need the VM, run `holm vm delete {vm}`",
    ),
    ("next_show", "Run `holm vm show {vm}` for details"),
    ("vm_has_iso", "VM `{vm}` has an ISO. When the installation is complete, run `holm vm eject {vm}`"),
    ("vm_has_no_iso", "VM `{vm}` has no ISO"),
    ("vm_not_rescued", "VM `{vm}` is not in rescue mode. To boot a rescue image, use `holm vm rescue {vm}`"),
    (
        "vm_not_in_a_cell",
        "VM `{vm}` is not in a cell. To move it to another cluster, use `holm vm backup` and `holm vm restore`",
    ),
    (
        "vm_protected",
        "VM `{vm}` is protected, so it cannot be deleted and its disks cannot be replaced. To remove the protection, \
         run `holm vm set {vm} --unprotect`",
    ),
    (
        "node_has_protected_vm",
        "node {node} holds the disk of the protected VM `{vm}`. To give up that disk, first run `holm vm set {vm} \
         --unprotect`",
    ),
    ("victim_is_protected", "the VM is protected against deletion"),
    ("former_name", "its former name is `{name}`"),
    ("tag_not_a_word", "must not contain spaces, commas or invisible characters"),
    ("tag_added_and_removed", "names the tag `{tag}`, which the same request adds"),
];

/// The words for the name of a phase, which continue "the VM is".
pub fn phase(name: &str) -> &str {
    match name {
        "waiting" => "waiting for a node",
        "unplaced" => "not on a node",
        "building" => "being built",
        "failed" => "in ERROR",
        "leaving" => "leaving its node",
        "deleting" => "being deleted",
        "rescued" => "in rescue mode",
        "restoring" => "being restored from a backup",
        "copying" => "being copied",
        "replacing" => "getting new disks",
        other => other,
    }
}

/// The words for the name of an action, which continue "you cannot".
pub fn action(name: &str) -> String {
    let words = match name {
        "set" => "change its settings",
        "set-networks" => "change its networks",
        "console" => "open its console",
        "tunnel" => "connect to it",
        "backup" => "back it up",
        "restore" => "restore its disk from a backup",
        "move" => "move it to another cell",
        "reset-state" => "reset its state",
        "attach" => "attach a volume",
        "detach" => "detach a volume",
        "snapshot" => "take a snapshot",
        "restore-snapshot" => "restore a snapshot",
        "create-image" => "create an image from it",
        "unrescue" => "end its rescue mode",
        verb => return format!("{verb} it"),
    };
    words.to_owned()
}
