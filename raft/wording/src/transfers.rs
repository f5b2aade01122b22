//! Texts about the reasons for which a node gives up a migration.

pub const TEXTS: &[(&str, &str)] = &[
    (
        "transfer_daemon_restarted",
        "the daemon on {node} restarted, which ends a live migration. Run `holm vm migrate {vm}` again",
    ),
    (
        "transfer_host_shutting_down",
        "the host of {node} is shutting down. When it is up again, run `holm vm migrate {vm}`",
    ),
    (
        "transfer_unreachable",
        "cannot connect to {node}: {cause}. Check the node with `holm node show {node}`, or choose another one with \
         `holm vm migrate {vm} --node NODE`",
    ),
    (
        "transfer_not_accepted",
        "{node} cannot receive the VM: {cause}. Check the node with `holm node show {node}`, or choose another one with \
         `holm vm migrate {vm} --node NODE`",
    ),
    (
        "transfer_interrupted",
        "the connection to {node} was lost: {cause}. Check the node with `holm node show {node}`, and run \
         `holm vm migrate {vm}` again",
    ),
    (
        "transfer_stalled",
        "the copy to {node} made no progress for {limit_s|duration}. Check the network and the disks of both nodes with \
         `holm check`, and run `holm vm migrate {vm}` again",
    ),
    (
        "transfer_of_disks_failed",
        "the disks could not be copied to {node}: {cause}. Fix the cause, or choose another node with \
         `holm vm migrate {vm} --node NODE`",
    ),
    (
        "transfer_of_guest_failed",
        "the running guest could not be moved to {node}: {cause}. Try again, or stop the VM for the move with \
         `holm vm migrate {vm} --cold`",
    ),
    (
        "transfer_vm_not_stopped",
        "the VM did not stop on {node} within {limit_s|duration}. Check it with `holm vm show {vm}`",
    ),
    (
        "transfer_not_sealed",
        "{node} could not record the hand-over on its disk: {cause}. Check the node with `holm node show {node}`, and run \
         `holm vm migrate {vm}` again",
    ),
    (
        "transfer_writes_too_fast",
        "the guest would be paused for about {estimate_ms} ms, and the limit is {max_ms} ms. It changes its disks on {node} \
         too fast for the connection. Allow a longer pause with `holm vm migrate {vm} --max-pause {suggested_s}s`, raise \
         --bandwidth if you set it, or stop the VM for the move with --cold",
    ),
    (
        "transfer_without_reflinks",
        "the guest would be paused for about {estimate_ms} ms, and the limit is {max_ms} ms. The file system on {node} has no \
         reflinks, so Holm must read the disks again during the pause. Allow a longer pause with \
         `holm vm migrate {vm} --max-pause {suggested_s}s`, stop the VM for the move with --cold, or store VMs on XFS or btrfs",
    ),
    (
        "transfer_pause_overrun",
        "{node} had not received the paused guest after {limit_ms} ms, so Holm gave up. Check the network and the disks of \
         both nodes with `holm check`, or run `holm vm migrate {vm} --cold`",
    ),
    (
        "transfer_guest_reset",
        "the guest on {node} rebooted or crashed during the migration, and is started again there. When it is up, run \
         `holm vm migrate {vm}` again",
    ),
    (
        "transfer_guest_stopped",
        "the guest on {node} stopped during the migration. Check it with `holm vm show {vm}`, and run the migration again",
    ),
    (
        "transfer_hand_over_refused",
        "the cluster refused to hand the VM over to {node}: {cause}. Run `holm vm migrate {vm}` again",
    ),
];
