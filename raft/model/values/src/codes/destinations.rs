//! Codes about the destination of a migration, and about drains that migrate.

codes! {
    no_other_node();
    no_destination(reasons);
    destination_refused(node, reason);
    destination_required(node);
    obstacle_device(devices);
    obstacle_simulated_destination();
    obstacle_simulated_source();
    obstacle_architecture(found, needed);
    obstacle_cpu_vendor(found, needed);
    obstacle_address_width(found, needed);
    obstacle_nested_state(node);
    obstacle_cpu_features(features);
    obstacle_faulty_sender(version);
    obstacle_vmm_older(found, source);
    obstacle_vmm_too_new(found, source, max);
    obstacle_network(network);
    migration_source_down(node);
    migration_destination_down(node);
    migration_destination_draining(node);
    migration_stop_overdue();
    move_cannot_migrate();
    move_obstructed(node, obstacle);
    move_pinned();
    drain_pinned_vm();
    drain_needs_migrations();
    drain_node_down(node);
    drain_stopped_vm();
    drain_migration_cancelled(by);
    drain_migrations_failed(count, reason);
    drain_see_operation(operation);
}
