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
        "described_port_closed",
        "the VM did not get the published port {port} of that interface. Publish it again on the new one",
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
    (
        "vm_incomplete",
        "VM {vm} stays off, because it lacks {parts}. {advice}. To let it start as it is, run `holm vm accept-loss {vm}`",
    ),
    (
        "vm_has_identity_of",
        "VM {vm} stays off while VM {original} exists. It has the same host name, SSH host keys and network settings, \
         because it has no seed. To start it without a network and change them, first run `holm vm set {vm} --no-network`",
    ),
    ("restored_vm_held", "The disks are restored, but {cause}"),
    ("missing_parts_accepted", "the VM may start without its missing parts"),
    ("its_network", "its network {network}"),
    ("its_interface", "the network of its interface {mac}"),
    ("its_security_group", "a security group of its interface on network {network}"),
    ("its_server_group", "its server group"),
    ("its_volume", "its volume {volume}"),
    ("its_deleted_volume", "a volume that was deleted"),
    ("its_image_file", "the file of image {image}, which it boots from"),
    ("its_volume_data", "the data of its volume {volume}"),
    (
        "advice_attach_network",
        "If the network is gone, create it again. To get the VM's addresses and published ports back too, delete the VM, and restore a backup \
         from before it lacked the network. For a new interface, run `holm vm interface attach {vm} {network}`",
    ),
    (
        "advice_attach_interface",
        "Choose a network, and run `holm vm interface attach {vm} NETWORK --mac {mac}`",
    ),
    (
        "advice_set_security_groups",
        "Give all its groups to `holm vm interface set {vm} {network} --security-group GROUP`",
    ),
    (
        "advice_server_group",
        "Only a new VM can join a group, so create the group, delete the VM, and restore a backup from before it lacked the group",
    ),
    ("advice_attach_volume", "Make the volume available, and run `holm vm attach {vm} {volume}`"),
    (
        "advice_attach_deleted_volume",
        "If `holm trash list` shows the volume, restore it, and run `holm vm attach {vm} VOLUME`",
    ),
    ("advice_volume_data", "Restore a backup from `holm backup list --vm {vm}` that has the volume"),
    ("advice_import_boot_image", "Import the same file again, and run `holm vm start {vm}`"),
];
