//! Alerts and their resolutions.

codes! {
    too_many_alert_targets(max);
    duration_too_long(value_s, max_s);
    cause_unknown();
    alert_no_quorum(node);
    alert_quorum_back(node);
    alert_node_down(node);
    alert_node_back(node);
    alert_node_removed(node);
    alert_node_unusable(node, cause);
    alert_node_usable(node);
    alert_cell_down(cell);
    alert_cell_back(cell);
    alert_cell_removed(cell);
    alert_disk_filling(node, percent);
    alert_disk_has_space(node, percent);
    alert_vm_failed(vm, cause);
    alert_vm_failing_over(vm, cause);
    alert_vm_runs(vm, node);
    alert_vm_stopped(vm);
    alert_vm_deleted(vm);
    alert_vm_unprotected(vm, cause);
    alert_vm_protected(vm);
    alert_vm_not_replicated(vm);
    alert_backup_too_old(vm, max_age_s);
    alert_no_backup(vm, tag);
    alert_backup_current(vm);
    alert_backup_not_due(vm);
    problem_of_node(node, causes);
    problem_still_fenced();
    problem_planned_absence(node);
    problem_outage(node);
    problem_vm_fits_nowhere(vm);
    problem_vm_node_off(vm, node);
    problem_vm_waits(vm, cause);
    problem_restore_unfinished();
    problem_no_failover(vm, cause);
    problem_too_few_nodes(min);
    problem_of_cell(cell, headlines);
    problem_cell_nodes_down(cell, up, nodes);
    problem_rollout_failed(rollout, cell, cause);
    problem_cell_ahead(cell, site);
    problem_target_failing(target, cause);
    problem_causes(causes);
    problem_ended(name);
}
