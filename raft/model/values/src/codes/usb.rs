//! Codes about the USB devices of hosts, and about the SMBIOS identity of VMs.

codes! {
    usb_selector_missing();
    usb_id_invalid();
    usb_port_invalid(port);
    usb_list_too_long(max);
    too_many_usb_devices(max);
    usb_assigned(device, vm);
    usb_not_assigned(device, vm);
    user_usb_device(name);
    problem_vm_usb(vm, causes);
    usb_missing(device, node);
    usb_ambiguous(device, node);
    usb_refused(device, node, reason);
    usb_failed(device, cause);
    usb_at_next_start(device, vm);
    usb_is_hub();
    usb_is_disk_in_use();
    usb_is_network_adapter();
    usb_is_ups();
    usb_is_open();
    usb_is_in_other_vm();
    node_without_usb(devices);
    obstacle_usb(devices);
    obstacle_cd();
    obstacle_paused_controller();
    obstacle_held_controller();
    live_migration_obstacle(vm, obstacle);
    its_usb_device(device);
    usb_deleted();
    copy_without_usb_device(device);

    smbios_uuid_invalid();
    smbios_taken(vm);
    its_smbios_identity();
    copy_without_smbios();
    move_target_without_smbios();
}
