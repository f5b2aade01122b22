//! Frozen texts about the cluster, its recovery and its projects.

pub const TEXTS: &[(&str, &str)] = &[
    ("clock_moved", "by {seconds} s, as the clock of the leader is"),
    ("cluster_exists", "the cluster `{cluster}` exists already"),
    ("unknown_version", "{version} is unknown: the highest is {max}"),
    ("no_cluster", "there is no cluster yet"),
    ("cluster_upgraded", "to cluster version {version}"),
    ("leader_term", "term {term}"),
    ("policy_changed", "the policy has changed since"),
    ("not_frozen", "the cluster is not frozen"),
    ("freeze_cancelled", "called off; leases become short again"),
    ("freeze_length", "for {seconds} s"),
    ("freeze_over", "that freeze is over"),
    ("freeze_not_cancelled", "that freeze was not called off"),
    ("freeze_leases_ended", "every lease that was longer for it has ended"),
    ("generation_began", "generation {generation}, from {source} at revision {revision}"),
    ("node_named", "node `{name}`"),
    ("backup_of", "the backup of {taken_at}"),
    (
        "vm_runs_as_orphan_v4",
        "VM `{vm}` runs on node `{node}` already, placed there by a change that this cluster has lost: see `holm node \
         orphans`. Shut it down there first",
    ),
    (
        "vm_may_run_elsewhere_v4",
        "changes were lost when the cluster was recovered, and VM `{vm}` may run on a node that has not reported \
         since: {nodes}. Start those machines or, for each that is off for good, type `holm node remove NODE \
         --confirm-node-off`",
    ),
    (
        "placement_uncertain",
        "it waited for a host when changes of the cluster were lost, and may run on one: see `holm node orphans`. If \
         it runs nowhere, start it",
    ),
    ("orphan_running", "{origin}; it runs"),
    ("orphan_stopped", "{origin}; it is off"),
    ("orphan_unverified", "not verified since the recovery, so Holm assumes that it runs"),
    ("orphan_of_lost_entry", "placed by an entry that this cluster has lost, at epoch {epoch}"),
    (
        "orphan_deleted_meanwhile",
        "placed before this cluster lost changes, and deleted while this host was away, at epoch {epoch}",
    ),
    ("orphan_of_former_node", "placed here when this host was another node, at epoch {epoch}"),
    ("orphan_of_other_cluster", "placed by cluster {cluster} at its epoch {epoch}"),
    ("too_many_projects", "at most {max} projects"),
    ("default_project_stays", "`default` is the project of all that names none; it stays"),
    ("user_vm", "VM {name}"),
    ("user_group", "server group {name}"),
    ("user_image", "image {name}"),
    ("user_volume", "volume {name}"),
    ("user_network", "network {name}"),
    ("user_keypair", "key pair {name}"),
    ("user_access_token", "access token {name}"),
    ("user_quota", "its quota"),
];
