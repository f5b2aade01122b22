//! Codes about the shutdown of the cluster, and about its power.

codes! {
    cluster_shut_down();
    shutdown_not_running();
    shutdown_battery_low(node);
    shutdown_of_cluster();
    shutdown_has_ended();
    shutdown_vm_forced(vm);
    shutdown_vm_unconfirmed(vm);
    shutdown_copies_differ(vm);
    shutdown_one_copy(vm);
    shutdown_vm_not_started(vm, cause);
    shutdown_cluster_recovered();
    power_no_cycle(ups);
    power_cycle_is_one_string(node);
    power_cycle_has_no_program(node);
    power_cycle_cuts_host(node);
    power_ups_assumed(node, ups);
    power_ups_unknown(node);
    power_needs_upgrade();
    shutdown_more_problems();
    alert_on_battery(node, details);
    alert_power_back(node);
}
