//! Texts about the shutdown of the cluster, and about its power.

pub const TEXTS: &[(&str, &str)] = &[
    (
        "cluster_shut_down",
        "the cluster is being shut down, or is shut down. To start its VMs again, run `holm cluster shutdown --cancel`. \
         After a low battery, they start by themselves",
    ),
    (
        "shutdown_not_running",
        "the cluster is not shut down. `holm cluster shutdown --status` shows the latest shutdown",
    ),
    ("shutdown_battery_low", "the battery of the UPS of node `{node}` is low"),
    ("shutdown_of_cluster", "the cluster is being shut down"),
    ("shutdown_has_ended", "the cluster has returned from its shutdown"),
    ("shutdown_vm_forced", "VM `{vm}` did not shut down in time, and was powered off"),
    ("shutdown_vm_unconfirmed", "the node of VM `{vm}` has not confirmed that it is off"),
    (
        "shutdown_copies_differ",
        "the copies of VM `{vm}` were not confirmed to be equal, so it may need both of its nodes to start",
    ),
    ("shutdown_one_copy", "VM `{vm}` has only one current copy, and needs that node to start"),
    ("shutdown_vm_not_started", "VM `{vm}` was not started again: {cause}"),
    (
        "shutdown_cluster_recovered",
        "the cluster was recovered from an older state. Start the VM with `holm vm start NAME`",
    ),
    (
        "power_no_cycle",
        "the hosts on the UPS {ups} power off when its battery is low, and stay off if mains returns before it is \
         empty. Set `ups.cycle_command` in holmd.toml on one of them, and use the same `ups.name` on all",
    ),
    (
        "power_cycle_is_one_string",
        "`ups.cycle_command` of node `{node}` is written as one string, so it cannot run. In holmd.toml, write it as a \
         list with one item for the program and one for each argument",
    ),
    (
        "power_cycle_has_no_program",
        "the program in `ups.cycle_command` of node `{node}` does not exist. Install it or correct holmd.toml, and run \
         `systemctl restart holmd`",
    ),
    (
        "power_cycle_cuts_host",
        "node `{node}` has `ups.cycle_command` but cannot power off, so the UPS will cut its running host. Set `enabled \
         = true` in `[shutdown]` in its holmd.toml",
    ),
    (
        "power_ups_assumed",
        "node `{node}` names no UPS, so Holm assumes that {ups} powers it. The node may miss a low battery, or stay off \
         after a power failure. Add `[ups]` to its holmd.toml",
    ),
    (
        "power_ups_unknown",
        "node `{node}` names no UPS, so its VMs may start on a low battery. Add `[ups]` to its holmd.toml",
    ),
    (
        "power_needs_upgrade",
        "a shutdown for a low battery needs cluster version 7. Run `holm cluster upgrade`",
    ),
    ("shutdown_more_problems", "there are more problems. Run `holm vm list` and `holm check`"),
    ("alert_on_battery", "node {node} has lost mains power: {details}"),
    ("alert_power_back", "node {node} no longer reports that it runs on battery"),
];
