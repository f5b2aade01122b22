//! Makes from a [`StartSpec`] the JSON of `vm.create`, and the other data that the shim needs.

pub mod disk_limits;
mod platform;
pub mod screen;

use std::path::{Path, PathBuf};

use holm_model::VolumeId;
use holm_model::hypervisor_versions::release_of;
use holm_model::vm::{GuestProfile, Hardware};
use serde::{Deserialize, Serialize};

use self::platform::Platform;
use super::disks::{self, Disk};
use crate::confinement::shared_devices;
use crate::device_nodes::device_dir;
use crate::durable::FORMAT;
use crate::guest_agent;
use crate::hardware::Headroom;
use crate::host::VmmUser;
use crate::hypervisor::{Nic, PciAddress, StartSpec, VcpuAffinity};
use crate::migration::channel::OfferedController;
use crate::vm_dir::VmDir;

/// `spec.json`: everything the shim needs for one run, so that it drives the start alone.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RunSpec {
    pub version: u32,
    /// Its `nics` follow the interfaces that are attached and detached during the run.
    pub start: StartSpec,
    /// The body of `vm.create`.
    pub vm_config: VmConfig,
    pub vmm_binary: PathBuf,
    /// As the program prints it. 0.7.0 records none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub vmm_version: Option<String>,
    /// With a user, the VMM is confined.
    pub vmm_user: Option<VmmUser>,
    /// The device files for the guest's PCI devices.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub vfio_groups: Vec<PathBuf>,
    /// Host CPUs that the whole VMM runs on; anywhere when empty.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub vmm_cpus: Vec<u32>,
    /// The hardware after the latest change to the running guest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub changed: Option<Hardware>,
    /// Present if the guest arrives by live migration instead of booting.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub incoming: Option<Incoming>,
    /// For a run with a screen, its option ROM or the reason why there is none. The shim adds the devices to `vm_config`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub screen_rom: Option<Result<PathBuf, String>>,
}

/// A run that continues a guest from another node. Its `vm_config` supplies only the parts that refer to this host.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Incoming {
    /// The socket on which the VMM receives the guest.
    pub socket: PathBuf,
    /// The headroom with which the guest was booted.
    pub headroom: Headroom,
    /// Present if the guest gets a USB controller after its arrival.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub controller: Option<OfferedController>,
}

impl RunSpec {
    pub fn new(
        start: StartSpec,
        vm_config: VmConfig,
        vmm_binary: PathBuf,
        vmm_user: Option<VmmUser>,
    ) -> Self {
        let vmm_cpus = shared_cpus(&start).to_vec();
        Self {
            version: FORMAT,
            start,
            vm_config,
            vmm_binary,
            vmm_version: None,
            vmm_user,
            vfio_groups: Vec::new(),
            vmm_cpus,
            changed: None,
            incoming: None,
            screen_rom: None,
        }
    }

    /// Whether the run needs the workarounds that `cloud_hypervisor/v53.rs` lists.
    pub fn needs_v53_workarounds(&self) -> bool {
        self.vmm_version.as_deref().is_none_or(|version| release_of(version) < 55)
    }

    /// Whether the guest gets the controller even without a screen.
    pub fn needs_usb_controller(&self) -> bool {
        self.incoming
            .as_ref()
            .map_or(!self.start.extras.usb.is_empty(), |incoming| incoming.controller.is_some())
    }

    /// How far the guest can grow.
    pub fn headroom(&self) -> Headroom {
        self.incoming.as_ref().map_or_else(|| Headroom::of(&self.start), |incoming| incoming.headroom)
    }

    /// The hardware that the guest was last known to have.
    pub fn hardware(&self) -> Hardware {
        let started = self.start.hardware().as_hardware();
        // Earlier releases list no interfaces in `changed`.
        Hardware { interfaces: started.interfaces.clone(), ..self.changed.clone().unwrap_or(started) }
    }
}

