//! Codes of the scheduler about replicated VMs.

codes! {
    copy_needs_second_node();
    refusals_of_nodes(reasons);
    awaiting_copy(vm, node);
    migration_needs_second_copy(vm);
    no_current_second_copy(vm);
    reboot_holds_last_copy(vm, node);
    reboot_copy_behind(vm, node);
}
