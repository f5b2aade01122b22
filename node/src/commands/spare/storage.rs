//! Chooses the storage of an adopted spare. This reads only both ends of a device. `holmd join` reads all of it before it formats it.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use holm_api::text::bytes;

use crate::commands::vm_storage;
use crate::spare::fitness::Storage;

const OPTIONS: &str = "--storage-device DEVICE or --storage-file SIZE";

pub struct Chosen {
    pub size_bytes: u64,
    pub description: String,
    /// For `holmd join`.
    pub arguments: Vec<String>,
}

pub fn choose(data_dir: &Path, wanted: &Storage) -> Result<Chosen> {
    let device = |path: &Path| {
        let size_bytes = vm_storage::examine_device(data_dir, path)?;
        let description = format!("XFS on {} ({})", path.display(), bytes(size_bytes));
        Ok(Chosen {
            size_bytes,
            description,
            arguments: vec![format!("--storage-device={}", path.display())],
        })
    };
    match wanted {
        Storage::DataDir => {
            let dir = vm_storage::root(data_dir)?.unwrap_or_else(|| data_dir.join("vms"));
            let space = nix::sys::statvfs::statvfs(if dir.exists() { dir.as_path() } else { data_dir })?;
            let size_bytes = space.blocks() * space.fragment_size();
            Ok(Chosen {
                size_bytes,
                description: format!("in {} ({})", data_dir.display(), bytes(size_bytes)),
                arguments: Vec::new(),
            })
        }
        Storage::FileGib(size_gib) => {
            let size_bytes = size_gib
                .checked_mul(1 << 30)
                .filter(|size| *size > 0)
                .context("--storage-file is not a valid size")?;
            vm_storage::examine_file(data_dir, size_bytes)?;
            let description = format!("XFS in a file of {}", bytes(size_bytes));
            Ok(Chosen { size_bytes, description, arguments: vec![format!("--storage-file={size_gib}G")] })
        }
        Storage::Device(path) => device(Path::new(path)),
        Storage::EmptyDisk => {
            let (mut empty, mut refusals): (Vec<Chosen>, String) = (Vec::new(), String::new());
            for disk in internal_disks(Path::new("/sys/block"))? {
                match device(&disk) {
                    Ok(chosen) => empty.push(chosen),
                    Err(error) => {
                        refusals += &format!(". {}", error.to_string().split(". ").next().unwrap_or_default())
                    }
                }
            }
            let names = Vec::from_iter(empty.iter().map(|it| it.description.as_str())).join(", ");
            ensure!(
                empty.len() <= 1,
                "the old node had a device for them, and the spare has several empty disks: {names}. Add {OPTIONS}"
            );
            match empty.pop() {
                Some(chosen) => Ok(chosen),
                None => bail!(
                    "the old node had a device for them, but the spare has no empty internal disk{refusals}. Add {OPTIONS}"
                ),
            }
        }
    }
}

/// The disks that are built in. A virtual device has no link `device`.
fn internal_disks(sys_block: &Path) -> Result<Vec<PathBuf>> {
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
    }
}
