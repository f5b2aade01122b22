//! Texts about cells, their VMs and their shares of quotas.

pub const TEXTS: &[(&str, &str)] = &[
    ("cell_is_self", "is this cluster, which cannot join itself"),
    ("top_is_a_cell", "this cluster is itself a cell of `{top}`. Join `{top}` instead"),
    ("too_many_cells", "the top has reached its limit of {max} cells"),
    ("cell_token_used_up", "the token has no uses left. Create a new one with `holm cell token create`"),
    ("cell_token_expired", "the token has expired. Create a new one with `holm cell token create`"),
    (
        "drain_of_enabled_cell",
        "cannot be combined with enabling the cell, because a draining cell accepts no new VMs",
    ),
    (
        "cell_has_moves",
        "these VMs are moving to or from cell `{cell}`: {vms}. Wait until the moves have ended",
    ),
    (
        "cell_has_handovers",
        "these VMs are being handed over to cell `{cell}`: {vms}. Wait until they are built, or delete them. If the \
         cell is permanently lost, add `--confirm-cell-gone` to give them to other cells",
    ),
    ("cell_removed_before_build", "the cell was removed before it built the VM"),
    ("target_cell_removed", "the target cell was removed"),
    ("cell_removed", "the cell keeps its {vms|count VM}"),
    ("in_cell", "in cell {cell}"),
    (
        "cluster_has_cells",
        "this cluster cannot become a cell, because it has cells of its own: {cells}. Run `holm cell leave` in each \
         of them first",
    ),
    ("already_a_cell", "this cluster is already a cell of `{top}`. Run `holm cell leave` first"),
    ("vm_in_no_cell", "VM `{vm}` is not in a cell yet. Holm will place it in a cell with enough capacity"),
    ("vm_already_in_cell", "VM `{vm}` is already in cell `{cell}`"),
    ("vm_already_moving", "VM `{vm}` is already moving to cell `{cell}`"),
    (
        "move_cell_down",
        "VM `{vm}` cannot move, because cell `{cell}` does not respond. Try again when `holm cell list` shows the \
         cell as up",
    ),
    ("cell_move_began", "from cell {source} to {target}"),
    ("cell_move_over", "that move of VM `{vm}` has already ended"),
    ("cell_move_step_done", "the move of VM `{vm}` has already completed this step"),
    ("cell_move_failed", "to cell {cell}: {reason}"),
    ("moved_with_changes", "to cell {cell}. {changes|capital sentences}"),
    (
        "cell_move_lost",
        "the VM was moving to another cell when the cluster lost changes. It is now stopped in one of the two cells",
    ),
    ("too_many_cell_vms", "the top has reached its limit of {max} VMs in all cells"),
    ("vm_not_waiting_for_cell", "VM `{vm}` is not waiting for a cell"),
    ("managed_by_top", "{record} is managed by the top `{top}`. Change it there"),
    ("flavor_named", "flavor `{name}`"),
    ("keypair_named", "key pair `{name}`"),
    ("project_named", "project `{name}`"),
    ("not_a_cell_of_sender", "this cluster is not a cell of the top that sent the request"),
    (
        "records_copied",
        "the top shares {projects|count project}, {flavors|count flavor}, {keypairs|count key pair} and \
         {access_tokens|count access token} with this cell",
    ),
    (
        "loan_without_quota",
        "cannot contain {class}, because project `{project}` has no quota for it. Set one with `holm quota set` first",
    ),
    (
        "loan_exceeds_quota",
        "would exceed the quota. Project `{project}` has a quota of {limit} {class} and uses {used}, and its cells \
         could use {lent} more",
    ),
    ("to_cell", "to cell {cell}"),
    (
        "quota_is_lent",
        "project `{project}` cannot use {wanted} more {class}. Of its quota of {limit}, it uses {used} and has lent \
         {lent} to cells. To take some back, run `holm quota lend`",
    ),
    (
        "loan_exhausted",
        "project `{project}` may use {lent} {class} for VMs that are created in this cell, and already uses {used}. \
         The top `{top}` manages its quota. Create the VM there, or run `holm quota lend {cell} {class}=…` there to \
         lend this cell more",
    ),
    (
        "move_exceeds_quota",
        "VM `{vm}` was created in cell `{cell}` and uses its share of the quota. After the move, project `{project}` \
         could exceed its quota of {class}. Reduce the share first with `holm quota lend {cell} {class}=…`",
    ),
    (
        "cell_request_uncertain",
        "the VM was waiting for a cell when the cluster lost changes, so a cell may have built it already. If no cell \
         lists the VM, start it",
    ),
    (
        "cells_may_run_vm",
        "the cluster lost changes when it was recovered. The VM may run in one of these cells, which have not \
         reported since: {cells}",
    ),
    ("move_image_failed", "image `{image}` cannot be copied: {reason}"),
    ("move_vm_deleted", "the VM was deleted in its cell"),
    ("move_vm_deleting", "the VM is being deleted"),
    ("move_target_down", "the target cell does not respond"),
    (
        "move_target_outdated",
        "the target cell needs Holm 0.5.0 or later. Upgrade its nodes, run `holm cluster upgrade` there, and repeat the move",
    ),
    ("move_copy_deleted", "the copy of the VM was deleted in the target cell"),
    ("move_vm_changed", "the VM was changed in its cell during the move"),
    ("move_vm_started", "the VM was started as the move began. Repeat the move"),
    ("move_networks_changed", "the VM's networks were changed during the move. Repeat the move"),
    ("move_image_differs", "the target cell has a different image with this name"),
    (
        "move_has_volumes",
        "the VM has volumes, which cannot leave their cell: {volumes}. To move it with its local volumes, run `holm vm backup`, \
         and then `holm vm restore` in the other cell. To move it without them, run `holm vm detach` first",
    ),
    ("move_vm_unplaced", "the VM is {status} and has no node"),
    ("move_node_down", "the VM's node {node} is down. Repeat the move when the node is back"),
    ("move_vm_status", "the VM is {status}"),
    ("move_copy_status", "the copy is {status}"),
    ("move_image_response", "the VM's cell responded with {status}"),
    ("move_disk_failed", "the VM's disk cannot be copied: {reason}"),
    ("other_cell_requested", "the VM requests another cell"),
    ("cell_disabled", "the cell is disabled"),
    ("cell_down", "the cell does not respond"),
    ("cell_not_reported", "the cell has not reported yet"),
    ("cell_lacks_trait", "no node has the trait {name}"),
    ("cell_lacks_zone", "no node in zone {zone} accepts new VMs"),
    ("cell_has_no_nodes", "none of its nodes accepts new VMs"),
    (
        "cell_too_small",
        "its node with the most free memory has {vcpus} vCPUs, {memory_mib} MiB of memory and {disk_gib} GiB of disk \
         free",
    ),
    ("cell_capacity_promised", "its free capacity is reserved for VMs on their way there"),
    ("no_cells", "the top has no cells"),
    ("no_cell_fits", "no cell accepts the VM: {reasons|semicolons}"),
];
