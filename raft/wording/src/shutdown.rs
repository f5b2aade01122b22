//! Texts about the shutdown of the cluster, and about its power.

pub const TEXTS: &[(&str, &str)] = &[
    (
        "cluster_shut_down",
        "the cluster is being shut down, or is shut down. To start its VMs again, run `holm cluster shutdown --cancel`",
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
    ("shutdown_more_problems", "there are more problems. Run `holm vm list` and `holm check`"),
    ("alert_on_battery", "Node `{node}` has lost mains power: {details}"),
    ("alert_power_back", "Node `{node}` no longer reports that it runs on battery"),
];
