//! The reasons for which a node gives up a migration. `node` is the node on which the cause occurred.

codes! {
    transfer_daemon_restarted(vm, node);
    transfer_host_shutting_down(vm, node);
    transfer_unreachable(vm, node, cause);
    transfer_not_accepted(vm, node, cause);
    transfer_interrupted(vm, node, cause);
    transfer_stalled(vm, node, limit_s);
    transfer_of_disks_failed(vm, node, cause);
    transfer_of_guest_failed(vm, node, cause);
    transfer_vm_not_stopped(vm, node, limit_s);
    transfer_not_sealed(vm, node, cause);
    transfer_writes_too_fast(vm, node, estimate_ms, max_ms, suggested_s);
    transfer_without_reflinks(vm, node, estimate_ms, max_ms, suggested_s);
    transfer_pause_overrun(vm, node, limit_ms);
    transfer_guest_reset(vm, node);
    transfer_guest_stopped(vm, node);
    transfer_hand_over_refused(vm, node, cause);
}
