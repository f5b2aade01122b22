//! Finds the host's disks and their serial numbers in sysfs.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};

pub const SYS_BLOCK: &str = "/sys/block";

/// The files are those of virtio, of NVMe, and of SCSI and SATA, whose page begins with a header.
pub fn serial(disk: &Path) -> Option<String> {
    [("serial", 0), ("device/serial", 0), ("device/vpd_pg80", 4)].into_iter().find_map(|(file, header)| {
        let bytes = fs::read(disk.join(file)).ok()?;
        let text = String::from_utf8_lossy(bytes.get(header..)?).replace(char::is_control, "");
        Some(text.trim().to_owned()).filter(|it| !it.is_empty())
    })
}

/// The only disk with this serial number, which must be an internal one.
pub fn by_serial(sys_block: &Path, wanted: &str) -> Result<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(sys_block).context("cannot list the disks")? {
        let entry = entry?;
        // NVMe lists each path to a disk as a hidden device.
        let is_hidden = fs::read_to_string(entry.path().join("hidden")).is_ok_and(|it| it.trim() == "1");
        if !is_hidden && serial(&entry.path()).is_some_and(|it| it == wanted.trim()) {
            found.push(Path::new("/dev").join(entry.file_name()));
        }
    }
    let Some(disk) = found.pop() else { bail!("no disk has the serial number {wanted}") };
    ensure!(found.is_empty(), "several disks have the serial number {wanted}, so Holm erases none of them");
    ensure!(
        internal_disks(sys_block)?.contains(&disk)
            && !is_on_fabric(&sys_block.join(disk.strip_prefix("/dev")?))?,
        "{} is external, removable or read-only, so Holm does not erase it",
        disk.display()
    );
    Ok(disk)
}

/// Another host can use a disk on Fibre Channel or on NVMe over a network, which no check on this host shows.
fn is_on_fabric(disk: &Path) -> Result<bool> {
    // The device of an NVMe disk is a controller, or a subsystem with links to its controllers.
    let device = disk.join("device");
    let mut controllers = fs::read_dir(&device)?.flatten().map(|it| it.path()).chain([device.clone()]);
    let is_remote =
        |it: PathBuf| fs::read_to_string(it.join("transport")).is_ok_and(|it| it.trim() != "pcie");
    Ok(controllers.any(is_remote) || disk.canonicalize()?.to_string_lossy().contains("/rport-"))
}

/// The disks that are built in. A virtual device has no link `device`.
pub fn internal_disks(sys_block: &Path) -> Result<Vec<PathBuf>> {
    let mut disks = Vec::new();
    for entry in fs::read_dir(sys_block).context("cannot list the disks")? {
        let (name, path) = entry.map(|entry| (entry.file_name(), entry.path()))?;
        let is_clear = |flag: &str| fs::read_to_string(path.join(flag)).is_ok_and(|text| text.trim() == "0");
        // iSCSI and USB disks are not removable media, but can belong to somebody else.
        let is_built_in = |place: PathBuf| {
            !place
                .iter()
                .filter_map(|it| it.to_str())
                .any(|it| it.starts_with("usb") || it.starts_with("session"))
        };
        if path.join("device").exists()
            && is_clear("removable")
            && is_clear("ro")
            && path.canonicalize().is_ok_and(is_built_in)
        {
            disks.push(Path::new("/dev").join(name));
        }
    }
    disks.sort();
    Ok(disks)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_built_in_writable_disks_are_candidates() {
        let sys = tempfile::tempdir().unwrap();
        fs::create_dir(sys.path().join("block")).unwrap();
        for (place, name, removable, has_device) in [
            ("pci0/ata1", "sda", "0", true),
            ("pci0/usb2/2-1", "sdb", "0", true),
            ("platform/host3/session1", "sdc", "0", true),
            ("pci0/ata2", "sr0", "1", true),
            ("virtual", "loop0", "0", false),
        ] {
            let dir = sys.path().join(place).join(name);
            fs::create_dir_all(dir.join(if has_device { "device" } else { "" })).unwrap();
            fs::write(dir.join("removable"), removable).unwrap();
            fs::write(dir.join("ro"), "0\n").unwrap();
            std::os::unix::fs::symlink(&dir, sys.path().join("block").join(name)).unwrap();
        }
        assert_eq!(internal_disks(&sys.path().join("block")).unwrap(), [Path::new("/dev/sda")]);

        let block = sys.path().join("block");
        let refusal = |serial: &str| by_serial(&block, serial).unwrap_err().to_string();
        fs::write(block.join("sda/device/vpd_pg80"), b"\0\x80\0\x06  WD-1").unwrap();
        fs::write(block.join("sdb/device/serial"), "STICK\n").unwrap();
        assert_eq!(by_serial(&block, "WD-1").unwrap(), Path::new("/dev/sda"));
        assert!(refusal("WD").contains("no disk") && refusal("").contains("no disk"));
        assert!(refusal("STICK").contains("is external"));
        fs::write(block.join("sdc/serial"), "WD-1").unwrap();
        assert!(refusal("WD-1").contains("several disks"));
    }

    #[test]
    fn disk_on_a_storage_network_is_not_erased() {
        for (place, file, transport, is_erasable) in [
            ("host1/rport-1:0-0", "other", "", false),
            ("nvme0", "transport", "tcp\n", false),
            ("nvme-subsys0", "nvme0/transport", "rdma\n", false),
            ("nvme-subsys0", "nvme0/transport", "pcie\n", true),
        ] {
            let (devices, block) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
            let dir = devices.path().join(place).join("disk");
            fs::create_dir_all(dir.join("device/nvme0")).unwrap();
            fs::write(dir.join("device").join(file), transport).unwrap();
            for (name, text) in [("serial", "S1"), ("removable", "0"), ("ro", "0")] {
                fs::write(dir.join(name), text).unwrap();
            }
            std::os::unix::fs::symlink(&dir, block.path().join("disk")).unwrap();
            assert_eq!(by_serial(block.path(), "S1").is_ok(), is_erasable, "{place} {transport}");
        }
    }
}
