//! Texts about rolling reboots.

pub const TEXTS: &[(&str, &str)] = &[
    (
        "reboot_running",
        "a rolling reboot is already running. Follow it with `holm cluster reboot --status`, or end it with `holm cluster \
         reboot --cancel`",
    ),
    (
        "reboot_not_running",
        "no rolling reboot is running. `holm cluster reboot --status` shows the latest one",
    ),
    (
        "reboot_not_stopped",
        "there is no stopped rolling reboot to resume. Begin a new one with `holm cluster reboot`",
    ),
    (
        "reboot_still_expected",
        "node `{node}` has accepted an earlier request to reboot, and may go down at any time. Wait until it has rebooted or \
         the time limit of that request has passed, or continue with `holm cluster reboot --resume`",
    ),
    ("reboot_time_range", "must be between {min_s|duration} and {max_s|duration}"),
    (
        "reboot_not_allowed",
        "node `{node}` does not allow reboots. Set `enabled = true` under `[reboot]` in its holmd.toml and restart holmd \
         there, or name only the other nodes",
    ),
    (
        "reboot_command_missing",
        "the program of the reboot command does not exist on node `{node}`. Correct `reboot.command` in its holmd.toml, and \
         restart holmd there",
    ),
    (
        "reboot_guest_restarted",
        "the guest of VM `{vm}` was restarted during its migration. See `holm operation show {operation}`",
    ),
    ("reboot_in_development", "a development cluster never reboots its host"),
    ("reboot_node_down", "node `{node}` is down. Check its host, and run `holm node show {node}`"),
    (
        "reboot_node_fenced",
        "node `{node}` is fenced. Wait until `holm node show {node}` shows that it is back",
    ),
    ("reboot_node_removed", "node {node} was removed from the cluster during its turn"),
    (
        "reboot_node_draining",
        "node `{node}` is being drained. End the drain with `holm node uncordon {node}`, or name only the other nodes",
    ),
    (
        "reboot_node_in_maintenance",
        "node `{node}` is in maintenance. End it with `holm node maintenance {node} off`",
    ),
    (
        "reboot_left_maintenance",
        "an earlier rolling reboot left node `{node}` in maintenance. Continue it with `holm cluster reboot --resume`, or \
         run `holm node maintenance {node} off`",
    ),
    ("reboot_maintenance_changed", "an operator ended or changed the maintenance of node `{node}`"),
    (
        "reboot_orphan_runs",
        "a VM that the cluster does not manage runs on node `{node}`, and a reboot would stop it. See `holm node orphans`",
    ),
    ("reboot_node_leads", "node `{node}` is still the leader, because no other voter has taken over"),
    ("reboot_vm_remains", "VM `{vm}` has not left node `{node}`"),
    (
        "reboot_vm_blocked",
        "VM `{vm}` cannot leave node `{node}` without stopping: {reason}. Remove the obstacle or stop the VM. With \
         --allow-restart, Holm stops a VM that has no destination",
    ),
    ("reboot_vm_not_returned", "VM `{vm}` has not returned to node `{node}`"),
    ("reboot_return_failed", "VM `{vm}` cannot return to node `{node}`: {reason}"),
    ("reboot_return_ended", "the migration did not succeed. See `holm operation show {operation}`"),
    (
        "reboot_return_to_cordoned",
        "VMs cannot return to node `{node}`, because it is cordoned. Run `holm node uncordon {node}`, or omit --return-vms. \
         To `holm cluster reboot` with --resume or --update, add --no-return-vms",
    ),
    (
        "reboot_single_node",
        "`{node}` is the only node, so the cluster would be unavailable during its reboot. To stop its guests and \
         start them again, add --allow-restart",
    ),
    (
        "reboot_loses_quorum",
        "the cluster has {voters|count voter}, and would lose its quorum while node `{node}` reboots. A rolling reboot needs \
         three voters. Add a node, or a witness with `holmd join --witness`. To stop the guests and start them again \
         instead, add --allow-restart",
    ),
    (
        "reboot_voters_unknown",
        "the cluster has not recorded its voters yet. Run `holm cluster upgrade`, and try again",
    ),
    (
        "reboot_voters_changing",
        "the set of voters is changing. Wait until `holm cluster status` shows the new voters",
    ),
    (
        "reboot_voter_down",
        "voter `{voter}` is down, so a reboot of node `{node}` would risk the quorum. Start or remove `{voter}` first",
    ),
    (
        "reboot_voter_in_maintenance",
        "voter `{voter}` is in maintenance, so a reboot of node `{node}` would risk the quorum. Run `holm node maintenance \
         {voter} off` first",
    ),
    ("reboot_node_behind", "node `{node}` does not respond to the leader, or has not caught up with the log"),
    (
        "reboot_not_accepted",
        "node `{node}` has not accepted the request to reboot. Check the log of holmd there",
    ),
    ("reboot_command_failed", "the reboot command of node `{node}` failed: {reason}"),
    (
        "reboot_not_begun",
        "node `{node}` still runs with its old boot id. Check `reboot.command` in its holmd.toml, and the log of its host",
    ),
    ("reboot_not_back", "node `{node}` has not come back from its reboot. Check its host"),
    ("reboot_new_condition", "node `{node}` has the new problem {condition} after its reboot: {message}"),
    (
        "reboot_hypervisor_changed",
        "node `{node}` uses a different hypervisor after its reboot. See `holm node show {node}`",
    ),
    ("reboot_timed_out", "the time limit of {limit_s|duration} has passed, and {reason}"),
    (
        "reboot_cluster_recovered",
        "the cluster was recovered from a state in which the rolling reboot was running. More nodes may have rebooted than \
         the state shows",
    ),
];
