//! Texts about the cluster, its recovery and its projects.

pub const TEXTS: &[(&str, &str)] = &[
    ("token_expiry_checked", "the expiry of tokens was checked"),
    ("clock_moved", "by {seconds} s, to match the leader's clock"),
    ("cluster_exists", "the cluster `{cluster}` already exists"),
    ("unknown_version", "must be at most {max}, but is {version}"),
    ("no_cluster", "there is no cluster yet. Run `holmd init` first"),
    ("cluster_upgraded", "to cluster version {version}"),
    ("leader_term", "term {term}"),
    ("policy_changed", "the cluster policy changed during this request"),
    ("not_frozen", "the cluster is not frozen"),
    ("freeze_cancelled", "the freeze was cancelled. Leases return to their normal length"),
    ("freeze_length", "for {seconds} s"),
    ("freeze_over", "that freeze has already ended"),
    ("freeze_not_cancelled", "that freeze has not been cancelled"),
    ("freeze_leases_ended", "all leases that the freeze extended have ended"),
    ("generation_began", "generation {generation}, from {source} at revision {revision}"),
    ("node_named", "node `{name}`"),
    ("backup_of", "the backup of {taken_at}"),
    ("vm_runs_as_orphan_v4", "VM `{vm}` already runs on node `{node}`. Shut it down there first"),
    (
        "vm_may_run_elsewhere_v4",
        "VM `{vm}` may run on these nodes, which have not reported since the recovery: {nodes}",
    ),
    (
        "placement_uncertain",
        "the VM was waiting for a node when the cluster lost changes, so it may run on one already. If `holm node \
         orphans` does not list the VM, start it",
    ),
    ("advice_stop_orphan", "Shut the VM down there first"),
    (
        "vm_runs_as_orphan",
        "VM `{vm}` already runs on node `{node}`, where a change that the cluster has lost placed it. See `holm node \
         orphans`. {advice}",
    ),
    (
        "vm_may_run_elsewhere",
        "changes were lost when the cluster was recovered, and VM `{vm}` may run on node `{node}`, which has not \
         reported since. {advice}",
    ),
    ("more_nodes_unreported", "{risk}. `holm check` lists {count} more that must report"),
    (
        "advice_await_report",
        "The node is up, so try again in a few seconds. If it still does not report, upgrade holmd on `{node}` and \
         read its log with `journalctl -u holmd`",
    ),
    (
        "advice_start_or_remove",
        "Start that machine and run `holmd recover --follow` on it if its daemon asks for that. If it is permanently \
         off, run `holm node remove {node} --confirm-node-off`",
    ),
    ("orphan_running", "{origin}. The VM is running"),
    ("orphan_stopped", "{origin}. The VM is off"),
    ("orphan_unverified", "not verified since the recovery, so Holm assumes that the VM is running"),
    ("orphan_of_lost_entry", "placed at epoch {epoch} by a change that this cluster has lost"),
    (
        "orphan_deleted_meanwhile",
        "placed at epoch {epoch} before this cluster lost changes, and deleted while this node was unreachable",
    ),
    ("orphan_of_former_node", "placed at epoch {epoch}, when this host was another node"),
    ("orphan_of_other_cluster", "placed by cluster {cluster} at its epoch {epoch}"),
    ("too_many_projects", "the cluster has reached its limit of {max} projects. Delete one first"),
    ("default_project_stays", "`default` cannot be deleted, because every request without a project uses it"),
    ("user_vm", "VM {name}"),
    ("user_group", "server group {name}"),
    ("user_image", "image {name}"),
    ("user_volume", "volume {name}"),
    ("user_network", "network {name}"),
    ("user_keypair", "key pair {name}"),
    ("user_access_token", "access token {name}"),
    ("user_quota", "its quota"),
];
