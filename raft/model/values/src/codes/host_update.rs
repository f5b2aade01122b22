//! Codes about the updates of hosts, and about the guests that stop for a reboot.

codes! {
    reboot_guest_not_stopped(vm);
    reboot_guest_not_ready(vm);
    reboot_guest_failed(vm, cause);
    update_host_unknown(node);
    update_not_allowed(node);
    update_obstacle(node, obstacle);
    update_not_resumed();
    update_not_installed(node);
    update_not_passed(node);
    update_failed(node, reason);
    problem_security_updates(node, days);
    problem_unmanaged_updates(node, days);
    problem_updates_unknown(node, cause);
    problem_package_lists_old(node, days);
}
