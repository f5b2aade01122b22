//! Codes about the settings that a new VM takes from the description of another.

codes! {
    setting_left_out(setting, cause);
    its_ip_address(ip);
    its_mac_address(mac);
    its_published_port(port);
    its_extra_address(address);
    described_flavor_deleted(flavor);
    described_node_removed();
    described_zone_deleted(zone);
    described_group_deleted();
    described_vm_deleted(option, vm);
    described_network_deleted(mac);
    described_security_group_deleted(network);
    described_interface_unfiltered(network);
    described_instance_id_taken(vm);
    described_without_failover(cause);
    move_settings_changed(settings);
    copy_without_placement();
    copy_without_published_port(port);
    copy_without_extra_address(address);
}
