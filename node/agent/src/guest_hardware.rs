//! Translates a VM's record into the hardware that the hypervisor gives to its guest.

use holm_model::port::Mac;
use holm_model::resources::ResourceClass;
use holm_model::vm::{GuestProfile, Vm};
use holm_model::volume::VolumeLock;
use holm_model::{NodeId, State};
use holm_vmm::hypervisor::{Error, HostSize, LocalVolume, Nic, SharedVolume, WantedHardware};

/// The vCPUs, memory, disks and interfaces that the record asks for. `nics` are the taps that this host has made for them.
pub fn wanted(state: &State, vm: &Vm, nics: Vec<Nic>) -> Result<WantedHardware, Error> {
    let size = vm.spec.size;
    let (mut shared_volumes, mut local_volumes) = (Vec::new(), Vec::new());
    for &id in &vm.spec.volumes {
        let volume = state.volumes.get(&id);
        let volume =
            volume.ok_or_else(|| Error::Refused(format!("the VM's volume {id} no longer exists")))?;
        let name = volume.name.clone();
        match state.disk_of_volume(id) {
            Some(disk) => {
                let kept_serial = volume.kept_serial.clone();
                local_volumes.push(LocalVolume { id, name, size_gib: disk.size_gib, kept_serial });
            }
            None => shared_volumes.push(SharedVolume {
                id,
                name,
                path: volume.path.clone().into(),
                read_only: volume.read_only,
                reserved: volume.lock == VolumeLock::PersistentReservation,
            }),
        }
    }
    let (vcpus, memory_mib, disk_gib) = (size.vcpus, size.memory_mib, size.disk_gib);
    let interfaces = macs(state, vm);
    let missing_volumes = Vec::new();
    Ok(WantedHardware {
        vcpus,
        memory_mib,
        disk_gib,
        shared_volumes,
        local_volumes,
        missing_volumes,
        interfaces,
        nics,
    })
}

/// The MAC addresses of the VM's ports.
pub fn macs(state: &State, vm: &Vm) -> Vec<Mac> {
    state.ports_of(vm.id).iter().map(|port| port.mac).collect()
}

/// The largest VM that the node accepts, including an administrator's overrides.
pub fn host_size(state: &State, node: NodeId) -> HostSize {
    let inventory = state.inventory_of(node);
    let largest = |class| inventory.get(&class).map_or(0, |offer| offer.max_unit.min(offer.capacity()));
    HostSize {
        vcpus: largest(ResourceClass::Vcpu).try_into().unwrap_or(u32::MAX),
        memory_mib: largest(ResourceClass::MemoryMb),
    }
}

/// Whether the VM's image is marked as Windows, with the property that OpenStack uses.
pub fn needs_hyperv(state: &State, vm: &Vm) -> bool {
    vm.spec.profile == GuestProfile::Current && holm_model::guests::is_windows(state, vm)
}

/// Whether the network interfaces get a queue pair for each vCPU. Cloud Hypervisor delivers packets to all queues,
/// including those that the guest does not use. Linux uses all of them, but Windows does so only if it is configured to.
pub fn has_multi_queue_nics(state: &State, vm: &Vm) -> bool {
    vm.spec.profile == GuestProfile::Current && vm.spec.size.vcpus > 1 && !needs_hyperv(state, vm)
}
