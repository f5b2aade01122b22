//! Texts about the life cycle of VMs.

pub const TEXTS: &[(&str, &str)] = &[
    ("vm_being_deleted", "VM `{vm}` is being deleted"),
    ("too_many_vms", "the cluster has reached its limit of {max} VMs"),
    ("kernel_for_kernel_image", "is not allowed, because the image is itself a kernel"),
    ("image_not_a_kernel", "must be a kernel image, but image `{image}` is not a kernel"),
    ("cmdline_without_kernel", "is allowed only with a kernel image. This VM boots with firmware"),
    (
        "disk_smaller_than_image",
        "is {disk_gib} GiB, but image `{image}` needs at least {min_gib} GiB ({bytes} bytes)",
    ),
    (
        "flavor_smaller_than_image",
        "has a disk of {disk_gib} GiB, which is smaller than image `{image}` ({bytes} bytes). Use a flavor with at \
         least {min_gib} GiB",
    ),
    (
        "flavor_smaller_than_image_v1",
        "has a disk of {disk_gib} GiB, which is smaller than image `{image}` ({bytes} bytes)",
    ),
    ("reboot_with_power_off", "is allowed only with `want: on`"),
    ("start_while_leaving", "VM `{vm}` is leaving its node. Start it after it has left"),
    ("vm_already_on", "VM `{vm}` is already running or starting"),
    ("vm_already_building", "VM `{vm}` is already being built"),
    ("reboot_of_stopped_vm", "VM `{vm}` is not running. Start it with `holm vm start {vm}`"),
    (
        "stop_of_unplaced_vm",
        "VM `{vm}` is not on a node yet. If you do not need it, run `holm vm delete {vm}`",
    ),
    ("vm_already_off", "VM `{vm}` is already off"),
    ("vm_already_stopping", "VM `{vm}` is already stopping. To power it off immediately, add --force"),
    (
        "failover_needs_nodes",
        "`failover` needs at least {min} nodes, so that a majority remains when one fails. The cluster has {nodes}",
    ),
    (
        "failover_needs_disk_loss",
        "must be `recreate` for a failover VM with a local disk. After a failover, Holm recreates the disk from the \
         image, and the guest's data is lost. To keep the data, use `--copies 2` instead",
    ),
    ("one_node", "one node"),
    (
        "failover_with_fixed_node",
        "binds the VM to {node}, so it cannot fail over. Omit it, or release an existing VM with `holm vm set NAME \
         --any-node`",
    ),
    (
        "disk_loss_while_leaving",
        "cannot be `refuse` while the VM is leaving its node and its disk. Set it after the VM has left",
    ),
    ("crash_loop", "crash loop: restarted {restarts} times within {minutes} minutes. Last failure: {cause}"),
    ("restart_not_due", "VM `{vm}` is not waiting for a restart"),
    ("restarted_by_policy", "restart {restart} of {max} by its restart policy"),
    ("task_changed", "VM `{vm}` is no longer in that task state"),
    ("its_node", "its node"),
    ("task_overdue", "{node} has not finished in time ({task}) and is still trying"),
    (
        "reset_while_deleting",
        "VM `{vm}` is being deleted, and its node must finish that. If the node is permanently off, use `holm vm \
         evacuate`",
    ),
    (
        "reset_while_waiting",
        "VM `{vm}` is waiting for a node. If you do not need it, run `holm vm delete {vm}`",
    ),
    (
        "reset_while_building",
        "VM `{vm}` is being built, and its node must finish or abort that. Delete the VM, or use `holm vm evacuate` \
         if the node is off",
    ),
    ("reset_not_needed", "VM `{vm}` is not in a transitional state, so it needs no reset"),
    ("reset_while_leaving", "VM `{vm}` is leaving its node, which cannot be undone"),
    ("state_reset", "the next report of the VM's node sets its status"),
    ("vm_not_being_deleted", "VM `{vm}` is not being deleted"),
    ("vm_not_leaving", "VM `{vm}` is not leaving its node"),
    ("vm_already_built", "VM `{vm}` has been built before, so its node may release it only by deleting it"),
    ("build_failed", "the build failed: {reason}"),
    ("stopped_on_host", "the VM was stopped on its host, outside Holm"),
    ("guest_powered_off", "the guest powered itself off"),
    ("restart_scheduled", "{cause}. The VM restarts in {seconds} s"),
    ("move_unplaced", "the VM is not on a node"),
    ("move_already_leaving", "the VM is already leaving its node"),
    ("move_stopped_by_drain", "a drain stopped the VM, and starts it again when its node is uncordoned"),
    ("move_fixed_node", "the VM is bound to its node. Release it with `holm vm set NAME --any-node`"),
    ("move_loses_disk", "the VM would lose its local disk (`disk_loss: refuse`)"),
    ("move_running_pinned", "the VM is pinned and running. Add --migrate, or use `holm vm migrate`"),
    ("move_busy", "the VM is changing its state. Try again when it has finished"),
    ("vm_cannot_move", "VM `{vm}` cannot be moved: {reason}"),
    ("move_outdated", "VM `{vm}` has changed its node since the move was planned"),
    ("move_must_wait", "VM `{vm}` can move only after the current moves have ended"),
    (
        "move_must_wait_for",
        "VM `{vm}` can move only after the current moves have ended, including that of `{other}`",
    ),
    ("rebalance_to", "rebalance: moves to {node}"),
];
