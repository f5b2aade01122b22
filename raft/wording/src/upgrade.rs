//! Texts about upgrades from release archives.

pub const TEXTS: &[(&str, &str)] = &[
    (
        "problem_vm_needs_restart",
        "VM {vm} still runs on Cloud Hypervisor {version}, which can lose data. To move it to the new hypervisor, run `holm vm \
         reboot {vm}`. A reboot from within the guest is not enough",
    ),
    (
        "problem_vm_needs_hypervisor",
        "VM {vm} runs on Cloud Hypervisor {version}, which can lose data. Node {node} has no better one yet, and `holm check` shows \
         why. When it has one, reboot the VM with Holm",
    ),
    ("problem_hypervisor_kept", "node {node} starts VMs on Cloud Hypervisor {version}, because {cause}"),
    (
        "problem_hypervisor_faulty",
        "node {node} starts VMs on Cloud Hypervisor {version}, which can lose data. Install a later release, or run `holmd \
         install-hypervisor` there and follow its advice. If `hypervisor.binary` in holmd.toml names that version, remove the setting",
    ),
    ("problem_release_incomplete", "node {node} lacks a part of its release: {cause}"),
    (
        "upgrade_running",
        "an upgrade to {release} is running. Follow it with `holm cluster upgrade --follow`, or end it with `holm cluster \
         upgrade --cancel`",
    ),
    ("upgrade_not_running", "no upgrade is running. `holm cluster upgrade --status` shows the latest one"),
    (
        "upgrade_committing",
        "the nodes are already making the release permanent. Wait for the end with `holm cluster upgrade --follow`",
    ),
    ("upgrade_node_failed", "on node `{node}`, {reason}"),
    (
        "upgrade_not_staged",
        "node `{node}` has not unpacked and checked the release. Check the log of holmd there",
    ),
    (
        "upgrade_not_ready",
        "node `{node}` has not confirmed that the new release works. Check the log of holmd there",
    ),
    (
        "upgrade_not_committed",
        "node `{node}` has not made the release permanent. Check the log of holmd there",
    ),
    (
        "upgrade_not_raised",
        "the cluster version was not raised, although all nodes have the release. Run `holm cluster upgrade`",
    ),
    ("upgrade_migration_running", "VM `{vm}` is still migrating from or to node `{node}`"),
    (
        "upgrade_new_condition",
        "node `{node}` has the new problem {condition} with the new release: {message}",
    ),
    (
        "upgrade_hypervisor_changed",
        "node `{node}` uses a different hypervisor with the new release. See `holm node show {node}`",
    ),
    (
        "upgrade_guest_stopped",
        "VM `{vm}` has failed, was restarted or could not be controlled while node `{node}` ran the new release",
    ),
    ("upgrade_cluster_recovered", "the cluster was recovered from a state in which the upgrade was running"),
    (
        "problem_release_abandoned",
        "release {release} kept crashing on node `{node}`, which has returned to its earlier release. Install a corrected \
         release. To end this alert without one, remove /opt/holm/fallback.json on that host",
    ),
    (
        "problem_upgrade_failed",
        "the upgrade to {release} has failed: {reason}. `holm cluster upgrade --status` shows the release of each node. To end \
         this alert, run `holm cluster upgrade --cancel`",
    ),
];
