//! Checks everything that a VM asks for before Cloud Hypervisor sees it, which checks almost nothing itself.
//! Each message names the field.

use std::collections::BTreeSet;

use holm_model::limits;
use holm_wording::Worded;

use crate::hypervisor::{Nic, SharedVolume, StartSpec, VcpuAffinity};

/// No Cloud Hypervisor takes more.
pub const MAX_VCPUS: u32 = 254;
/// Less does not hold firmware tables and a kernel.
const MIN_MEMORY_MIB: u64 = 16;
/// 16 TiB; a size beyond it blocks the VMM's API for seconds.
pub const MAX_MEMORY_MIB: u64 = 16 << 20;
/// Longest name of an interface that Linux takes.
const TAP_NAME_MAX: usize = 15;
/// Every IPv4 host takes packets of this size. A tunnel within a VPN leaves 1230 bytes.
const MIN_MTU: u16 = 576;

/// Refuses invalid specifications, which Cloud Hypervisor would accept.
pub fn validate(spec: &StartSpec) -> Result<(), String> {
    if spec.vcpus == 0 || spec.vcpus > MAX_VCPUS {
        return Err(format!("the VM has {} vCPUs, but must have between 1 and {MAX_VCPUS}", spec.vcpus));
    }
    if spec.memory_mib < MIN_MEMORY_MIB || spec.memory_mib > MAX_MEMORY_MIB {
        return Err(format!(
            "the VM has {} MiB of memory, but must have between {MIN_MEMORY_MIB} and {MAX_MEMORY_MIB} MiB",
            spec.memory_mib
        ));
    }
    if spec.run == 0 {
        return Err("the run number is 0, but must be at least 1".to_owned());
    }
    if let Some(cmdline) = &spec.cmdline {
        limits::cmdline("cmdline", cmdline).map_err(|reason| reason.worded())?;
    }
    validate_affinity(spec)?;
    validate_volumes(spec)?;
    validate_nics(&spec.nics)?;
    let mut devices = BTreeSet::new();
    match spec.pci_devices.iter().find(|device| !devices.insert(**device)) {
        Some(twice) => Err(format!("PCI device {twice} is listed twice")),
        None => Ok(()),
    }
}

fn validate_volumes(spec: &StartSpec) -> Result<(), String> {
    let mut ids = BTreeSet::new();
    if let Some(twice) = spec.local_volumes.iter().find(|volume| !ids.insert(volume.id)) {
        return Err(format!("volume `{}` is listed twice", twice.name));
    }
    let mut paths = BTreeSet::new();
    for SharedVolume { name, path, read_only, reserved, .. } in &spec.volumes {
        if !path.is_absolute() {
            return Err(format!("the path of volume `{name}` is not absolute"));
        }
        if !paths.insert(path) {
            return Err(format!("the volume path {} is listed twice", path.display()));
        }
        if *read_only && *reserved {
            return Err(format!("volume `{name}` is read-only, so it cannot have a write lock"));
        }
    }
    Ok(())
}

pub fn validate_nics(nics: &[Nic]) -> Result<(), String> {
    let (mut taps, mut macs) = (BTreeSet::new(), BTreeSet::new());
    for Nic { tap, mac, mtu, .. } in nics {
        let is_name = (1..=TAP_NAME_MAX).contains(&tap.len())
            && tap.bytes().all(|b| b.is_ascii_graphic() && !matches!(b, b'/' | b':' | b'%'));
        if !is_name {
            return Err(format!("{tap:?} is not a valid name for a tap device"));
        }
        if !is_unicast_mac(mac) {
            return Err(format!("{mac:?} is not a valid unicast MAC address, such as 52:54:00:12:34:56"));
        }
        if *mtu < MIN_MTU {
            return Err(format!("the MTU of {tap} is {mtu}, but must be at least {MIN_MTU}"));
        }
        if !taps.insert(tap) || !macs.insert(mac.to_ascii_lowercase()) {
            return Err(format!("the tap {tap} or its MAC address {mac} is listed twice"));
        }
    }
    Ok(())
}

