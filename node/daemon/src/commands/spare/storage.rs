//! Chooses the storage of an adopted spare. This reads only both ends of a device. `holmd join` reads all of it before it formats it.

use std::io::{Seek, SeekFrom};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use holm_api::text::bytes;
use holm_node_base::spare::fitness::Storage;

use crate::commands::vm_storage::disks::{self, SYS_BLOCK, internal_disks};
use crate::commands::vm_storage::{self, erase};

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
            for disk in internal_disks(Path::new(SYS_BLOCK))? {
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

/// `holmd join` looks the disk up again, because a reboot can change its name.
pub fn choose_erased(data_dir: &Path, serial: &str) -> Result<Chosen> {
    let (path, size_bytes) = vm_storage::examine_erasure(data_dir, serial)?;
    let effect = match vm_storage::is_own(data_dir, &path)? {
        true => "which this host has already formatted, and does not erase again".to_owned(),
        false => format!("after erasing all its data{}", caution(&path)),
    };
    let description =
        format!("XFS on {} ({}, serial number {serial}), {effect}", path.display(), bytes(size_bytes));
    Ok(Chosen { size_bytes, description, arguments: vec![format!("--erase-disk={serial}")] })
}

/// Somebody may have moved the dead node's disk into the spare.
fn caution(disk: &Path) -> &'static str {
    match vm_storage::is_of_holm(disk) {
        true => ". That disk contains the VM disks of a Holm node, and may be their only copy",
        false => "",
    }
}

/// A sentence for each disk that an administrator can erase.
pub fn erasable() -> String {
    let sys_block = Path::new(SYS_BLOCK);
    let advice = |path: &PathBuf| {
        let serial = disks::serial(&sys_block.join(path.file_name()?))?;
        let mut device = erase::claim(
            sys_block,
            Path::new(erase::FSTAB),
            &disks::by_serial(sys_block, &serial).ok()?,
            false,
        )
        .ok()?;
        let size = bytes(device.seek(SeekFrom::End(0)).ok()?);
        Some(format!(
            ". To erase all data on {} ({size}) and use it, choose it with --erase-disk '{serial}'{}",
            path.display(),
            caution(path)
        ))
    };
    internal_disks(sys_block).iter().flatten().filter_map(advice).collect()
}
