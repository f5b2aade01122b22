//! Texts about the destination of a migration, and about drains that migrate.

pub const TEXTS: &[(&str, &str)] = &[
    ("no_other_node", "the cluster has no other node"),
    ("no_destination", "no node can take the VM ({reasons|semicolons})"),
    ("destination_refused", "{node}: {reason}"),
    (
        "destination_required",
        "the VM is tied to node `{node}`, so it migrates only to a node that you name with `--node`. To allow any node, run \
         `holm vm set NAME --any-node`",
    ),
    ("obstacle_device", "the guest uses a passed-through device ({devices}), whose state cannot be copied"),
    ("obstacle_simulated_destination", "the node only simulates VMs, but this VM has a real guest"),
    ("obstacle_simulated_source", "the node runs real guests, but this VM is simulated"),
    ("obstacle_architecture", "the node's architecture is {found}, but the guest runs on {needed}"),
    (
        "obstacle_address_width",
        "the node's CPU has {found} physical address bits, but the guest was booted with {needed}",
    ),
    ("obstacle_nested_state", "the KVM of node `{node}` cannot save the state of a running guest"),
    ("obstacle_cpu_vendor", "the node's CPU vendor is {found}, but the guest runs on {needed}"),
    ("obstacle_cpu_features", "the node's CPU lacks features that the running guest has: {features}"),
    (
        "obstacle_faulty_sender",
        "the guest runs on Cloud Hypervisor {version}, whose live migration can damage its data",
    ),
    (
        "obstacle_vmm_older",
        "the node has Cloud Hypervisor {found}, which is older than {source}, on which the guest runs. Upgrade it first",
    ),
    (
        "obstacle_vmm_too_new",
        "the node has Cloud Hypervisor {found}, which is more than {max} releases newer than {source}, on which the guest runs",
    ),
    ("obstacle_network", "the node cannot connect guests to network `{network}`"),
    ("migration_source_down", "the source node `{node}` is down"),
    ("migration_destination_down", "the destination node `{node}` is down"),
    ("migration_destination_draining", "the destination node `{node}` is being drained"),
    ("migration_stop_overdue", "the VM did not stop in time, so its disks could not be copied"),
    ("move_obstructed", "the VM cannot move to node `{node}`: {obstacle}"),
    ("move_cannot_migrate", "the VM cannot migrate now. `holm vm migrate NAME --dry-run` shows why"),
    ("move_pinned", "the VM is pinned. Add --migrate, or use `holm vm migrate`"),
    ("drain_pinned_vm", "the VM is pinned"),
    ("drain_needs_migrations", "the cluster's version has no migrations. Run `holm cluster upgrade`"),
    ("drain_node_down", "node `{node}` is down"),
    ("drain_stopped_vm", "the drain stopped the VM, which starts again when the node is uncordoned"),
    ("drain_migration_cancelled", "its migration was cancelled by {by}"),
    ("drain_migrations_failed", "its migration failed {count} times. The last reason was: {reason}"),
    ("drain_see_operation", "see `holm operation show {operation}`"),
];
