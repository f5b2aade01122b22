//! Codes about the actions that a VM allows, its protection, its name and its tags.

codes! {
    action_not_allowed(vm, action, phase, next);
    next_run(verb, vm);
    next_wait(vm);
    next_wait_for_operation(operation);
    next_explain(vm);
    next_show(vm);
    vm_not_rescued(vm);
    vm_has_iso(vm);
    vm_has_no_iso(vm);
    vm_not_in_a_cell(vm);
    vm_protected(vm);
    node_has_protected_vm(node, vm);
    victim_is_protected();
    former_name(name);
    tag_not_a_word();
    tag_added_and_removed(tag);
}
