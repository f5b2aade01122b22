//! Codes about rolling reboots.

codes! {
    reboot_running();
    reboot_not_running();
    reboot_not_stopped();
    reboot_still_expected(node);
    reboot_time_range(min_s, max_s);
    reboot_not_allowed(node);
    reboot_in_development();
    reboot_command_missing(node);
    reboot_guest_restarted(vm, operation);
    reboot_node_down(node);
    reboot_node_fenced(node);
    reboot_node_removed(node);
    reboot_node_draining(node);
    reboot_node_in_maintenance(node);
    reboot_left_maintenance(node);
    reboot_maintenance_changed(node);
    reboot_orphan_runs(node);
    reboot_node_leads(node);
    reboot_vm_remains(vm, node);
    reboot_vm_blocked(vm, node, reason);
    reboot_vm_not_returned(vm, node);
    reboot_return_failed(vm, node, reason);
    reboot_return_ended(operation);
    reboot_return_to_cordoned(node);
    reboot_single_node(node);
    reboot_loses_quorum(node, voters);
    reboot_voters_unknown();
    reboot_voters_changing();
    reboot_voter_down(voter, node);
    reboot_voter_in_maintenance(voter, node);
    reboot_node_behind(node);
    reboot_not_accepted(node);
    reboot_command_failed(node, reason);
    reboot_not_begun(node);
    reboot_not_back(node);
    reboot_new_condition(node, condition, message);
    reboot_hypervisor_changed(node);
    reboot_timed_out(limit_s, reason);
    reboot_cluster_recovered();
}
