//! Codes about the rules and the life of a migration.

codes! {
    migration_source_unavailable(vm, node);
    migration_awaits_snapshots(vm);
    migration_awaits_volume(vm, volume);
    live_migration_with_device(vm);
    live_migration_with_pending_change(vm);
    migration_needs_node(vm);
    migration_to_own_node();
    migration_rate_too_low(min_kib);
    too_many_migrations(max);
    migration_reserved(node, epoch);
    handed_over(from, to, epoch);
    migration_handed_over(operation, vm);
    change_during_migration(vm, operation);
    migration_overtaken_by_move();
    migration_guest_stopped();
    migration_guest_started();
    migration_node_fenced(node);
    migration_node_removed(node);
    migration_cluster_recovered();
    guest_ended_in_migration();
    guest_lost_in_migration();
}
