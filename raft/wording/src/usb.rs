//! Texts about the USB devices of hosts, and about the SMBIOS identity of VMs.

pub const TEXTS: &[(&str, &str)] = &[
    (
        "usb_selector_missing",
        "is required, unless you give a serial number or a port. `holm usb list` shows all three",
    ),
    ("usb_id_invalid", "must be the hexadecimal ids of the vendor and the product, such as 04b8:0e15"),
    (
        "usb_port_invalid",
        "must be PORT or NODE=PORT, with a port such as 0000:00:14.0/3.2 from `holm usb list`, but is `{port}`",
    ),
    ("usb_list_too_long", "must have at most {max} items"),
    ("too_many_usb_devices", "a cluster can have at most {max} named USB devices"),
    (
        "usb_assigned",
        "USB device `{device}` is assigned to VM `{vm}`, and only one VM can have it. To free it, run \
         `holm vm set {vm} --remove-usb {device}`",
    ),
    ("usb_not_assigned", "VM `{vm}` does not have the USB device `{device}`"),
    ("user_usb_device", "USB device {name}"),
    ("problem_vm_usb", "VM {vm} has a problem with a USB device: {causes|sentences}"),
    (
        "usb_missing",
        "`{device}` is not plugged into node {node}. Plug it in, or look for it with `holm usb list`",
    ),
    (
        "usb_ambiguous",
        "several devices on node {node} match `{device}`, and Holm does not choose between them. Unplug one, or name the \
         device by its serial number or its port from `holm usb list`",
    ),
    ("usb_refused", "Holm does not take `{device}` from node {node}, because {reason}"),
    ("usb_failed", "`{device}` could not be attached: {cause}. Holm keeps trying"),
    ("usb_at_next_start", "the VM gets `{device}` at its next start. Run `holm vm reboot {vm}`"),
    ("usb_is_hub", "it is a hub"),
    ("usb_is_disk_in_use", "the host has mounted it or uses it as a disk"),
    ("usb_is_network_adapter", "it is a network adapter of the host"),
    ("usb_is_ups", "it is a UPS"),
    ("usb_is_open", "a program on the host uses it"),
    ("usb_is_in_other_vm", "another VM has it under another name"),
    ("node_without_usb", "the node lacks these USB devices of the VM: {devices|names}"),
    (
        "obstacle_usb",
        "the guest uses these USB devices of its host, which allows only a cold migration: {devices|names}",
    ),
    ("obstacle_cd", "the guest has a CD, which allows only a cold migration until you eject it"),
    (
        "obstacle_paused_controller",
        "a paused guest cannot release its USB controller, which allows only a cold migration until you resume it",
    ),
    (
        "obstacle_held_controller",
        "the guest does not release its USB controller, for example because it is in its firmware, which allows only a \
         cold migration",
    ),
    (
        "live_migration_obstacle",
        "VM `{vm}` cannot migrate while it runs: {obstacle}. Run `holm vm migrate {vm} --cold`",
    ),
    ("its_usb_device", "its USB device {device}"),
    ("usb_deleted", "the project no longer has that device"),
    ("copy_without_usb_device", "a copy of a VM does not get the USB device {device}"),
    ("smbios_uuid_invalid", "must be a UUID such as 6e51303b-7a0c-4f5e-9d2a-0b1c2d3e4f50"),
    ("smbios_taken", "VM `{vm}` already has this SMBIOS UUID or serial number"),
    ("its_smbios_identity", "its SMBIOS identity"),
    ("copy_without_smbios", "a copy of a VM gets a new SMBIOS identity"),
    (
        "move_target_without_smbios",
        "the VM has an SMBIOS identity, which the new cell does not support yet. Upgrade that cell's nodes, and run \
         `holm cluster upgrade` there",
    ),
];
