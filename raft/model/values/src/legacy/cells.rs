//! Frozen texts about cells, their VMs and their shares of quotas.

pub const TEXTS: &[(&str, &str)] = &[
    ("cell_is_self", "is this very cluster, which cannot join itself"),
    ("top_is_a_cell", "this cluster is itself a cell, of `{top}`: join that"),
    ("too_many_cells", "at most {max} cells"),
    (
        "cell_token_used_up",
        "the token has admitted as many cells as it may: make a new one with `holm cell token create`",
    ),
    ("cell_token_expired", "the token has expired: make a new one with `holm cell token create`"),
    ("drain_of_enabled_cell", "empties a cell, which must not get new VMs then"),
    ("cell_has_moves", "VMs move to or from cell `{cell}`: {vms}; wait for them"),
    (
        "cell_has_handovers",
        "VMs are being handed over to cell `{cell}`: {vms}; wait until they are built, or delete them. If the cell is \
         gone for good, `--confirm-cell-gone` gives them to other cells",
    ),
    ("cell_removed_before_build", "it was removed before it had built the VM"),
    ("target_cell_removed", "the other cell was removed"),
    ("cell_removed", "its VMs run on there: {vms}"),
    ("in_cell", "in cell {cell}"),
    ("cluster_has_cells", "this cluster has cells of its own: {cells}; let them leave first"),
    ("already_a_cell", "this cluster is a cell of `{top}`: `holm cell leave` first"),
    ("vm_in_no_cell", "VM `{vm}` is in no cell yet, and goes to one that has room"),
    ("vm_already_in_cell", "VM `{vm}` is in cell `{cell}` already"),
    ("vm_already_moving", "VM `{vm}` moves to cell `{cell}` already"),
    ("move_cell_down", "VM `{vm}` cannot move: cell `{cell}` does not answer"),
    ("cell_move_began", "from cell {source} to {target}"),
    ("cell_move_over", "that move of VM `{vm}` is over"),
    ("cell_move_failed", "to cell {cell}: {reason}"),
    ("moved_with_changes", "to cell {cell}; {changes|semicolons}"),
    (
        "cell_move_lost",
        "it moved to another cell when changes were lost: it is off in the one or in the other",
    ),
    ("too_many_cell_vms", "at most {max} VMs in all cells"),
    ("vm_not_waiting_for_cell", "VM `{vm}` does not wait for a cell"),
    ("managed_by_top", "{record} is kept at the top, `{top}`: change it there"),
    ("flavor_named", "flavor `{name}`"),
    ("keypair_named", "key pair `{name}`"),
    ("project_named", "project `{name}`"),
    ("not_a_cell_of_sender", "this cluster is no cell of that one"),
    (
        "records_copied",
        "projects {projects}, flavors {flavors}, key pairs {keypairs}, access tokens {access_tokens}",
    ),
    ("loan_without_quota", "project `{project}` has no limit of {class}, so there is nothing to lend"),
    (
        "loan_exceeds_quota",
        "more than is left: project `{project}` has {limit} {class}, of which {used} are in use; with this, cells \
         could use {lent} more",
    ),
    ("to_cell", "to cell {cell}"),
    (
        "quota_is_lent",
        "{limit} {class} for project `{project}`: {used} are in use and {lent} lent to cells, which leaves less than \
         {wanted}; `holm quota lend` takes them back",
    ),
    (
        "loan_exhausted",
        "project `{project}` may use {lent} {class} for VMs that are created here, and uses {used}: its quota is kept \
         at the top `{top}`. Create the VM there, or lend this cluster more of it there: `holm quota lend {cell} \
         {class}=…`",
    ),
    (
        "move_exceeds_quota",
        "VM `{vm}` was created in cell `{cell}`, and uses its share of the quota: when it leaves, more {class} could \
         be used there than project `{project}` may have. Take back as much of the share first: `holm quota lend \
         {cell} {class}=…`",
    ),
    (
        "cell_request_uncertain",
        "it waited for a cell when changes of the cluster were lost, and a cell may have built it since. If none of \
         them lists it, start it",
    ),
];
