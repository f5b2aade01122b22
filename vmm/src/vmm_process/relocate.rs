//! Rewrites the configuration of an arriving guest for this host. The guest keeps its devices, and everything that
//! refers to the host comes from this node's own specification. No path of the source is ever opened.

use std::path::{Path, PathBuf};

use holm_model::VolumeId;
use serde_json::{Value, json};

use super::address_width;
use super::config::RunSpec;
use super::config::screen::UserDevice;
use super::disks::{self, Disk};
use crate::host;
use crate::hypervisor::StartSpec;
use crate::vm_dir::VmDir;

/// The parts of a configuration that Holm uses. Any other part could name a file of the host, so it must be unset.
const PARTS: [&str; 15] = [
    "balloon",
    "console",
    "cpus",
    "disks",
    "landlock_enable",
    "landlock_rules",
    "memory",
    "net",
    "payload",
    "platform",
    "rate_limit_groups",
    "rng",
    "serial",
    "user_devices",
    "vsock",
];
const PAYLOAD_PARTS: [&str; 4] = ["cmdline", "firmware", "initramfs", "kernel"];

/// A configuration for this host, and the files that must exist before the guest's state arrives.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Relocated {
    pub config: Vec<u8>,
    /// The root disk, the seed disk and the boot helper. Neither list contains replicated disks.
    pub disks: Vec<PathBuf>,
    pub local_volumes: Vec<VolumeId>,
}

/// Rewrites the payload of a `Config` request. The error is for the operator.
pub fn relocate(payload: &[u8], run: &RunSpec, dir: &VmDir, run_dir: &Path) -> Result<Relocated, String> {
    let malformed = |error: serde_json::Error| format!("the guest's configuration is malformed: {error}");
    let mut whole: Value = serde_json::from_slice(payload).map_err(malformed)?;
    address_width::admit(&mut whole, host::guest_address_bits())?;
    let local = serde_json::to_value(&run.vm_config).map_err(malformed)?;
    let is_whole =
        |config: &&mut Value| ["cpus", "payload", "rng"].iter().all(|part| config[part].is_object());
    let config =
        whole.get_mut("vm_config").filter(is_whole).ok_or("the guest's configuration is incomplete")?;
    // Holm leaves this at its default.
    config.as_object_mut().and_then(|parts| parts.remove("debug_console"));
    if let Some(part) = foreign_part(config) {
        return Err(format!("the guest uses a device or file of its host (`{part}`). Use --cold"));
    }
    for part in ["landlock_enable", "landlock_rules", "serial", "console"] {
        config[part] = local[part].clone();
    }
    config["rng"]["src"] = local["rng"]["src"].clone();
    if config["vsock"].is_object() {
        config["vsock"]["socket"] = local["vsock"]["socket"].clone();
    }
    let display = json!(UserDevice::display(run_dir));
    for device in devices(config, "user_devices") {
        if !run.start.extras.has_screen || device["id"] != display["id"] {
            return Err("the guest uses a device or file of its host (`user_devices`). Use --cold".into());
        }
        device["socket"] = display["socket"].clone();
    }
    // A reboot loads these files again.
    for file in ["kernel", "firmware", "initramfs"] {
        if config["payload"][file].is_null() != local["payload"][file].is_null() {
            return Err(
                "the guest was booted from another kind of image than the VM has now. Use --cold".into()
            );
        }
        config["payload"][file] = local["payload"][file].clone();
    }
    let max_vcpus = config["cpus"]["max_vcpus"].as_u64();
    let pinned = local["cpus"]["affinity"].as_array().into_iter().flatten();
    let pinned: Vec<_> = pinned.filter(|one| one["vcpu"].as_u64() < max_vcpus).collect();
    config["cpus"]["affinity"] = if pinned.is_empty() { Value::Null } else { json!(pinned) };
    for net in devices(config, "net") {
        relocate_net(net, &run.start)?;
    }
    let (mut relocated, mut missing_volumes) = (Relocated::default(), run.hardware().volumes);
    for disk in devices(config, "disks") {
        let volume = relocate_disk(disk, run, dir, &mut relocated)?;
        missing_volumes.retain(|attached| Some(attached.id) != volume);
    }
    // A device that the guest was asked to release is in its state, but no longer in its configuration.
    if let Some(volume) = missing_volumes.first() {
        return Err(still_attached(&disks::device_id(volume.id)));
    }
    relocated.config = serde_json::to_vec(&whole).map_err(malformed)?;
    Ok(relocated)
}

