//! Finds the physical disks below a path, through partitions, device mapper (LVM and LUKS), md, btrfs and loop files.

use std::collections::BTreeSet;
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::{fs, io};

use nix::sys::stat::{major, minor};
use procfs::process::MountInfo;

/// The places in which the kernel describes devices and mounts.
pub struct Kernel<'a> {
    pub sysfs: &'a Path,
    pub mountinfo: &'a Path,
}

impl Kernel<'_> {
    /// Returns devices such as `/dev/sda`. The error is `Unsupported` for a file system without block devices.
    pub fn disks_below(&self, path: &Path) -> io::Result<BTreeSet<String>> {
        self.leaves(self.devices_of(path)?)
    }

    /// Follows devices, given as their directories in sysfs, down to those that consist of no others.
    fn leaves(&self, mut pending: Vec<PathBuf>) -> io::Result<BTreeSet<String>> {
        let (mut visited, mut disks) = (BTreeSet::new(), BTreeSet::new());
        while let Some(link) = pending.pop() {
            let device = link.canonicalize()?;
            if !visited.insert(device.clone()) {
                continue;
            }
            let lower = if device.join("partition").exists() {
                vec![device.join("..")]
            } else if device.join("loop").exists() {
                let file = fs::read_to_string(device.join("loop/backing_file"))?;
                self.devices_of(Path::new(file.trim_end_matches('\n')))?
            } else {
                entries(&device.join("slaves"))?
            };
            if lower.is_empty() {
                // sysfs writes `!` for a slash in the name of a device.
                let name = device.file_name().unwrap_or_default().to_string_lossy().replace('!', "/");
                disks.insert(format!("/dev/{name}"));
            }
            pending.extend(lower);
        }
        if disks.is_empty() {
            return Err(io::Error::other("no physical disk was found"));
        }
        Ok(disks)
    }

    /// The directories in sysfs of the devices that directly hold `path`.
    fn devices_of(&self, path: &Path) -> io::Result<Vec<PathBuf>> {
        let file = path.metadata()?;
        let number = if file.file_type().is_block_device() { file.rdev() } else { file.dev() };
        let device = self.sysfs.join(format!("dev/block/{}:{}", major(number), minor(number)));
        // File systems that do not have exactly one device get the major number 0.
        if major(number) != 0 || device.exists() {
            Ok(vec![device])
        } else {
            self.members(&path.canonicalize()?)
        }
    }

    /// The devices of the btrfs file system that holds `path`.
    fn members(&self, path: &Path) -> io::Result<Vec<PathBuf>> {
        let table = String::from_utf8_lossy(&fs::read(self.mountinfo)?).into_owned();
        let mounts = table.lines().filter_map(|line| MountInfo::from_line(line).ok());
        let above = mounts
            .filter(|mount| path.starts_with(mount.mount_point.to_string_lossy().replace("\\040", " ")));
        let mount = above.max_by_key(|mount| mount.mount_point.components().count());
        let mount = mount.ok_or_else(|| io::Error::other("its mount point was not found"))?;
        if mount.fs_type != "btrfs" {
            let message =
                format!("Holm cannot find the disks of a file system of the type {}", mount.fs_type);
            return Err(io::Error::new(io::ErrorKind::Unsupported, message));
        }
        let source = fs::canonicalize(mount.mount_source.unwrap_or_default())?;
        for file_system in entries(&self.sysfs.join("fs/btrfs"))? {
            let members = entries(&file_system.join("devices"))?;
            if members.iter().any(|member| member.file_name() == source.file_name()) {
                return Ok(members);
            }
        }
        Err(io::Error::other("the kernel does not list its btrfs devices"))
    }
}

/// The entries of a directory that need not exist.
fn entries(dir: &Path) -> io::Result<Vec<PathBuf>> {
    if !dir.is_dir() {
        return Ok(Vec::new());
    }
    fs::read_dir(dir)?.map(|entry| entry.map(|entry| entry.path())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(root: &Path, name: &str, text: &str) {
        fs::create_dir_all(root.join(name).parent().unwrap()).unwrap();
        fs::write(root.join(name), text).unwrap();
    }

    fn link(root: &Path, name: &str, target: &str) {
        fs::create_dir_all(root.join(name).parent().unwrap()).unwrap();
        fs::create_dir_all(root.join(target)).unwrap();
        std::os::unix::fs::symlink(root.join(target), root.join(name)).unwrap();
    }

    #[test]
    fn loop_file_on_lvm_on_luks_on_md_leads_to_both_disks() {
        let dir = tempfile::tempdir().unwrap();
        let root = dir.path();
        write(root, "storage.img", "");
        write(root, "loop0/loop/backing_file", &format!("{}/storage.img\n", root.display()));
        let number = root.join("storage.img").metadata().unwrap().dev();
        link(root, &format!("dev/block/{}:{}", major(number), minor(number)), "dm-1");
        link(root, "dm-1/slaves/dm-0", "dm-0");
        link(root, "dm-0/slaves/md0", "md0");
        link(root, "md0/slaves/sda", "sda");
        link(root, "md0/slaves/nvme0n1p2", "nvme0n1/nvme0n1p2");
        write(root, "nvme0n1/nvme0n1p2/partition", "2\n");
        let kernel = Kernel { sysfs: root, mountinfo: Path::new("/nonexistent") };
        let disks = kernel.leaves(vec![root.join("loop0")]).unwrap();
        assert_eq!(Vec::from_iter(disks), ["/dev/nvme0n1", "/dev/sda"]);
    }

    #[test]
    fn btrfs_leads_to_all_of_its_members() {
        let dir = tempfile::tempdir().unwrap();
        let root = dir.path();
        link(root, "fs/btrfs/one/devices/sda", "sda");
        link(root, "fs/btrfs/two/devices/sdb", "sdb");
        link(root, "fs/btrfs/two/devices/sdc", "sdc");
        let mounts = format!(
            "1 0 0:20 / / rw - zfs tank rw\n2 1 0:21 / /my\\040data rw - btrfs {}/sdb rw\n",
            root.display()
        );
        write(root, "mountinfo", &mounts);
        let mountinfo = root.join("mountinfo");
        let kernel = Kernel { sysfs: root, mountinfo: &mountinfo };
        let disks = kernel.leaves(kernel.members(Path::new("/my data/holm")).unwrap()).unwrap();
        assert_eq!(Vec::from_iter(disks), ["/dev/sdb", "/dev/sdc"]);
        assert_eq!(kernel.members(Path::new("/var")).unwrap_err().kind(), io::ErrorKind::Unsupported);
    }
}
