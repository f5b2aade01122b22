//! Makes from a [`StartSpec`] the JSON of `vm.create`, and the other data that the shim needs.

use std::path::{Path, PathBuf};

use holm_model::vm::{GuestProfile, Hardware};
use serde::{Deserialize, Serialize};

use super::disks::{self, Disk};
use crate::device_nodes::device_dir;
use crate::durable::FORMAT;
use crate::hardware::Headroom;
use crate::host::VmmUser;
use crate::hypervisor::{Nic, PciAddress, StartSpec, VcpuAffinity};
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
    pub vmm_user: Option<VmmUser>,
    /// Host CPUs that the whole VMM runs on; anywhere when empty.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub vmm_cpus: Vec<u32>,
    /// The hardware after the latest change to the running guest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub changed: Option<Hardware>,
    /// Present if the guest arrives by live migration instead of booting.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub incoming: Option<Incoming>,
}

/// A run that continues a guest from another node. Its `vm_config` supplies only the parts that refer to this host.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Incoming {
    /// The socket on which the VMM receives the guest.
    pub socket: PathBuf,
    /// The headroom with which the guest was booted.
    pub headroom: Headroom,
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
            vmm_user,
            vmm_cpus,
            changed: None,
            incoming: None,
        }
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

/// The part of Cloud Hypervisor's `VmConfig` that Holm sends.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct VmConfig {
    cpus: Cpus,
    memory: Memory,
    payload: Payload,
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    disks: Vec<Disk>,
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    net: Vec<Net>,
    /// Devices of the host, through VFIO.
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    devices: Vec<Device>,
    rng: Rng,
    #[serde(skip_serializing_if = "Option::is_none", default)]
    balloon: Option<Balloon>,
    #[serde(skip_serializing_if = "Option::is_none", default)]
    platform: Option<Platform>,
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
    #[serde(skip_serializing_if = "std::ops::Not::not", default)]
    kvm_hyperv: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Memory {
    /// Memory of the guest, in bytes.
    size: u64,
    /// Transparent huge pages: off for a tiny guest, where one for each region would be most of its memory.
    thp: bool,
    /// Guest addresses for memory that is added later, in bytes.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    hotplug_size: Option<u64>,
}

/// An empty balloon, through which the guest returns its free pages to the host.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Balloon {
    size: u64,
    free_page_reporting: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Platform {
    system_uuid: String,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Payload {
    #[serde(skip_serializing_if = "Option::is_none")]
    kernel: Option<PathBuf>,
    #[serde(skip_serializing_if = "Option::is_none")]
    firmware: Option<PathBuf>,
    #[serde(skip_serializing_if = "Option::is_none")]
    cmdline: Option<String>,
}

/// The beginning of the device id of every network interface.
pub const NET_PREFIX: &str = "net-";

/// A network interface, without its MTU: Cloud Hypervisor would set that on the tap, which its user may not. It reads
/// the MTU from the tap.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Net {
    tap: String,
    mac: String,
    id: String,
    /// Counts receive and transmit queues separately.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    num_queues: Option<u32>,
}

impl Net {
    /// An interface for `vm.add-net`. Its id cannot be that of another interface, even after a migration.
    pub fn added(nic: &Nic, vcpus: u32) -> Self {
        Self::new(nic.mac.replace(':', ""), nic, vcpus)
    }

