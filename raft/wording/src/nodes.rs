//! Texts about nodes, aggregates and inventories.

pub const TEXTS: &[(&str, &str)] = &[
    ("address_of_other_node", "{address} is already the address of node `{node}`"),
    ("too_many_nodes", "the cluster has reached its limit of {max} nodes"),
    ("report_too_large", "has more than {max} conditions or resource classes"),
    ("two_hosts_report", "two hosts report as this node"),
    ("node_never_reported", "node `{node}` has not reported yet"),
    ("reason_without_cordon", "is allowed only with `enabled: false`"),
    (
        "uncordon_in_maintenance",
        "node `{node}` is in maintenance. End the maintenance with `holm node maintenance {node} off`",
    ),
    ("last_node", "the last node of a cluster cannot be removed"),
    ("no_other_node_up", "no other node is up. Start another node first"),
    ("user_isolated_nodes", "the scheduler policy (isolated nodes)"),
    ("node_up_with_vms", "node `{node}` is up and has VMs. Delete the VMs or switch the node off first"),
    ("disks_lost_with_node", "its node `{node}` was removed, and its disks are lost"),
    ("node_removed", "its node was removed"),
    ("taint_twice", "has `{key}` twice with the same effect"),
    ("invalid_address", "must have the form HOST:PORT, but is {address|quoted}"),
    ("replacement_name", "is `{name}`, but the token replaces node `{node}`. Join with `--name {node}`"),
    ("node_replaced", "replaces node {node_id}"),
    (
        "replaced_node_is_up",
        "node `{node}` is up, and only a node that is permanently off can be replaced. Switch it off, or remove it \
         with `holm node drain {node} --migrate` and `holm node remove {node}`",
    ),
    ("demoted_surplus", "no longer a voter, because the cluster has enough voters"),
    ("demoted_down", "no longer a voter, because the node does not respond"),
    ("promoted", "now one of {voters} voters"),
    ("node_not_draining", "node `{node}` is not being drained"),
    ("stays_cordoned", "the node stays cordoned"),
    ("draining", "draining"),
    ("maintenance_off_with_options", "and `drain` are allowed only with `on: true`"),
    ("node_not_in_maintenance", "node `{node}` is not in maintenance"),
    ("maintenance_for", "in maintenance: {reason}"),
    ("maintenance", "in maintenance"),
    ("node_uncordoned", "its node was uncordoned"),
    ("node_draining", "its node is being drained"),
    ("vm_cannot_leave", "VM `{vm}` is not on a node, or is already leaving it"),
    (
        "vm_disk_prevents_leaving",
        "VM `{vm}` cannot leave its node, because it would lose its local disk (`disk_loss: refuse`)",
    ),
    ("drain_of", "drain of {node}"),
    ("node_fenced", "its leases have ended, so its failover VMs move to other nodes"),
    ("vm_node_fenced", "its node `{node}` did not respond and was fenced"),
    ("disk_recreated", "{cause}. The VM's disk is recreated from its image"),
    (
        "node_unfenced",
        "the node had lost {lost|count VM}, found {found} of them on its host, and runs none of them",
    ),
    (
        "confirm_node_off",
        "is required. Confirm that the VM's node is switched off, because the VM could otherwise run twice",
    ),
    ("vm_not_placed", "VM `{vm}` is not on a node"),
    (
        "evacuated_node_is_up",
        "node `{node}` is up, so its VMs cannot be evacuated. Run `holm node drain {node}` instead",
    ),
    ("evacuated", "evacuated from `{node}`, which an operator confirmed to be off"),
    ("claims_exceed_capacity", "{class}: {claimed} claimed, {capacity} available"),
    (
        "inventory_below_claims",
        "{shortages|semicolons}. Existing VMs keep running, but the node accepts no new ones. Repair the host, or \
         move VMs to other nodes",
    ),
    (
        "identity_cloned",
        "two hosts report as this node, and each could take the other's lease and VMs. Switch off the copy. If the \
         cluster then refuses the other host, reboot it",
    ),
    ("too_many_aggregates", "the cluster has reached its limit of {max} aggregates. Delete one first"),
    ("node_added_and_removed", "contains node `{node}`, which the same request also adds"),
    ("node_not_in_aggregate", "contains node `{node}`, which is not in the aggregate"),
    (
        "node_in_other_zone",
        "contains node `{node}`, which aggregate `{aggregate}` already puts in another zone",
    ),
    ("invalid_host_limit", "must be a whole number between 1 and {max}, but is {value|quoted}"),
    (
        "invalid_multiplier",
        "must be a number between -{max} and {max} with at most three decimals, for example 1.5, but is \
         {value|quoted}",
    ),
    (
        "ratio_in_metadata",
        "has no effect. To overcommit, run `holm aggregate set-inventory AGGREGATE {class} --ratio RATIO`",
    ),
    ("unknown_multiplier", "does not belong to a weigher. The valid keys are {known}"),
    (
        "no_dedicated_cpus",
        "contains PCPU, but the node has no dedicated CPUs. Set `dedicated` under `[cpu]` in its holmd.toml",
    ),
    ("class_needs_total", "contains {class}, which the node does not have. Set its `total` too"),
    ("invalid_inventory", "is not valid for {class}: {problem}"),
    ("unit_is_zero", "min_unit, max_unit and step_size must be at least 1"),
    ("units_reversed", "min_unit is greater than max_unit"),
    ("ratio_out_of_range", "allocation_ratio must be above 0 and at most 1000"),
    ("pcpu_overcommitted", "allocation_ratio must be 1, because a dedicated CPU belongs to one VM"),
    (
        "pcpu_total",
        "cannot set the total of PCPU, which comes from `dedicated` under `[cpu]` in the holmd.toml of the node. To \
         withhold some of these CPUs, set `reserved`",
    ),
];
