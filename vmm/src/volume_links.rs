//! Hard links from a VM's directory to the files of its volumes. Landlock rules are fixed when the VMM starts, and a
//! rule for the directory of all volumes would expose those of other VMs. The VMM therefore opens only these links.
//!
//! A link keeps the data of a deleted volume on disk, so it exists only while the run has the volume.

use std::io;
use std::path::{Path, PathBuf};

use holm_model::VolumeId;

use crate::disposal::{names, remove_scratch, remove_volume_link};
use crate::vm_dir::VmDir;
use crate::vm_group;

const DIRECTORY: &str = "attached";

pub fn directory(dir: &VmDir) -> PathBuf {
    dir.file(DIRECTORY)
}

/// The path by which the VMM opens a volume.
pub fn path(dir: &VmDir, volume: VolumeId) -> PathBuf {
    dir.file(DIRECTORY).join(format!("{volume}.img"))
}

/// Whether the VM has any links.
pub fn exist(dir: &VmDir) -> bool {
    dir.file(DIRECTORY).exists()
}

/// Links `file` as the volume, replacing an earlier link.
pub fn create(dir: &VmDir, volume: VolumeId, file: &Path) -> io::Result<PathBuf> {
    let link = path(dir, volume);
    std::fs::create_dir_all(dir.file(DIRECTORY))?;
    remove(dir, &link)?;
    std::fs::hard_link(file, &link)?;
    Ok(link)
}

/// Removes the links of all volumes except those in `kept`.
pub fn keep_only(dir: &VmDir, kept: &[VolumeId]) -> io::Result<()> {
    let links = dir.file(DIRECTORY);
    for link in names(&links)?.iter().map(|name| links.join(name)) {
        if !kept.iter().any(|volume| path(dir, *volume) == link) {
            remove(dir, &link)?;
        }
    }
    if kept.is_empty() {
        remove_scratch(&links)?;
    }
    Ok(())
}

fn remove(dir: &VmDir, link: &Path) -> io::Result<()> {
    vm_group::withdraw(link, dir.path())?;
    remove_volume_link(dir.root(), link)
}
