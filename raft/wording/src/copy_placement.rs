//! Texts of the scheduler about replicated VMs.

pub const TEXTS: &[(&str, &str)] = &[
    ("copy_needs_second_node", "the cluster has no other node. Add a node"),
    ("refusals_of_nodes", "{reasons|semicolons}"),
    (
        "awaiting_copy",
        "the copy of VM `{vm}` on node `{node}` is still catching up. To see its progress, run \
         `holm vm copies show {vm}`",
    ),
    (
        "migration_needs_second_copy",
        "VM `{vm}` can migrate only to the node with its second copy, and it has no second copy now. To see why, run \
         `holm vm copies show {vm}`",
    ),
    (
        "no_current_second_copy",
        "VM `{vm}` has no current second copy. To see why, run `holm vm copies show {vm}`",
    ),
    (
        "reboot_holds_last_copy",
        "node `{node}` holds the only current copy of VM `{vm}`, which runs on another node. To see why, run \
         `holm vm copies show {vm}`",
    ),
    (
        "reboot_copy_behind",
        "the copy of VM `{vm}` on node `{node}` is not current yet. To see its progress, run `holm vm copies show {vm}`",
    ),
];
