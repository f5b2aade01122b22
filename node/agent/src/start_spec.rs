//! Translates a VM's record into the specification of a run, for a start and for the receiver of a migration.

use std::path::PathBuf;

use holm_model::image::{Image, ImageKind};
use holm_model::vm::{GuestProfile, Vm};
use holm_model::{Epoch, State, guests};
use holm_node_base::app::App;
use holm_vmm::boot_helper::Grub;
use holm_vmm::hypervisor::{Boot, DiskFormat, Error, Extras, Nic, Seed, StartSpec};
use holm_vmm::lease::Lease;
use holm_vmm::pci::PciAddress;

use super::{guest_hardware, host_parts, usb};

/// The VM's own image, and the one that a rescue boots in its place.
pub struct Boots {
    pub own: Boot,
    pub rescue: Option<Boot>,
    /// The files of the VM's ISOs, by drive.
    pub isos: [Option<PathBuf>; 2],
    pub initramfs: Option<PathBuf>,
}

/// The specification of the record's run, with the CPUs and devices of its claim.
pub fn build(
    app: &App,
    state: &State,
    record: &Vm,
    epoch: Epoch,
    boots: Boots,
    nics: Vec<Nic>,
    lease: Option<Lease>,
) -> Result<StartSpec, Error> {
    let (vm, run, size) = (record.id, record.power.run, record.spec.size);
    let hardware = guest_hardware::wanted(state, record, Vec::new())?;
    let [iso, second_iso] = boots.isos;
    let installs_without_grub = begins_installation(record) && Grub::find().is_err();
    Ok(StartSpec {
        vm,
        name: record.name.clone(),
        epoch,
        run,
        vcpus: size.vcpus,
        memory_mib: size.memory_mib,
        disk_gib: size.disk_gib,
        boot: boots.own,
        cmdline: record.spec.cmdline.clone(),
        lease,
        cpu_affinity: host_parts::affinity(state, app.raft.node_id(), record),
        pci_devices: pci_devices(record)?,
        volumes: hardware.shared_volumes,
        local_volumes: hardware.local_volumes,
        profile: record.spec.profile,
        host: guest_hardware::host_size(state, app.raft.node_id()),
        hyperv: guest_hardware::needs_hyperv(state, record),
        rescue: boots.rescue,
        nics,
        seed: seed(state, record),
        cluster: Some(app.raft.identity().cluster),
        start_order: record.spec.policies.start_order,
        again: app.is_allowed_again(vm, run),
        is_replicated: record.mirror.is_some(),
        keeps_root_disk: !holm_model::disk_faults::may_create_root_disk(state, record),
        extras: Extras {
            iso,
            second_iso,
            has_screen: record.spec.has_screen,
            initramfs: boots.initramfs,
            has_no_seed: record.spec.has_no_seed,
            needs_boot_helper: guests::needs_boot_helper(state, record) && !installs_without_grub,
            has_guest_agent: guests::has_guest_agent(state, record),
            usb: usb::wanted(state, record, app.raft.node_id()),
            smbios: record.spec.smbios.clone(),
            limits: record.spec.limits.as_deref().copied().unwrap_or_default(),
            has_one_socket: record.spec.has_one_socket,
        },
    })
}

/// The way to boot `image` from its file `source`. `kernel` is the file of a separate kernel.
pub fn boot(image: &Image, source: PathBuf, kernel: Option<PathBuf>) -> Boot {
    match (image.kind, &image.disk) {
        (ImageKind::Kernel, _) => Boot::Kernel { kernel: source },
        (ImageKind::RawDisk, _) | (_, Some(_)) => Boot::Disk { source, format: DiskFormat::Raw, kernel },
        // An image from a release that booted the uploaded file itself.
        (ImageKind::Qcow2Disk, None) => Boot::Disk { source, format: DiskFormat::Qcow2, kernel },
    }
}

/// The seed for the guest's cloud-init. A VM from before there were networks and keys gets none: its guest would take
/// itself for a new machine, and set itself up once more.
fn seed(state: &State, vm: &Vm) -> Option<Seed> {
    // A rescue with the VM's own image can mount the root disk by mistake, so only another system gets a seed.
    let digest = |image| state.images.get(&image).map(|image| &image.sha256);
    if vm.spec.has_no_seed && vm.rescue.is_none_or(|rescue| digest(rescue.image) == digest(vm.spec.image)) {
        return None;
    }
    let (given, ports) = (state.seeds.get(&vm.id), state.ports_of(vm.id));
    // A rescue keeps the instance id, so cloud-init changes nothing if the guest mounts the VM's own root disk by mistake.
    let runs_user_data = !vm.skips_user_data() && vm.rescue.is_none();
    (given.is_some() || !ports.is_empty()).then(|| Seed {
        instance_id: vm.origin.as_ref().and_then(|origin| origin.instance_id),
        macs: (0..)
            .zip(ports)
            .map(|(position, port)| (port.tap_index(position), port.mac.to_string()))
            .collect(),
        ssh_keys: given.map(|given| given.ssh_keys.clone()).unwrap_or_default(),
        user_data: given.and_then(|given| given.user_data.clone()).filter(|_| runs_user_data),
        password_hash: given.and_then(|given| given.password_hash.clone()),
        has_boot_hook: vm.spec.profile == GuestProfile::Current,
        sends_mac_to_dhcp: vm.spec.profile == GuestProfile::Current,
    })
}

/// The PCI devices of the VM's claim, as the hypervisor takes them.
fn pci_devices(record: &Vm) -> Result<Vec<PciAddress>, Error> {
    let devices = record.claim.iter().flat_map(|claim| &claim.parts.devices);
    devices.map(|device| device.parse().map_err(|error| Error::Refused(format!("{error}")))).collect()
}

/// A blank disk needs no helper. Later starts require it, or the installer could boot instead of the installed system.
fn begins_installation(record: &Vm) -> bool {
    record.spec.has_screen && record.installer().is_some() && record.rescue.is_none() && !record.root.exists
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_blank_disk_can_start_without_the_helper() {
        let mut vm = crate::test_vm::record(holm_model::NodeId(1));
        vm.spec.has_screen = true;
        assert!(!begins_installation(&vm));
        vm.iso = Some(vm.spec.image);
        assert!(begins_installation(&vm));
        vm.root.exists = true;
        assert!(!begins_installation(&vm));
    }
}
