//! Texts about the two copies of a replicated VM.

pub const TEXTS: &[(&str, &str)] = &[
    (
        "replication_not_reported",
        "the node has not reported whether it has DRBD. If it runs an earlier release, upgrade it",
    ),
    (
        "no_address_on_trusted_link",
        "the node has no address in {subnet}, the subnet of the trusted link. Give it one, or run `holm cluster \
         policy set --trusted-link none`",
    ),
    ("node_has_copy", "the node already has a copy"),
    ("no_space_for_copy", "a copy needs {gib} GiB, and {free} GiB are free"),
    ("copy_in_doubt", "an operator must first choose one of the VM's copies"),
    ("no_copy_here", "the node has no copy of the VM's disks"),
    ("copy_not_attached", "the node has not attached its copy of the VM's disks"),
    ("copy_not_current", "the node's copy of the VM's disks is not known to be current"),
    ("copy_catching_up", "the node's copy of the VM's disks is still catching up"),
    ("only_current_copy_on", "its only current copy is on node `{node}`"),
    (
        "vm_not_replicated",
        "VM `{vm}` has only one copy of its disks. To add one, run `holm vm set {vm} --copies 2`",
    ),
    (
        "copies_busy",
        "the copies of VM `{vm}` are being resynchronised or verified. Follow that with `holm operation wait \
         {operation}`",
    ),
    (
        "verification_needs_both",
        "the copies of VM `{vm}` can be compared only while both are current and their nodes are up. `holm vm copies \
         show {vm}` shows their state",
    ),
    ("copies_not_placed", "the VM has no node yet"),
    (
        "copies_being_removed",
        "the second copy is removed. DRBD is removed from the disks when the VM next stops",
    ),
    (
        "copies_need_restart",
        "replication begins when the VM next starts. Run `holm vm reboot {vm}`. A reboot from inside the guest is not \
         enough",
    ),
    ("copy_behind", "the copy on node `{node}` is catching up"),
    ("copy_being_placed", "a node for the second copy is being chosen"),
    ("failover_not_in_force", "the VM's node has not yet confirmed failover"),
    ("other_node_cannot_run", "node `{node}` has a current copy, but could not run the VM: {reason}"),
    ("no_node_for_copy", "no node can take the second copy: {reason}"),
    ("copy_node_removed", "the node of a current copy was removed from the cluster"),
    ("copy_node_down", "node `{node}` is down, or the leader cannot reach it"),
    ("copy_unusable", "node `{node}` cannot use its copy: {problem}"),
    ("cannot_replicate", "node `{node}` cannot replicate: {obstacle}"),
    (
        "copies_in_doubt",
        "the cluster was recovered from an older state, so Holm cannot tell which copy of VM `{vm}` is current. The \
         recovered state has copies on {nodes}. Choose the node on which the VM ran last, and run `holm vm copies \
         keep {vm} --node NODE --accept-data-loss`. Writes that only another copy has are lost",
    ),
    ("waits_for_only_copy", "VM `{vm}` waits for its only copy, because {cause}"),
    (
        "waits_for_comparison",
        "VM `{vm}` waits until both copies can be compared, because {cause}. To start it with one copy, run `holm vm \
         copies keep {vm} --node {node} --accept-data-loss`. That loses writes only if the disk of node `{node}` \
         failed just before the outage",
    ),
    (
        "waits_for_current_copy",
        "VM `{vm}` waits for its current copy, because {cause}. To start it with the outdated copy, run `holm vm \
         copies keep {vm} --node {node} --accept-data-loss`. That loses every write since the copy on node `{node}` \
         fell behind",
    ),
    ("copy_dropped", "the copy on node `{node}` is no longer current"),
    ("copy_placed", "node `{node}` gets a copy"),
    ("copy_kept", "an operator chose the copy on node `{node}`"),
    (
        "copies_differ",
        "{bytes} bytes differ. The other node keeps its version of them, and is repaired from the copy on the VM's node",
    ),
    (
        "migration_lost_copy",
        "the copy on node `{node}` stopped being current during the migration. Try again when it has caught up",
    ),
    (
        "migration_needs_copies",
        "VM `{vm}` cannot migrate while its number of copies is changing. Run `holm vm reboot {vm}` to complete the \
         change",
    ),
    ("own_copy_not_current", "the copy on the VM's node cannot be used"),
    (
        "keep_not_needed",
        "VM `{vm}` is not waiting for a copy, so there is nothing to choose. `holm vm copies show {vm}` shows its \
         copies",
    ),
    ("keep_without_copy", "node `{node}` has no copy of VM `{vm}`. Its copies are on {nodes}"),
    (
        "keep_needs_consent",
        "this keeps the copy on node `{node}` and overwrites the other copy of VM `{vm}`, so writes that only the \
         other copy has are lost. Add --accept-data-loss to continue",
    ),
    ("copies_need_root_disk", "two copies need a root disk. Give the VM one with --disk"),
    (
        "copies_need_raw_disk",
        "two copies need a raw disk, and an early release stored this image as qcow2. Import the image again, and \
         create the VM from it",
    ),
    (
        "copies_need_failover",
        "a VM with two copies always fails over. Omit --availability, or use --copies 1",
    ),
    (
        "copies_need_nodes",
        "two copies need at least {needed} nodes, and the cluster has {count}. The third node can be a witness: add \
         it with `holmd join --witness`",
    ),
    (
        "copies_need_two_nodes",
        "two copies need two nodes that have DRBD and enough space. These nodes do not qualify: {obstacles}",
    ),
    ("own_node_cannot_replicate", "the VM's node `{node}` cannot replicate disks: {cause}"),
    ("too_many_replicated_vms", "a cluster can have at most {max} VMs with two copies"),
    (
        "copies_change_during_operation",
        "the copies of VM `{vm}` cannot be changed during an operation. Wait for it with `holm operation wait \
         {operation}`",
    ),
    (
        "one_copy_needs_current",
        "VM `{vm}` can return to one copy only while its node is up and has a current copy. `holm vm copies show {vm}` shows \
         their state",
    ),
    (
        "detach_needs_current",
        "VM `{vm}` cannot give up its volumes until one of its copies is known to be current. Try again when \
         `holm vm copies show {vm}` shows a current copy",
    ),
    (
        "node_has_needed_copies",
        "node `{node}` may have the only current copy of {vms}. Wait until the other copies have caught up. If the \
         node is lost permanently, add --confirm-node-off",
    ),
    (
        "resync_cannot_be_cancelled",
        "a resynchronisation cannot be cancelled. To slow it down, run `holm cluster policy set --resync-bandwidth RATE`. \
         To remove the copy, run `holm vm set {vm} --copies 1`",
    ),
    (
        "snapshot_not_on_node",
        "node `{node}` does not have the files of snapshot `{snapshot}` yet. It fetches them from the node of the \
         other copy while that node is up",
    ),
];
