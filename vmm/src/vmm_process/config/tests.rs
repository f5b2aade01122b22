//! Tests of the configuration that Cloud Hypervisor gets for a VM.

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
        keeps_root_disk: false,
        extras: Default::default(),
        is_replicated: false,
    }
}

/// Adds the settings that each disk has unless it names others.
fn disks(mut disks: serde_json::Value) -> serde_json::Value {
    for disk in disks.as_array_mut().expect("disks") {
        for (name, value) in
            [("readonly", false), ("direct", false), ("backing_files", false), ("sparse", true)]
        {
            disk.as_object_mut().expect("disk").entry(name).or_insert(value.into());
        }
    }
    disks
}

#[test]
fn kernel_boots_without_a_disk_in_the_configuration() {
    let spec = spec(Boot::Kernel { kernel: "/images/k".into() });
    let config = vm_config(&spec, Path::new("/vms/a"), Some(Path::new("/vms/a/kernel")), None, true);
    assert_eq!(
        serde_json::to_value(config).expect("json"),
        serde_json::json!({
            "cpus": {"boot_vcpus": 2, "max_vcpus": 2, "kvm_hyperv": false, "nested": true},
            "memory": {"size": 67108864, "thp": false, "shared": false, "hotplug_method": "Acpi",
                       "mergeable": false, "prefault": false},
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
        SharedVolume { read_only: true, name: "a-name-of-more-than-20".into(), ..volume("/srv/tools.img") },
    ];
    let boot = Boot::Disk { source: "/images/d".into(), format: DiskFormat::Raw, kernel: None };
    let spec = StartSpec { volumes, ..spec(boot) };
    let config = vm_config(&spec, Path::new("/vms/a"), None, Some(Path::new("/fw")), true);
    assert_eq!(
        serde_json::to_value(config).expect("json")["disks"],
        disks(serde_json::json!([
            {"path": "/vms/a/root.img", "image_type": "Raw", "id": "root"},
            {"path": "/dev/disk/by-id/scsi-1", "image_type": "Raw", "direct": true,
             "id": "volume-00000000-0000-0000-0000-000000000001", "serial": "data"},
            {"path": "/srv/tools.img", "image_type": "Raw", "readonly": true,
             "id": "volume-00000000-0000-0000-0000-000000abcdef", "serial": "a-name-of-moreabcdef"},
        ]))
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
        disks(serde_json::json!([
            {"path": "/vms/a/rescue/root.img", "image_type": "Raw", "id": "rescue"},
            {"path": format!("{DEVICES}/00000000-0000-0000-0000-000000000000"), "image_type": "Raw",
             "direct": true, "id": "root", "serial": "holm-root"},
            {"path": format!("{DEVICES}/{DATA}"), "image_type": "Raw", "direct": true,
             "id": format!("volume-{DATA}"), "serial": "data"},
        ]))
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
        disks(
            serde_json::json!([{"path": "/vms/a/seed.img", "image_type": "Raw", "id": "seed", "readonly": true}])
        )[0]
    );
    assert_eq!(
        json["net"],
        serde_json::json!([{"tap": "tap1", "mac": "52:54:00:00:00:01", "id": "net-0",
                            "offload_csum": true, "offload_tso": true, "offload_ufo": true}])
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
    assert_eq!(config(&kernel, true)["disks"].as_array().expect("disks").len(), 1, "no seed without a disk");
}

#[test]
fn all_disks_share_one_limit_and_all_vcpus_one_socket() {
    let mut spec = StartSpec {
        profile: GuestProfile::Current,
        volumes: vec![volume("/srv/data.img")],
        ..spec(Boot::Disk { source: "/images/d".into(), format: DiskFormat::Raw, kernel: None })
    };
    (spec.extras.limits.disk_iops, spec.extras.limits.no_nested, spec.extras.has_one_socket) =
        (Some(100), true, true);
    let json = serde_json::to_value(vm_config(&spec, Path::new("/vms/a"), None, None, false)).expect("json");
    let topology =
        serde_json::json!({"threads_per_core": 1, "cores_per_die": 4, "dies_per_package": 1, "packages": 1});
    assert_eq!(
        json["cpus"],
        serde_json::json!({"boot_vcpus": 2, "max_vcpus": 4, "topology": topology, "kvm_hyperv": false, "nested": false})
    );
    assert_eq!(
        json["rate_limit_groups"],
        serde_json::json!([{"id": "disk-limits", "rate_limiter_config": {"ops": {"size": 100, "refill_time": 1000}}}])
    );
    assert_eq!([0, 1].map(|at| json["disks"][at]["rate_limit_group"].clone()), ["disk-limits"; 2]);
}
