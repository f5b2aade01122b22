//! Checks that the CPUs and PCI devices which a VM asks for exist on this host and are free. Cloud Hypervisor
//! would find out too, but in the middle of a start and in its own words.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use crate::host;
use crate::hypervisor::{PciAddress, StartSpec};

/// Directory in which Linux lists PCI devices and their drivers.
const PCI: &str = "/sys/bus/pci";
/// The driver that hands a device to a user's process.
const DRIVER: &str = "vfio-pci";
/// Drivers that leave the devices of their group to a guest (`driver_managed_dma` in Linux).
const HARMLESS_DRIVERS: [&str; 2] = ["pci-stub", "pcieport"];

/// Refuses a spec that asks for what this host does not have. The message names the field and the next step.
/// Returns the device files of the IOMMU groups.
pub fn check(spec: &StartSpec) -> Result<Vec<PathBuf>, String> {
    if !spec.cpu_affinity.is_empty() {
        let online = host::online_cpus().map_err(|e| format!("cannot list the CPUs of this host: {e}"))?;
        check_cpus(spec, &online)?;
    }
    let groups = spec.pci_devices.iter().map(|device| vfio_group(Path::new(PCI), *device));
    Ok(Vec::from_iter(groups.collect::<Result<BTreeSet<_>, _>>()?))
}

fn check_cpus(spec: &StartSpec, online: &BTreeSet<u32>) -> Result<(), String> {
    for affinity in &spec.cpu_affinity {
        if let Some(missing) = affinity.host_cpus.iter().find(|cpu| !online.contains(cpu)) {
            return Err(format!(
                "vCPU {} is pinned to host CPU {missing}, which is not online",
                affinity.vcpu
            ));
        }
    }
    Ok(())
}

/// The device file of the device's IOMMU group, if the device is there and free for a guest.
fn vfio_group(pci: &Path, address: PciAddress) -> Result<PathBuf, String> {
    let device = pci.join("devices").join(address.to_string());
    if !device.exists() {
        return Err(format!(
            "there is no PCI device {address} on this host. To list the devices, run `lspci -D`"
        ));
    }
    let link = |name: &str| std::fs::read_link(device.join(name)).ok()?.file_name().map(|n| n.to_owned());
    match link("driver") {
        Some(driver) if driver == DRIVER => {}
        driver => {
            let bound = driver.map_or("no driver".to_owned(), |driver| driver.to_string_lossy().into_owned());
            return Err(format!(
                "PCI device {address} is bound to {bound}. Bind it to {DRIVER}, for example with \
                 `driverctl set-override {address} {DRIVER}`"
            ));
        }
    }
    let group = link("iommu_group").ok_or_else(|| {
        format!("PCI device {address} has no IOMMU group. Enable the IOMMU in the firmware and the kernel")
    })?;
    check_neighbours(&device, address, &group.to_string_lossy())?;
    Ok(Path::new("/dev/vfio").join(group))
}

/// The kernel hands out a group as a whole: no device in it may be in use by a driver of the host.
fn check_neighbours(device: &Path, address: PciAddress, group: &str) -> Result<(), String> {
    let members = device.join("iommu_group/devices");
    let unreadable = |e| format!("cannot read the IOMMU group {}: {e}", members.display());
    for member in std::fs::read_dir(&members).map_err(unreadable)? {
        let member = member.map_err(unreadable)?;
        let Ok(driver) = std::fs::read_link(member.path().join("driver")) else { continue };
        let driver = driver.file_name().unwrap_or_default().to_string_lossy().into_owned();
        if !driver.contains("vfio") && !HARMLESS_DRIVERS.contains(&driver.as_str()) {
            let neighbour = member.file_name().to_string_lossy().into_owned();
            return Err(format!(
                "PCI device {address} shares IOMMU group {group} with {neighbour}, which is bound to \
                 {driver}. A guest needs the whole group. Bind that device too, for example with \
                 `driverctl set-override {neighbour} {DRIVER}`"
            ));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn a_device_is_refused_with_the_step_that_is_missing() {
        let pci = tempfile::tempdir().expect("temporary directory");
        let address: PciAddress = "0000:65:00.1".parse().expect("address");
        let group = || vfio_group(pci.path(), address);
        assert!(group().expect_err("missing").contains("no PCI device 0000:65:00.1"));
        let device = pci.path().join("devices/0000:65:00.1");
        std::fs::create_dir_all(&device).expect("device");
        assert!(group().expect_err("free").contains("bound to no driver. Bind it to vfio-pci"));
        symlink("../../../bus/pci/drivers/nvme", device.join("driver")).expect("driver");
        assert!(group().expect_err("in use").contains("bound to nvme. Bind it to vfio-pci"));
        std::fs::remove_file(device.join("driver")).expect("unbound");
        symlink("../../../bus/pci/drivers/vfio-pci", device.join("driver")).expect("driver");
        assert!(group().expect_err("no IOMMU").contains("Enable the IOMMU"));
        let members = pci.path().join("iommu_groups/42/devices");
        symlink(pci.path().join("iommu_groups/42"), device.join("iommu_group")).expect("group");
        let neighbour = |address: &str, driver: Option<&str>| {
            let member = members.join(address);
            std::fs::create_dir_all(&member).expect("neighbour");
            let driver =
                driver.map(|driver| symlink(Path::new("drivers").join(driver), member.join("driver")));
            driver.transpose().expect("driver");
        };
        neighbour("0000:65:00.1", Some("vfio-pci"));
        neighbour("0000:64:00.0", Some("pcieport"));
        neighbour("0000:65:00.2", None);
        assert_eq!(group(), Ok(PathBuf::from("/dev/vfio/42")));
        neighbour("0000:65:00.3", Some("snd_hda_intel"));
        let refused = group().expect_err("a neighbour is in use");
        assert!(refused.contains("group 42 with 0000:65:00.3, which is bound to snd_hda_intel"), "{refused}");
    }
}
