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
    described_port_closed(port);
    described_security_group_deleted(network);
    described_interface_unfiltered(network);
    described_instance_id_taken(vm);
    described_without_failover(cause);
    move_settings_changed(settings);
    copy_without_placement();
    copy_without_published_port(port);
    copy_without_extra_address(address);
    vm_incomplete(vm, parts, advice);
    vm_has_identity_of(vm, original);
    restored_vm_held(cause);
    missing_parts_accepted();
    its_network(network);
    its_interface(mac);
    its_security_group(network);
    its_server_group();
    its_volume(volume);
    its_deleted_volume();
    its_volume_data(volume);
    its_image_file(image);
    advice_attach_network(vm, network);
    advice_attach_interface(vm, mac);
    advice_set_security_groups(vm, network);
    advice_server_group();
    advice_attach_volume(vm, volume);
    advice_attach_deleted_volume(vm);
    advice_volume_data(vm);
    advice_import_boot_image(vm);
}
