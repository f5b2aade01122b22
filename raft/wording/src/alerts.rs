//! Texts of alerts and their resolutions. People read them in an email, without other context.

pub const TEXTS: &[(&str, &str)] = &[
    (
        "too_many_alert_targets",
        "a cluster can have at most {max} alert targets. Delete one with `holm alert target delete NAME`",
    ),
    ("duration_too_long", "must be at most {max_s|duration}, but is {value_s|duration}"),
    ("cause_unknown", "no cause was reported"),
    (
        "alert_no_quorum",
        "node {node} has no quorum: it cannot reach a majority of the voters. Its failover VMs stop, and it accepts no changes. \
         Check the power and the network of the other nodes, and run `holm check`",
    ),
    ("alert_quorum_back", "node {node} has contact with the majority of the cluster again"),
    ("alert_node_down", "node {node} is down. Check its power and its network, and run `holm check`"),
    (
        "alert_node_down_with_vms",
        "node {node} is down. Check its power and its network, and run `holm check`. These VMs wait for it: {vms}",
    ),
    ("alert_node_back", "node {node} is up again"),
    ("alert_node_removed", "node {node} was removed from the cluster"),
    (
        "alert_node_unusable",
        "node {node} has a fault, and accepts no new VMs: {cause}. Run `holm node show {node}`",
    ),
    ("alert_node_usable", "the fault of node {node} has cleared"),
    (
        "alert_disk_filling",
        "node {node} is low on disk space: {percent}% is used. Empty the trash, delete snapshots or images, or add storage. \
         `holm vm top --sort disk` lists the largest VMs",
    ),
    (
        "alert_cell_down",
        "cell {cell} is unreachable. Check the power and the link of its site, and run `holm cell show {cell}`. \
         It reconnects automatically. If the top has a new address, or either cluster was restored, run \
         `holm cell reconnect ADDRESS` in the cell. If its machines are lost, restore it on a new one with \
         `holm cell adopt CODE --replace {cell}`, or run `holm cell remove {cell}`",
    ),
    ("alert_cell_back", "cell {cell} is reachable again"),
    ("alert_cell_removed", "cell {cell} was removed"),
    ("alert_disk_has_space", "the disk of node {node} is less than {percent}% full"),
    ("alert_vm_failed", "VM {vm} has failed: {cause}. Run `holm vm show {vm}`"),
    ("alert_vm_failing_over", "VM {vm} is failing over: {cause}. Run `holm vm show {vm}`"),
    ("alert_vm_runs", "VM {vm} runs again, on node {node}"),
    ("alert_vm_stopped", "VM {vm} was stopped"),
    ("alert_vm_deleted", "VM {vm} was deleted"),
    ("alert_vm_unprotected", "VM {vm} has lost its second copy: {cause}. Run `holm vm copies show {vm}`"),
    ("alert_vm_protected", "VM {vm} has two current copies again"),
    ("alert_vm_not_replicated", "VM {vm} was changed to one copy"),
    (
        "alert_backup_too_old",
        "VM {vm} needs a backup: its last one is older than {max_age_s|duration}. Check the job that runs `holm vm backup`",
    ),
    (
        "alert_no_backup",
        "VM {vm} needs a backup: none is recorded. Run `holm vm backup`, or exempt the VM with the tag `{tag}`",
    ),
    (
        "alert_scheduled_backup_late",
        "VM {vm} needs a backup: it has none newer than {max_age_s|duration}. \
         Run `holm backup create {vm} --repository {repository}`, \
         and check its schedule with `holm backup schedule show {schedule}`",
    ),
    ("alert_backup_current", "VM {vm} has a current backup"),
    ("alert_backup_not_due", "VM {vm} needs no backup at present"),
    ("problem_of_node", "on node {node}, {causes|semicolons}"),
    (
        "problem_still_fenced",
        "the fence has not ended, because the node has not confirmed that its former failover VMs are off",
    ),
    ("problem_planned_absence", "node {node} is off for planned work"),
    (
        "problem_outage",
        "node {node} has lost mains power, and the VMs are off for a low battery. Run `holm cluster shutdown --status`",
    ),
    (
        "problem_vm_fits_nowhere",
        "VM {vm} is stuck, because no node fits. Run `holm vm explain {vm}` to see why",
    ),
    (
        "problem_vm_node_off",
        "VM {vm} is stuck: it should run, but its node {node} is off for planned work. Switch the node on, or stop the VM",
    ),
    ("problem_vm_cannot_write", "VM {vm} cannot rely on its disks on node {node}: {cause}"),
    (
        "problem_vm_disconnected",
        "VM {vm} is not connected to network `{network}` on node {node}. For the cause, run `holm node show {node}`",
    ),
    ("problem_start_is_slow", "node {node} has not started it yet ({step})"),
    ("problem_no_progress", "no progress was reported"),
    ("start_retried", "starting again after a failure"),
    ("problem_vm_waits", "VM {vm} is stuck: {cause}. Run `holm vm show {vm}`"),
    ("problem_restore_unfinished", "its restore is unfinished after a day"),
    ("problem_vm_not_ready", "VM {vm} is not ready: {cause}. Run `holm vm log {vm}`"),
    (
        "readiness_reboot",
        "{problem}. Holm is rebooting the guest (reboot {number} of at most {max} in 24 hours)",
    ),
    (
        "readiness_needs_target",
        "needs either `port` or `agent`. Only a port can have a `path` and an `address`",
    ),
    ("readiness_bad_port", "needs a port between 1 and 65535"),
    (
        "readiness_bad_path",
        "needs a path that begins with `/`, and has at most {max} visible ASCII characters",
    ),
    ("readiness_bad_address", "needs the guest's own address on a LAN, such as 192.168.1.20"),
    ("readiness_bad_time", "needs times between 1 second and 1 hour"),
    ("readiness_not_permanent", "needs `permanent` to notice a later failure or to reboot the guest"),
    ("readiness_many_reboots", "must allow at most {max} reboots"),
    ("problem_no_failover", "VM {vm} cannot fail over: {cause}"),
    ("problem_too_few_nodes", "failover needs at least {min} nodes. Add a node or a witness"),
    (
        "problem_of_cell",
        "cell {cell} reports problems: {headlines|semicolons}. Run `holm --in-cell {cell} check`",
    ),
    (
        "problem_cell_warnings",
        "cell {cell} reports warnings: {headlines|semicolons}. Run `holm --in-cell {cell} check`",
    ),
    ("problem_unnamed", "{count} not listed here"),
    ("problem_condition", "{node}: {condition}: {cause}"),
    (
        "problem_certificate_expiring",
        "the certificate for {name} expires within {days|count day}. \
         Renew it, and run `holm access web set {name} --certificate FILE --key FILE`",
    ),
    (
        "problem_certificate_expired",
        "the certificate for {name} has expired, so browsers refuse the web page. \
         Renew it, and run `holm access web set {name} --certificate FILE --key FILE`",
    ),
    (
        "problem_certificate_file_expiring",
        "the web certificate of node {node} expires within {days|count day}. \
         Renew the file that `web.certificate` names in its holmd.toml",
    ),
    (
        "problem_certificate_file_expired",
        "the web certificate of node {node} has expired, so browsers refuse it. \
         Renew the file that `web.certificate` names in its holmd.toml",
    ),
    (
        "problem_web_name_unserved",
        "node {node} cannot serve the web page at {url}: {cause}. \
         Free the port, or set the web name again with another `--port`",
    ),
    (
        "problem_web_settings",
        "node {node} cannot serve the web page with the `[web]` settings in its holmd.toml: {cause}",
    ),
    (
        "problem_cell_nodes_down",
        "cell {cell} has only {up} of {nodes} nodes up. Run `holm --in-cell {cell} node list`",
    ),
    (
        "problem_rollout_disk_lost",
        "node {node} lacked space, and has deleted the disks that rollout {rollout} kept in the trash for these VMs: {vms}. An \
         undo cannot bring them back. Free some space, and check the backups with `holm backup list`",
    ),
    (
        "problem_rollout_failed",
        "cell {cell} has a failed rollout: {cause}. Run `holm rollout status {rollout}`",
    ),
    (
        "problem_cell_ahead",
        "cell {cell} has a revision of site file {site} that this top has no record of, probably because the top was \
         restored. The cell stays unchanged until you start a new rollout. Compare your latest file with `holm rollout plan`",
    ),
    (
        "problem_cell_ignores_tokens",
        "cell {cell} has seen a later recovery of this top, and ignores its changes to tokens, projects, flavors and quotas. \
         Deleted tokens still work there. Run `holm cell leave` in that cell, join it again, and check its tokens",
    ),
    (
        "problem_target_failing",
        "alert target {target} is failing: {cause}. Run `holm alert target show {target}`",
    ),
    (
        "problem_address_taken",
        "VM {vm} has lost its address {address} to node {node}. Exclude the range of the VMs in the LAN's DHCP server and \
         renew the host's lease, or run `holm network set {arguments}` and reboot the VM",
    ),
    (
        "problem_lan_mismatch",
        "VM {vm} may be cut off from its LAN: it uses {own}, but node {node} has {host} there. If the LAN has changed, \
         check that no other machine uses this range, run `holm network set {arguments}`, and reboot the VM",
    ),
    (
        "problem_lease_outdated",
        "VM {vm} may be cut off from its LAN: it started before the addresses of network `{network}` changed. Run `holm \
         vm reboot {vm}`",
    ),
    ("subnet_with_gateway", "{subnet} with the gateway {gateway}"),
    (
        "problem_cluster_open",
        "every account of a node's host can read all disks and control the cluster. Run `holm access close`",
    ),
    ("problem_causes", "{causes|semicolons}"),
    ("problem_ended", "this problem of {name} has ended"),
];
