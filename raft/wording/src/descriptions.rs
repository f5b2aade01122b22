//! Texts about the settings that a new VM takes from the description of another.

pub const TEXTS: &[(&str, &str)] = &[
    ("setting_left_out", "the VM did not get {setting}: {cause}"),
    ("its_ip_address", "its IP address {ip}"),
    ("its_mac_address", "its MAC address {mac}"),
    ("its_published_port", "its published port {port}"),
    ("its_extra_address", "its extra address {address}"),
    ("described_flavor_deleted", "flavor {flavor} was deleted. The VM keeps its sizes and extra specs"),
    ("described_node_removed", "the VM is no longer limited to one node, because that node was removed"),
    (
        "described_zone_deleted",
        "the VM is no longer limited to zone {zone}, because that zone does not exist",
    ),
    ("described_group_deleted", "the VM is in no server group, because its group was deleted"),
    ("described_vm_deleted", "the VM did not get {option} {vm}, because that VM was deleted"),
    (
        "described_network_deleted",
        "the VM did not get its interface {mac}, because the network is no longer available",
    ),
    (
        "described_security_group_deleted",
        "the interface on network {network} did not get the security groups that were deleted",
    ),
    (
        "described_interface_unfiltered",
        "the interface on network {network} allows all connections, because its security groups were deleted",
    ),
    (
        "described_instance_id_taken",
        "the VM has a new cloud-init instance id, because VM {vm} has the old one",
    ),
    ("described_without_failover", "the VM is pinned and has one copy of its disks: {cause}"),
    (
        "move_settings_changed",
        "these settings of the VM were changed during the move: {settings}. Repeat the move",
    ),
    (
        "copy_without_placement",
        "a copy of a VM does not get --node, --group, --same-host or --different-host",
    ),
    ("copy_without_published_port", "a copy of a VM does not get the published port {port}"),
    ("copy_without_extra_address", "a copy of a VM does not get the extra address {address}"),
];