/// The part of Cloud Hypervisor's `VmConfig` that Holm sends. Its defaults change between releases, so a setting that matters is
/// always sent.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct VmConfig {
    cpus: Cpus,
    memory: Memory,
    payload: Payload,
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    disks: Vec<Disk>,
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    rate_limit_groups: Vec<disk_limits::Group>,
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    net: Vec<Net>,
    /// Devices of the host, through VFIO.
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    devices: Vec<Device>,
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    user_devices: Vec<screen::UserDevice>,
    rng: Rng,
    #[serde(skip_serializing_if = "Option::is_none", default)]
    balloon: Option<Balloon>,
    #[serde(skip_serializing_if = "Option::is_none", default)]
    platform: Option<Platform>,
    #[serde(skip_serializing_if = "Option::is_none", default)]
    vsock: Option<Vsock>,
    serial: Console,
    console: Console,
    pub landlock_enable: bool,
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    landlock_rules: Vec<LandlockRule>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Cpus {
    boot_vcpus: u32,
    max_vcpus: u32,
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    affinity: Vec<VcpuAffinity>,
    #[serde(default)]
    kvm_hyperv: bool,
    #[serde(skip_serializing_if = "Option::is_none", default)]
    max_phys_bits: Option<u8>,
    /// Without it, a socket has as many cores as the guest has vCPUs at its boot.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    topology: Option<Topology>,
    #[serde(default = "is_on")]
    nested: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Topology {
    threads_per_core: u32,
    cores_per_die: u32,
    dies_per_package: u32,
    packages: u32,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Memory {
    /// Memory of the guest, in bytes.
    size: u64,
    /// Transparent huge pages: off for a tiny guest, where one for each region would be most of its memory.
    thp: bool,
    /// Whether the process of a screen can map it.
    #[serde(default)]
    shared: bool,
    /// Guest addresses for memory that is added later, in bytes.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    hotplug_size: Option<u64>,
    #[serde(default)]
    hotplug_method: HotplugMethod,
    /// Pages that are merged between guests reveal their content through timing.
    #[serde(default)]
    mergeable: bool,
    /// A guest takes the host's memory only when it uses it.
    #[serde(default)]
    prefault: bool,
}

/// ACPI is deprecated, but virtio-mem needs a driver that many guests lack. They would not get the memory.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
enum HotplugMethod {
    #[default]
    Acpi,
}

/// The value of a setting that the `spec.json` of 0.7.0 omits.
pub(super) fn is_on() -> bool {
    true
}

/// An empty balloon, through which the guest returns its free pages to the host.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Balloon {
    size: u64,
    free_page_reporting: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Vsock {
    cid: u32,
    socket: PathBuf,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Payload {
    #[serde(skip_serializing_if = "Option::is_none")]
    kernel: Option<PathBuf>,
    #[serde(skip_serializing_if = "Option::is_none")]
    firmware: Option<PathBuf>,
    #[serde(skip_serializing_if = "Option::is_none")]
    cmdline: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    initramfs: Option<PathBuf>,
}

/// The beginning of the device id of every network interface.
pub const NET_PREFIX: &str = "net-";

/// A network interface, without its MTU: Cloud Hypervisor would set that on the tap, which its user may not. It reads
/// the MTU from the tap.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Net {
    tap: String,
    mac: String,
    pub id: String,
    /// Counts receive and transmit queues separately.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    num_queues: Option<u32>,
    /// The PCI slot, unless the first free one will do.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub pci_device_id: Option<u8>,
    /// Without the offloads, the guest sends and receives each packet on its own.
    #[serde(default = "is_on")]
    offload_csum: bool,
    #[serde(default = "is_on")]
    offload_tso: bool,
    #[serde(default = "is_on")]
    offload_ufo: bool,
}

impl Net {
    /// An interface for `vm.add-net`. Its id cannot be that of another interface, even after a migration.
    pub fn added(nic: &Nic, vcpus: u32) -> Self {
        Self::new(nic.mac.replace(':', ""), nic, vcpus)
    }

    fn new(name: impl std::fmt::Display, nic: &Nic, vcpus: u32) -> Self {
        let num_queues = nic.is_multi_queue.then(|| 2 * vcpus.min(disks::MAX_QUEUES));
        Self {
            tap: nic.tap.clone(),
            mac: nic.mac.clone(),
            id: format!("{NET_PREFIX}{name}"),
            num_queues,
            pci_device_id: None,
            offload_csum: true,
            offload_tso: true,
            offload_ufo: true,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Device {
    path: PathBuf,
    id: String,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Rng {
    src: PathBuf,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Console {
    mode: String,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct LandlockRule {
    path: PathBuf,
    access: String,
}

/// The host CPUs that all vCPUs share, for the VMM as a whole. Repeated for each vCPU, the list of a large host would
/// make a request beyond the 51,200 bytes that Cloud Hypervisor takes.
pub fn shared_cpus(spec: &StartSpec) -> &[u32] {
    match spec.cpu_affinity.as_slice() {
        [first, others @ ..]
            if first.host_cpus.len() > 1
                && spec.cpu_affinity.len() == spec.vcpus as usize
                && others.iter().all(|other| other.host_cpus == first.host_cpus) =>
        {
            &first.host_cpus
        }
        // A CPU that one vCPU has for itself is not for the VMM's other threads.
        _ => &[],
    }
}

/// With less memory, transparent huge pages cost a guest more than they bring.
const THP_FROM_MIB: u64 = 512;

/// The configuration of a VM whose kernel and root disk lie in `dir`.
///
/// The serial port is a `Tty` because the shim gives the VMM a pseudo terminal of its own as standard
/// input and output: see `shim/console.rs`.
///
/// `landlock`: whether the kernel can keep the VMM to the files that it needs.
pub fn vm_config(
    spec: &StartSpec,
    dir: &Path,
    kernel: Option<&Path>,
    firmware: Option<&Path>,
    landlock: bool,
) -> VmConfig {
    let headroom = Headroom::of(spec);
    let is_current = spec.profile == GuestProfile::Current;
    let affinity = if shared_cpus(spec).is_empty() { spec.cpu_affinity.clone() } else { Vec::new() };
    let device = |address: &PciAddress| Device { path: address.sysfs(), id: format!("pci-{address}") };
    let group = disk_limits::Group::of(spec.extras.limits);
    let disks = disks::at_boot(spec, &VmDir::at(dir.to_owned()));
    VmConfig {
        cpus: Cpus {
            boot_vcpus: spec.vcpus,
            max_vcpus: headroom.max_vcpus,
            affinity,
            kvm_hyperv: spec.hyperv,
            max_phys_bits: None,
            topology: spec.extras.has_one_socket.then_some(Topology {
                threads_per_core: 1,
                cores_per_die: headroom.max_vcpus,
                dies_per_package: 1,
                packages: 1,
            }),
            nested: !spec.extras.limits.no_nested,
        },
        memory: Memory {
            size: spec.memory_mib << 20,
            thp: spec.memory_mib >= THP_FROM_MIB,
            shared: false,
            hotplug_size: headroom.hotplug_bytes(spec.memory_mib),
            hotplug_method: HotplugMethod::Acpi,
            mergeable: false,
            prefault: false,
        },
        payload: Payload {
            kernel: kernel.map(Path::to_owned),
            firmware: firmware.map(Path::to_owned),
            cmdline: spec.cmdline.clone().filter(|_| kernel.is_some()),
            initramfs: kernel
                .and(spec.extras.initramfs.as_ref())
                .map(|_| VmDir::at(dir.to_owned()).initramfs()),
        },
        disks: disks.into_iter().map(|disk| disk.limited(group.is_some())).collect(),
        rate_limit_groups: group.into_iter().collect(),
        net: spec.nics.iter().enumerate().map(|(number, nic)| Net::new(number, nic, spec.vcpus)).collect(),
        devices: spec.pci_devices.iter().map(device).collect(),
        user_devices: Vec::new(),
        rng: Rng { src: "/dev/urandom".into() },
        // A passed-through device keeps using the host pages that it was given, so they must never be discarded.
        balloon: (is_current && spec.pci_devices.is_empty())
            .then_some(Balloon { size: 0, free_page_reporting: true }),
        platform: Platform::of(spec),
        vsock: None,
        serial: Console { mode: "Tty".to_owned() },
        console: Console { mode: "Off".to_owned() },
        landlock_enable: landlock,
        landlock_rules: if landlock { landlock_rules(spec, dir, firmware) } else { Vec::new() },
    }
}

/// Landlock rules for the files that `vm.create` does not name.
fn landlock_rules(spec: &StartSpec, dir: &Path, firmware: Option<&Path>) -> Vec<LandlockRule> {
    let rule = |path: &Path, access: &str| LandlockRule { path: path.to_owned(), access: access.to_owned() };
    let mut rules = vec![rule(dir, "rw")];
    rules.extend(firmware.map(|path| rule(path, "r")));
    if spec.is_replicated {
        // This also covers the device nodes of volumes that are attached later.
        rules.push(rule(&device_dir(spec.vm), "rw"));
    }
    if !spec.pci_devices.is_empty() {
        rules.push(rule(Path::new("/dev/vfio"), "rw"));
    }
    if !spec.nics.is_empty() {
        rules.extend(tap_rules());
    }
    rules
}

fn tap_rules() -> [LandlockRule; 2] {
    // Cloud Hypervisor reads in sysfs whether a tap has several queues.
    [("/dev/net/tun", "rw"), ("/sys/devices/virtual/net", "r")]
        .map(|(path, access)| LandlockRule { path: path.into(), access: access.to_owned() })
}

impl VmConfig {
    /// Fixes the width of the guest's physical addresses, so that it stays the same on a host with a wider CPU.
    pub fn fix_address_width(&mut self, bits: u8) {
        self.cpus.max_phys_bits = Some(bits);
    }

    /// Adds the device through which the shim reaches the guest's agent.
    pub fn add_agent_device(&mut self, run_dir: &Path) {
        self.vsock = Some(Vsock { cid: guest_agent::CID, socket: guest_agent::socket(run_dir) });
    }

    /// Lets a confined VMM open its shared volumes, including those that are attached later.
    pub fn use_private_devices(&mut self, spec: &StartSpec, run_dir: &Path) {
        for volume in &spec.volumes {
            for disk in self.disks.iter_mut().filter(|disk| disk.id == disks::device_id(volume.id)) {
                disk.use_private_device(run_dir, volume.id);
            }
        }
        if self.landlock_enable {
            self.landlock_rules
                .push(LandlockRule { path: shared_devices::directory(run_dir), access: "rw".to_owned() });
        }
    }

    /// The disk of a volume that the guest has at its start.
    pub fn disk_of(&self, volume: VolumeId) -> Option<&Disk> {
        self.disks.iter().find(|disk| disk.id == disks::device_id(volume))
    }

    pub fn firmware(&self) -> Option<&Path> {
        self.payload.firmware.as_deref()
    }

    pub fn has_agent_device(&self) -> bool {
        self.vsock.is_some()
    }

    /// Lets a guest without interfaces get one later, if the host supports taps. A rule for a missing file fails the start.
    pub fn allow_taps(&mut self) {
        let rules = tap_rules();
        if self.landlock_enable && self.net.is_empty() && rules.iter().all(|rule| rule.path.exists()) {
            self.landlock_rules.extend(rules);
        }
    }
}

#[cfg(test)]
pub(crate) mod tests;
