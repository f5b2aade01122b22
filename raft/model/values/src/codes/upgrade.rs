//! Codes about upgrades from release archives.

codes! {
    problem_vm_needs_restart(vm, version);
    problem_vm_needs_hypervisor(vm, version, node);
    problem_hypervisor_kept(node, version, cause);
    problem_hypervisor_faulty(node, version);
    problem_release_incomplete(node, cause);
    upgrade_running(release);
    upgrade_not_running();
    upgrade_committing();
    upgrade_node_failed(node, reason);
    upgrade_not_staged(node);
    upgrade_not_ready(node);
    upgrade_not_committed(node);
    upgrade_not_raised();
    upgrade_migration_running(vm, node);
    upgrade_new_condition(node, condition, message);
    upgrade_hypervisor_changed(node);
    upgrade_guest_stopped(vm, node);
    upgrade_cluster_recovered();
    problem_release_abandoned(node, release);
    problem_upgrade_failed(release, reason);
}
