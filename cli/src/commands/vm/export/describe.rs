//! Describes a VM for another hypervisor, including the parts that its files do not contain.

use holm_api::{Vm, VmBackup};

use crate::in_cell;
use crate::output::record::vm_export::{Boot, CloudInit, Description, Disk, Interface};

/// `omissions` are the parts that could not be saved.
pub fn describe(
    vm: &Vm,
    settings: &VmBackup,
    disks: Vec<Disk>,
    boot: Boot,
    omissions: Vec<String>,
) -> Description {
    let mut smbios = settings.smbios.clone().unwrap_or_default();
    smbios.uuid = smbios.uuid.or_else(|| Some(settings.id.to_string()));
    let image = settings.images.iter().find(|image| image.name == settings.vm.image);
    let interfaces = vm.ports.iter().map(|port| Interface {
        model: "virtio",
        mac: port.mac.clone(),
        network: port.network.clone(),
        ip: port.ip.clone(),
        ip6: port.ip6.clone(),
    });
    let instance_id = settings.instance_id.unwrap_or(settings.id);
    let not_included = [omissions, missing_data(vm, settings), missing_setup(vm, settings, &boot)].concat();
    Description {
        name: settings.vm.name.clone(),
        id: settings.id,
        taken_at: settings.taken_at.clone(),
        was_on: settings.was_on,
        paused_ms: settings.paused_ms,
        frozen: settings.frozen,
        architecture: "x86_64",
        os_type: image.and_then(|image| image.properties.get("os_type")).cloned(),
        vcpus: settings.vm.vcpus.unwrap_or(vm.flavor.vcpus),
        memory_mib: settings.vm.memory_mib.unwrap_or(vm.flavor.memory_mib),
        boot,
        disks,
        shared_volumes: settings.vm.volumes.clone(),
        interfaces: interfaces.collect(),
        smbios,
        cloud_init: has_seed(vm, settings).then_some(CloudInit { instance_id }),
        not_included,
    }
}

/// A node makes a seed only if it has something to put into it.
fn has_seed(vm: &Vm, settings: &VmBackup) -> bool {
    let request = &settings.vm;
    let has_data =
        !request.ssh_keys.is_empty() || request.user_data.is_some() || request.password_hash.is_some();
    !request.no_seed && (has_data || !vm.ports.is_empty())
}

fn missing_data(vm: &Vm, settings: &VmBackup) -> Vec<String> {
    let mut parts = Vec::new();
    if settings.disk_bytes.is_none() && vm.flavor.disk_gib > 0 {
        parts.push("The root disk, which the VM gets only at its first start.".to_owned());
    }
    for name in &settings.vm.volumes {
        let part = format!(
            "The shared volume `{name}`. Copy it from the path that `holm volume show {name}` prints."
        );
        parts.push(match &vm.cell {
            Some(cell) => in_cell::from_cell(&part, cell),
            None => part,
        });
    }
    parts.extend(vm.iso.iter().chain(&vm.second_iso).map(|iso| format!("The ISO `{}`.", iso.name)));
    let lists =
        [("snapshots", &vm.snapshots), ("USB devices", &settings.usb), ("PCI devices", &vm.pci_devices)];
    for (kind, names) in lists {
        if !names.is_empty() {
            parts.push(format!("The VM's {kind}: {}.", names.join(", ")));
        }
    }
    parts
}

fn missing_setup(vm: &Vm, settings: &VmBackup, boot: &Boot) -> Vec<String> {
    let firmware = match boot {
        Boot::Uefi => "The firmware. Boot the VM with UEFI, and without Secure Boot.",
        Boot::Helper => {
            "Holm's boot helper. Boot the VM with a BIOS, or with a UEFI boot entry if it was installed for UEFI."
        }
        Boot::Kernel { .. } => "A boot loader. The new hypervisor must boot the VM's kernel directly.",
    };
    let mut parts = vec![firmware.to_owned()];
    if has_seed(vm, settings) {
        parts.push("The cloud-init seed. If you attach a new one, keep the instance id.".to_owned());
    }
    if !vm.ports.is_empty() {
        parts.push("Networks, published ports and security groups. Keep the MAC addresses.".to_owned());
    }
    parts
}