/// The name of a setting that Holm never makes.
fn foreign_part(config: &Value) -> Option<&str> {
    fn other<'a>(object: &'a Value, known: &[&str]) -> Option<&'a str> {
        let mut set = object.as_object()?.iter().filter(|(_, value)| is_set(value));
        set.find(|(name, _)| !known.contains(&name.as_str())).map(|(name, _)| name.as_str())
    }
    let mut devices = ["disks", "net"].into_iter().filter_map(|kind| config[kind].as_array()).flatten();
    other(config, &PARTS)
        .or_else(|| other(&config["payload"], &PAYLOAD_PARTS))
        .or_else(|| is_set(&config["memory"]["zones"]).then_some("zones"))
        .or_else(|| devices.any(|device| is_set(&device["vhost_socket"])).then_some("vhost_socket"))
}

fn is_set(value: &Value) -> bool {
    ![Value::Null, json!(false), json!([])].contains(value)
}

fn devices<'a>(config: &'a mut Value, kind: &str) -> impl Iterator<Item = &'a mut Value> {
    config.get_mut(kind).and_then(Value::as_array_mut).into_iter().flatten().filter(|one| one.is_object())
}

fn relocate_net(net: &mut Value, spec: &StartSpec) -> Result<(), String> {
    let mac = net["mac"].as_str().unwrap_or_default();
    let Some(nic) = spec.nics.iter().find(|nic| nic.mac.eq_ignore_ascii_case(mac)) else {
        return Err(format!(
            "this node has no tap for the guest's network interface {mac}. Check its network"
        ));
    };
    if nic.is_multi_queue != (net["num_queues"].as_u64() > Some(2)) {
        return Err(format!(
            "the queues of the tap {} do not match the guest's interface. Use --cold",
            nic.tap
        ));
    }
    net["tap"] = json!(nic.tap);
    // An unprivileged VMM cannot apply these to its tap.
    (net["host_mac"], net["mtu"]) = (Value::Null, Value::Null);
    Ok(())
}

/// Returns the volume, if the disk is one.
fn relocate_disk(
    disk: &mut Value,
    run: &RunSpec,
    dir: &VmDir,
    files: &mut Relocated,
) -> Result<Option<VolumeId>, String> {
    let (spec, id) = (&run.start, disk["id"].as_str().unwrap_or_default());
    let volume = disks::volume_of(id);
    // Earlier releases numbered the shared volumes instead of using their ids.
    let shared = spec.volumes.iter().find(|shared| match volume {
        Some(volume) => shared.id == volume,
        None => disk["path"]
            .as_str()
            .is_some_and(|path| Some(path) == shared.path.to_str() || path.ends_with(&shared.id.to_string())),
    });
    let local = spec.local_volumes.iter().find(|local| Some(local.id) == volume);
    // Only replicated disks use direct I/O. A guest on plain files has written data that the devices here lack.
    if (id == disks::ROOT || local.is_some()) && (disk["direct"] == true) != spec.is_replicated {
        return Err(
            "the guest was started before its number of copies changed. Restart it with `holm vm reboot`"
                .into(),
        );
    }
    let (path, volume) = match (id, shared, local) {
        (disks::ROOT, ..) if spec.is_replicated => (Disk::root(spec, dir).path, None),
        (disks::ROOT | disks::SEED, ..) => {
            let path = if id == disks::ROOT { dir.plain_root_disk() } else { dir.seed_disk() };
            files.disks.push(path.clone());
            (path, None)
        }
        (disks::BOOT_HELPER, ..) => {
            files.disks.push(dir.boot_helper());
            (dir.boot_helper(), None)
        }
        (_, Some(shared), _) => {
            let here = run.vm_config.disk_of(shared.id).ok_or_else(|| still_attached(id))?;
            if (disk["direct"] == true) != here.direct {
                disk["direct"] = json!(here.direct);
            }
            (here.path.clone(), Some(shared.id))
        }
        (_, _, Some(local)) => {
            files.local_volumes.extend((!spec.is_replicated).then_some(local.id));
            (Disk::local(spec, dir, local).path, Some(local.id))
        }
        _ => return Err(still_attached(id)),
    };
    disk["path"] = json!(path.to_string_lossy());
    Ok(volume)
}