fn is_unicast_mac(text: &str) -> bool {
    let pairs: Vec<Option<u8>> = text
        .split(':')
        .map(|pair| u8::from_str_radix(pair, 16).ok().filter(|_| pair.len() == 2 && !pair.starts_with('+')))
        .collect();
    // The lowest bit of the first byte marks groups.
    pairs.len() == 6 && pairs.iter().all(Option::is_some) && pairs[0].is_some_and(|first| first & 1 == 0)
}

fn validate_affinity(spec: &StartSpec) -> Result<(), String> {
    let mut bound = BTreeSet::new();
    for VcpuAffinity { vcpu, host_cpus } in &spec.cpu_affinity {
        if *vcpu >= spec.vcpus {
            return Err(format!(
                "the CPU affinity refers to vCPU {vcpu}, but the VM has only vCPUs 0 to {}",
                spec.vcpus - 1
            ));
        }
        if !bound.insert(vcpu) {
            return Err(format!("the CPU affinity lists vCPU {vcpu} twice"));
        }
        if host_cpus.is_empty() {
            return Err(format!(
                "the CPU affinity of vCPU {vcpu} has no host CPU. Omit the vCPU, or list at least one host \
                 CPU"
            ));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::super::config::tests::{spec, volume};
    use super::*;
    use crate::hypervisor::{Boot, PciAddress};

    #[test]
    fn absurd_sizes_are_refused_by_field() {
        let good = spec(Boot::Kernel { kernel: "/k".into() });
        assert_eq!(validate(&good), Ok(()));
        let bind = |vcpu, host_cpus: &[u32]| VcpuAffinity { vcpu, host_cpus: host_cpus.to_vec() };
        let device: PciAddress = "0000:65:00.1".parse().expect("address");
        let nic = |tap: &str, mac: &str, mtu| Nic {
            tap: tap.into(),
            mac: mac.into(),
            mtu,
            is_multi_queue: false,
            index: None,
            address: None,
        };
        let cases = [
            (StartSpec { vcpus: 0, ..good.clone() }, "vCPUs"),
            (StartSpec { vcpus: 255, ..good.clone() }, "vCPUs"),
            (StartSpec { memory_mib: 0, ..good.clone() }, "MiB of memory"),
            (StartSpec { memory_mib: 99 << 20, ..good.clone() }, "MiB of memory"),
            (StartSpec { run: 0, ..good.clone() }, "run"),
            (StartSpec { cmdline: Some("x".repeat(3000)), ..good.clone() }, "cmdline"),
            (StartSpec { cmdline: Some("a\nb".into()), ..good.clone() }, "cmdline"),
            (StartSpec { cpu_affinity: vec![bind(2, &[0])], ..good.clone() }, "CPU affinity"),
            (StartSpec { cpu_affinity: vec![bind(0, &[])], ..good.clone() }, "CPU affinity"),
            (StartSpec { cpu_affinity: vec![bind(0, &[0]), bind(0, &[1])], ..good.clone() }, "CPU affinity"),
            (StartSpec { volumes: vec![volume("sdb")], ..good.clone() }, "volume"),
            (StartSpec { volumes: vec![volume("/dev/sdb"), volume("/dev/sdb")], ..good.clone() }, "volume"),
            (StartSpec { nics: vec![nic("", "52:54:00:00:00:01", 1500)], ..good.clone() }, "tap device"),
            (
                StartSpec { nics: vec![nic("../tap", "52:54:00:00:00:01", 1500)], ..good.clone() },
                "tap device",
            ),
            (StartSpec { nics: vec![nic("tap", "52:54:00:00:00", 1500)], ..good.clone() }, "MAC address"),
            (StartSpec { nics: vec![nic("tap", "53:54:00:00:00:01", 1500)], ..good.clone() }, "MAC address"),
            (StartSpec { nics: vec![nic("tap", "52:54:00:00:00:01", 575)], ..good.clone() }, "MTU"),
            (StartSpec { nics: vec![nic("tap", "52:54:00:00:00:01", 1500); 2], ..good.clone() }, "twice"),
            (StartSpec { pci_devices: vec![device, device], ..good }, "PCI device"),
        ];
        for (bad, field) in cases {
            let message = validate(&bad).expect_err(field);
            assert!(message.contains(field), "{message}");
        }
    }
}
