//! Texts about whether a node may go off.

pub const TEXTS: &[(&str, &str)] = &[
    ("off_safe", "you can switch node `{node}` off"),
    ("off_after_maintenance", "run `holm node maintenance {node} on` before you switch node `{node}` off"),
    ("off_not_needed", "node `{node}` is down, and the cluster can work without it"),
    ("off_unsafe", "you must leave node `{node}` on"),
    ("off_needed", "node `{node}` is down, but the cluster needs it. Start it again"),
    ("off_would_be_safe", "you could switch node `{node}` off in a maintenance with these options"),
    ("off_would_be_unsafe", "you would have to leave node `{node}` on"),
    ("off_state_outdated", "the cluster state may be outdated, so the effect is unknown. Run `holm check`"),
    (
        "off_still_votes",
        "a removed node still votes, and the majority may depend on it. Leave its machine on, and start \
         the nodes that are down. Then repeat the removal on a member until this message no longer \
         appears",
    ),
    (
        "off_too_few_voters",
        "the cluster has only {voters|count voter}. Without `{node}`, the cluster has no majority, and \
         all failover VMs stop. Add a node, or a witness with `holmd join --witness`",
    ),
    (
        "off_voter_down",
        "the voter `{voter}` is down. Without `{node}`, the cluster has no majority, and all failover VMs \
         stop. Start `{voter}` first",
    ),
    (
        "off_witness_down",
        "the witness `{witness}` is down. Without `{node}`, the cluster has no majority, and all failover \
         VMs stop. Start `{witness}` first",
    ),
    (
        "off_voter_in_maintenance",
        "the voter `{voter}` is in maintenance, and the majority needs it while `{node}` is off. Run \
         `holm node maintenance {voter} off` first",
    ),
    (
        "off_only_copy",
        "VM `{vm}` has its only current copy on `{node}`. Wait until `holm vm show {vm}` shows that its \
         other copy is current",
    ),
    (
        "off_guests",
        "{count|count VM} may still run on `{node}`, including {vms}. Wait until each has moved, or stop \
         it",
    ),
    ("off_orphan_runs", "a VM that the cluster does not manage runs on `{node}`. Stop it first"),
];
