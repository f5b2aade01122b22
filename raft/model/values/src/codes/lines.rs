//! The faults that nodes report over their own lines, and their repairs.

codes! {
    alert_cell_broken(cell);
    alert_cell_unsteady(cell);
    problem_of_line(cell, node, causes, advice);
    problem_affects_vms(causes, vms);
    problem_writes_stalled(node, cause);
    advise_hardware(cell, node);
    advise_copy(cell, node);
    advise_follow(cell, node);
    advise_restart(cell, node);
    advise_disk(cell, node);
    advise_recovery(cell, node);
    advise_logs(cell, node);
    repair_permitted(repair, node);
    recovery_outdated(cell, node);
    recovery_granted(cell, earlier, node);
    problem_lvm_unfiltered(node, advice);
    cell_being_adopted(cell);
    replaced_cell_responds(cell);
    problem_replaced_machine(cell, address);
}
