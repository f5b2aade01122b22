//! Texts about the rules and the life of a migration.

pub const TEXTS: &[(&str, &str)] = &[
    (
        "migration_source_unavailable",
        "VM `{vm}` cannot migrate, because its node `{node}` is down. Start that node, and then try again",
    ),
    (
        "migration_awaits_snapshots",
        "a snapshot of VM `{vm}` is being deleted. Try again when `holm snapshot list {vm}` no longer shows it",
    ),
    (
        "migration_awaits_volume",
        "volume `{volume}` of VM `{vm}` is not ready. `holm volume show {volume}` shows its state",
    ),
    (
        "live_migration_with_device",
        "VM `{vm}` cannot migrate while it runs, because a PCI device of its host is passed through to it",
    ),
    (
        "live_migration_with_pending_change",
        "VM `{vm}` cannot migrate while it runs, because a change of its hardware or availability is pending. \
         `holm vm show {vm}` shows the change",
    ),
    (
        "migration_needs_node",
        "VM `{vm}` is tied to its node. Name the destination with --node, or run `holm vm set {vm} --any-node`",
    ),
    ("migration_to_own_node", "the VM is already on this node"),
    ("migration_rate_too_low", "must be at least {min_kib} KiB per second"),
    ("too_many_migrations", "a node takes part in at most {max} migrations at a time"),
    ("migration_reserved", "to {node}, epoch {epoch}"),
    ("handed_over", "from {from} to {to}, epoch {epoch}"),
    (
        "migration_handed_over",
        "operation {operation} cannot be cancelled, because VM `{vm}` already belongs to its new node. Wait with \
         `holm operation wait {operation}`, and then migrate the VM back",
    ),
    (
        "change_during_migration",
        "VM `{vm}` is migrating. Wait with `holm operation wait {operation}`, or give up the migration with \
         `holm operation cancel {operation}`",
    ),
    ("migration_overtaken_by_move", "a drain or the scheduler began to move the VM without its disks"),
    ("migration_guest_stopped", "the guest stopped, or was told to stop, during the live migration"),
    ("migration_guest_started", "the VM was started during the cold migration"),
    (
        "migration_node_fenced",
        "node `{node}` was unreachable and has been fenced. Check it with `holm node show {node}`",
    ),
    (
        "migration_node_removed",
        "the destination `{node}` was removed from the cluster. Repeat the migration with another node",
    ),
    (
        "migration_cluster_recovered",
        "the cluster was recovered during the migration. `holm node orphans` shows whether the VM had reached its destination",
    ),
    ("guest_ended_in_migration", "the guest was reset during a live migration"),
    ("guest_lost_in_migration", "the memory of the guest was lost after the hand-over"),
];