fn still_attached(device: &str) -> String {
    format!(
        "the guest still has the disk `{device}`, which is no longer part of the VM. Wait until it is detached, \
         or use --cold"
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hypervisor::{Boot, DiskFormat, LocalVolume, Nic, VcpuAffinity};
    use crate::vmm_process::config::tests::{spec, volume};
    use crate::vmm_process::config::vm_config;

    const LOCAL: &str = "00000000-0000-0000-0000-000000000002";

    /// A guest with a local volume, and with a shared volume as earlier releases named it.
    fn source() -> Value {
        json!({
            "cpus": {"boot_vcpus": 1, "max_vcpus": 1, "affinity": [{"vcpu": 0, "host_cpus": [60]}]},
            "payload": {"firmware": "/old/fw"},
            "rng": {"src": "/old/random", "id": "__rng"},
            "disks": [
                {"id": "root", "path": "/old/root.img", "num_queues": 1},
                {"id": "volume-0", "path": "/srv/data.img"},
                {"id": "seed", "path": "/old/seed.img"},
                {"id": format!("volume-{LOCAL}"), "path": "/old/attached/a.img"},
            ],
            "net": [{"mac": "52:54:00:00:00:AB", "tap": "old", "num_queues": 2, "host_mac": "02:00:00:00:00:01"}],
            "landlock_enable": false,
            "console": {"mode": "File", "file": "/old/console"},
            "debug_console": {"mode": "File", "file": "/old/debug"},
            "memory": {"zones": null},
            "pmem": null,
        })
    }

    fn relocated(config: &Value) -> Result<Relocated, String> {
        relocated_as(config, false)
    }

    fn relocated_as(config: &Value, is_replicated: bool) -> Result<Relocated, String> {
        let mac = "52:54:00:00:00:ab".to_owned();
        let id = LOCAL.parse().expect("id");
        let start = StartSpec {
            is_replicated,
            cpu_affinity: [0, 1].map(|vcpu| VcpuAffinity { vcpu, host_cpus: vec![vcpu + 4] }).into(),
            volumes: vec![volume("/srv/data.img")],
            local_volumes: vec![LocalVolume { id, name: "b".into(), size_gib: 1, kept_serial: None }],
            nics: vec![Nic {
                tap: "new".into(),
                mac,
                mtu: 1450,
                is_multi_queue: false,
                index: None,
                address: None,
            }],
            ..spec(Boot::Disk { source: "/images/d".into(), format: DiskFormat::Raw, kernel: None })
        };
        let dir = VmDir::at("/new".into());
        let config_here = vm_config(&start, dir.path(), None, Some("/fw".as_ref()), true);
        let run = RunSpec::new(start, config_here, "/vmm".into(), None);
        relocate(
            json!({"vm_config": config, "common_cpuid": [7]}).to_string().as_bytes(),
            &run,
            &dir,
            Path::new("/run/here"),
        )
    }

    #[test]
    fn everything_of_the_source_host_is_replaced() {
        let Relocated { config, disks, local_volumes } = relocated(&source()).expect("relocated");
        assert_eq!(disks, ["/new/root.img", "/new/seed.img"].map(PathBuf::from));
        assert_eq!(local_volumes, [LOCAL.parse().expect("id")]);
        let expected = json!({
            "cpus": {"boot_vcpus": 1, "max_vcpus": 1, "affinity": [{"vcpu": 0, "host_cpus": [4]}]},
            "payload": {"firmware": "/fw", "kernel": null, "initramfs": null},
            "rng": {"src": "/dev/urandom", "id": "__rng"},
            "disks": [
                {"id": "root", "path": "/new/root.img", "num_queues": 1},
                {"id": "volume-0", "path": "/srv/data.img"},
                {"id": "seed", "path": "/new/seed.img"},
                {"id": format!("volume-{LOCAL}"), "path": format!("/new/attached/{LOCAL}.img")},
            ],
            "net": [{"mac": "52:54:00:00:00:AB", "tap": "new", "num_queues": 2, "host_mac": null, "mtu": null}],
            "serial": {"mode": "Tty"},
            "console": {"mode": "Off"},
            "memory": {"zones": null},
            "pmem": null,
            "landlock_enable": true,
            "landlock_rules": [
                {"path": "/new", "access": "rw"},
                {"path": "/fw", "access": "r"},
                {"path": "/dev/net/tun", "access": "rw"},
                {"path": "/sys/devices/virtual/net", "access": "r"},
            ],
        });
        let config: Value = serde_json::from_slice(&config).expect("JSON");
        assert_eq!(config, json!({"vm_config": expected, "common_cpuid": [7]}));
    }

    #[test]
    fn replicated_guest_gets_the_devices_of_this_host() {
        let mut source = source();
        assert!(relocated_as(&source, true).expect_err("plain files").contains("holm vm reboot"));
        for position in [0, 3] {
            source["disks"][position]["direct"] = json!(true);
        }
        assert!(relocated(&source).expect_err("devices").contains("holm vm reboot"));
        let Relocated { config, disks, local_volumes } = relocated_as(&source, true).expect("relocated");
        assert_eq!((disks, local_volumes), (vec![PathBuf::from("/new/seed.img")], vec![]));
        let (config, vm): (Value, _) = (serde_json::from_slice(&config).expect("JSON"), uuid::Uuid::nil());
        assert_eq!(config["vm_config"]["disks"][0]["path"], format!("/dev/holm/{vm}/{vm}"));
        assert_eq!(config["vm_config"]["disks"][3]["path"], format!("/dev/holm/{vm}/{LOCAL}"));
    }

    #[test]
    fn device_without_a_counterpart_is_refused() {
        for (pointer, value, reason) in [
            ("/disks/1/path", json!("/srv/other.img"), "still has the disk `volume-0`"),
            ("/disks/3", Value::Null, "still has the disk `volume-00000000-"),
            ("/net/0/mac", json!("52:54:00:00:00:01"), "no tap for the guest's network interface"),
            ("/net/0/num_queues", json!(4), "the queues of the tap new do not match"),
            ("/payload", json!({"kernel": "/old/kernel"}), "another kind of image"),
            ("/pmem", json!([{"file": "/old/pmem"}]), "`pmem`"),
            ("/memory/zones", json!([{"file": "/old/zone"}]), "`zones`"),
            ("/payload", json!({"firmware": "/old/fw", "initramfs": "/old/initrd"}), "another kind"),
            ("/payload", json!({"firmware": "/old/fw", "igvm": "/old/igvm"}), "`igvm`"),
            ("/disks/0", json!({"id": "root", "vhost_socket": "/old/socket"}), "`vhost_socket`"),
            ("/cpus", json!(1), "incomplete"),
        ] {
            let mut config = source();
            *config.pointer_mut(pointer).expect(pointer) = value;
            let refusal = relocated(&config).expect_err(pointer);
            assert!(refusal.contains(reason), "{refusal}");
        }
    }
}