    fn new(name: impl std::fmt::Display, nic: &Nic, vcpus: u32) -> Self {
        let num_queues = nic.is_multi_queue.then(|| 2 * vcpus.min(disks::MAX_QUEUES));
        Self { tap: nic.tap.clone(), mac: nic.mac.clone(), id: format!("{NET_PREFIX}{name}"), num_queues }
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
    VmConfig {
        cpus: Cpus {
            boot_vcpus: spec.vcpus,
            max_vcpus: headroom.max_vcpus,
            affinity,
            kvm_hyperv: spec.hyperv,
        },
        memory: Memory {
            size: spec.memory_mib << 20,
            thp: spec.memory_mib >= THP_FROM_MIB,
            hotplug_size: headroom.hotplug_bytes(spec.memory_mib),
        },
        payload: Payload {
            kernel: kernel.map(Path::to_owned),
            firmware: firmware.map(Path::to_owned),
            cmdline: spec.cmdline.clone().filter(|_| kernel.is_some()),
        },
        disks: disks::at_boot(spec, &VmDir::at(dir.to_owned())),
        net: spec.nics.iter().enumerate().map(|(number, nic)| Net::new(number, nic, spec.vcpus)).collect(),
        devices: spec.pci_devices.iter().map(device).collect(),
        rng: Rng { src: "/dev/urandom".into() },
        // A passed-through device keeps using the host pages that it was given, so they must never be discarded.
        balloon: (is_current && spec.pci_devices.is_empty())
            .then_some(Balloon { size: 0, free_page_reporting: true }),
        platform: is_current.then(|| Platform { system_uuid: spec.vm.to_string() }),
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
    /// Lets a guest without interfaces get one later, if the host supports taps. A rule for a missing file fails the start.
    pub fn allow_taps(&mut self) {
        let rules = tap_rules();
        if self.landlock_enable && self.net.is_empty() && rules.iter().all(|rule| rule.path.exists()) {
            self.landlock_rules.extend(rules);
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use holm_model::{Epoch, Revision, VmId};

    use super::*;
    use crate::hypervisor::{Boot, DiskFormat, HostSize, LocalVolume, Seed, SharedVolume};

    pub fn spec(boot: Boot) -> StartSpec {
        StartSpec {
            vm: VmId(uuid::Uuid::nil()),
            name: "a".into(),
            epoch: Epoch(Revision(1)),
            run: 1,
            vcpus: 2,
            memory_mib: 64,
            disk_gib: 0,
            boot,
            cmdline: Some("console=ttyS0".into()),
            lease: None,
            cpu_affinity: Vec::new(),
            pci_devices: Vec::new(),
            volumes: Vec::new(),
            local_volumes: Vec::new(),
            profile: GuestProfile::Original,
            host: HostSize::default(),
            hyperv: false,
            rescue: None,
            nics: Vec::new(),
            seed: None,
            cluster: None,
            start_order: 0,
            again: false,
            is_replicated: false,
        }
    }

    #[test]
    fn kernel_boots_without_a_disk_in_the_configuration() {
        let spec = spec(Boot::Kernel { kernel: "/images/k".into() });
        let config = vm_config(&spec, Path::new("/vms/a"), Some(Path::new("/vms/a/kernel")), None, true);
        assert_eq!(
            serde_json::to_value(config).expect("json"),
            serde_json::json!({
                "cpus": {"boot_vcpus": 2, "max_vcpus": 2},
                "memory": {"size": 67108864, "thp": false},
                "payload": {"kernel": "/vms/a/kernel", "cmdline": "console=ttyS0"},
                "rng": {"src": "/dev/urandom"},
                "serial": {"mode": "Tty"},
                "console": {"mode": "Off"},
                "landlock_enable": true,
                "landlock_rules": [{"path": "/vms/a", "access": "rw"}],
            })
        );
    }

    #[test]
    fn a_disk_always_names_its_image_type() {
        for (format, image_type) in [(DiskFormat::Raw, "Raw"), (DiskFormat::Qcow2, "Qcow2")] {
            let spec = spec(Boot::Disk { source: "/images/d".into(), format, kernel: None });
            let config = vm_config(&spec, Path::new("/vms/a"), None, Some(Path::new("/fw")), true);
            let json = serde_json::to_value(config).expect("json");
            assert_eq!(json["disks"][0]["image_type"], image_type);
            assert_eq!(json["payload"], serde_json::json!({"firmware": "/fw"}));
        }
    }

    #[test]
    fn pinned_vcpus_and_host_devices_go_where_cloud_hypervisor_reads_them() {
        let spec = StartSpec {
            cpu_affinity: vec![VcpuAffinity { vcpu: 1, host_cpus: vec![4, 6] }],
            pci_devices: vec!["0000:65:00.1".parse().expect("address")],
            ..spec(Boot::Kernel { kernel: "/images/k".into() })
        };
        let config = vm_config(&spec, Path::new("/vms/a"), Some(Path::new("/vms/a/kernel")), None, true);
        let json = serde_json::to_value(config).expect("json");
        assert_eq!(json["cpus"]["affinity"], serde_json::json!([{"vcpu": 1, "host_cpus": [4, 6]}]));
        assert_eq!(
            json["devices"],
            serde_json::json!([{"path": "/sys/bus/pci/devices/0000:65:00.1", "id": "pci-0000:65:00.1"}])
        );
        assert_eq!(json["landlock_rules"][1], serde_json::json!({"path": "/dev/vfio", "access": "rw"}));
    }

    pub fn volume(path: &str) -> SharedVolume {
        SharedVolume {
            id: holm_model::VolumeId(uuid::Uuid::from_u128(0xab_cdef)),
            name: "data".into(),
            path: path.into(),
            read_only: false,
            reserved: false,
        }
    }

    #[test]
    fn volumes_come_after_the_root_disk_and_disks_past_the_page_cache() {
        let volumes = vec![
            SharedVolume {
                id: holm_model::VolumeId(uuid::Uuid::from_u128(1)),
                reserved: true,
                ..volume("/dev/disk/by-id/scsi-1")
            },
            SharedVolume {
                read_only: true,
                name: "a-name-of-more-than-20".into(),
                ..volume("/srv/tools.img")
            },
        ];
        let boot = Boot::Disk { source: "/images/d".into(), format: DiskFormat::Raw, kernel: None };
        let spec = StartSpec { volumes, ..spec(boot) };
        let config = vm_config(&spec, Path::new("/vms/a"), None, Some(Path::new("/fw")), true);
        assert_eq!(
            serde_json::to_value(config).expect("json")["disks"],
            serde_json::json!([
                {"path": "/vms/a/root.img", "image_type": "Raw", "id": "root"},
                {"path": "/dev/disk/by-id/scsi-1", "image_type": "Raw", "direct": true,
                 "id": "volume-00000000-0000-0000-0000-000000000001", "serial": "data"},
                {"path": "/srv/tools.img", "image_type": "Raw", "readonly": true,
                 "id": "volume-00000000-0000-0000-0000-000000abcdef", "serial": "a-name-of-moreabcdef"},
            ])
        );
    }

    #[test]
    fn replicated_disks_are_raw_devices_with_direct_io() {
        const DEVICES: &str = "/dev/holm/00000000-0000-0000-0000-000000000000";
        const DATA: &str = "00000000-0000-0000-0000-000000000002";
        let image = |format| Boot::Disk { source: "/images/d".into(), format, kernel: None };
        let id = DATA.parse().expect("id");
        let spec = StartSpec {
            is_replicated: true,
            local_volumes: vec![LocalVolume { id, name: "data".into(), size_gib: 1, kept_serial: None }],
            rescue: Some(image(DiskFormat::Raw)),
            ..spec(image(DiskFormat::Qcow2))
        };
        let config = vm_config(&spec, Path::new("/vms/a"), None, Some(Path::new("/fw")), true);
        let json = serde_json::to_value(config).expect("json");
        assert_eq!(
            json["disks"],
            serde_json::json!([
                {"path": "/vms/a/rescue/root.img", "image_type": "Raw", "id": "rescue"},
                {"path": format!("{DEVICES}/00000000-0000-0000-0000-000000000000"), "image_type": "Raw",
                 "direct": true, "id": "root", "serial": "holm-root"},
                {"path": format!("{DEVICES}/{DATA}"), "image_type": "Raw", "direct": true,
                 "id": format!("volume-{DATA}"), "serial": "data"},
            ])
        );
        assert_eq!(json["landlock_rules"][2], serde_json::json!({"path": DEVICES, "access": "rw"}));
    }

    #[test]
    fn largest_vm_fits_into_one_request_however_many_cpus_the_host_has() {
        const REQUEST_MAX: usize = 51_200;
        let shared: Vec<u32> = (1000..8192).collect();
        let on = |host_cpus: &dyn Fn(u32) -> Vec<u32>| StartSpec {
            vcpus: 254,
            cpu_affinity: (0..254).map(|vcpu| VcpuAffinity { vcpu, host_cpus: host_cpus(vcpu) }).collect(),
            volumes: (0..16).map(|_| volume(&format!("/{}", "x".repeat(1023)))).collect(),
            cmdline: Some("x".repeat(2047)),
            ..spec(Boot::Kernel { kernel: "/images/k".into() })
        };
        let size = |spec: &StartSpec| {
            let config = vm_config(spec, Path::new("/vms/a"), Some(Path::new("/vms/a/kernel")), None, true);
            serde_json::to_vec(&config).expect("json").len()
        };
        let (all, own) = (on(&|_| shared.clone()), on(&|vcpu| vec![vcpu + 7000]));
        assert_eq!((shared_cpus(&all), shared_cpus(&own)), (shared.as_slice(), [].as_slice()));
        assert!(size(&all) < REQUEST_MAX && size(&own) < REQUEST_MAX, "{} {}", size(&all), size(&own));
    }

    #[test]
    fn seed_comes_after_the_volumes_and_interfaces_bring_their_landlock_rules() {
        let nic = Nic {
            tap: "tap1".into(),
            mac: "52:54:00:00:00:01".into(),
            mtu: 1450,
            is_multi_queue: false,
            index: None,
            address: None,
        };
        let boot = Boot::Disk { source: "/images/d".into(), format: DiskFormat::Raw, kernel: None };
        let volumes = vec![volume("/srv/data.img")];
        let spec = StartSpec { volumes, nics: vec![nic], seed: Some(Seed::default()), ..spec(boot) };
        let config = |spec: &StartSpec, landlock| {
            let config = vm_config(spec, Path::new("/vms/a"), None, Some(Path::new("/fw")), landlock);
            serde_json::to_value(config).expect("json")
        };
        let json = config(&spec, true);
        assert_eq!(
            json["disks"][2],
            serde_json::json!({"path": "/vms/a/seed.img", "image_type": "Raw", "id": "seed", "readonly": true})
        );
        assert_eq!(
            json["net"],
            serde_json::json!([{"tap": "tap1", "mac": "52:54:00:00:00:01", "id": "net-0"}])
        );
        assert_eq!(
            json["landlock_rules"],
            serde_json::json!([
                {"path": "/vms/a", "access": "rw"},
                {"path": "/fw", "access": "r"},
                {"path": "/dev/net/tun", "access": "rw"},
                {"path": "/sys/devices/virtual/net", "access": "r"},
            ])
        );
        let without = config(&spec, false);
        assert_eq!((&without["landlock_enable"], without.get("landlock_rules")), (&false.into(), None));
        let kernel = StartSpec { boot: Boot::Kernel { kernel: "/images/k".into() }, ..spec };
        assert_eq!(
            config(&kernel, true)["disks"].as_array().expect("disks").len(),
            1,
            "no seed without a disk"
        );
    }
}
