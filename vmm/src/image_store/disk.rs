//! The raw disk of each image: made once on each node, beside the bytes it is made of.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use super::ImageStore;
use crate::disk_image::{self, PreparedDisk, Refusal};
use crate::durable;

/// Why this node has no disk of an image.
#[derive(Debug, thiserror::Error)]
pub enum DiskError {
    #[error("image {0} is not on this node")]
    NotHere(String),
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// Another version of the software reads the format in another way, or a disk is failing.
    #[error(
        "the disk that this node converted from the image differs from the one at the import. Delete the \
         image and import it again"
    )]
    Different,
}

impl ImageStore {
    /// Path of the raw disk of an image; the file is there if a disk was made.
    pub fn disk_path(&self, sha256: &str) -> PathBuf {
        self.dir.join(format!("{sha256}.disk"))
    }

    /// Makes the raw disk of a stored image. Takes as long as reading the image; a repetition replaces the disk by an
    /// equal one.
    pub fn make_disk(&self, sha256: &str) -> Result<PreparedDisk, DiskError> {
        let image = self.path(sha256).ok_or_else(|| DiskError::NotHere(sha256.to_owned()))?;
        Ok(self.make_disk_with(sha256, |disk| disk_image::make(&image, disk))?)
    }

    /// Has `make` write the raw disk of an image at its path, and makes that file durable.
    pub(super) fn make_disk_with(
        &self,
        sha256: &str,
        make: impl FnOnce(&Path) -> Result<PreparedDisk, Refusal>,
    ) -> Result<PreparedDisk, Refusal> {
        let disk = self.disk_path(sha256);
        let made = make(&disk)?;
        if made.converted {
            let kept = std::fs::set_permissions(&disk, std::fs::Permissions::from_mode(0o444));
            kept.and_then(|()| durable::sync_parent(&disk)).map_err(Refusal::io("cannot save the disk"))?;
        }
        Ok(made)
    }

    /// The file that VMs of an image boot from, if it is here: its raw disk, whose digest is `disk`, or the bytes as they
    /// were uploaded, for kernels, raw disks and images of earlier releases.
    pub fn bootable(&self, sha256: &str, disk: Option<&str>) -> Option<PathBuf> {
        let bytes = self.path(sha256)?;
        match disk {
            Some(digest) if digest != sha256 => Some(self.disk_path(sha256)).filter(|path| path.is_file()),
            _ => Some(bytes),
        }
    }

    /// As [`bootable`](Self::bootable), but makes the file if it is missing.
    pub fn make_bootable(&self, sha256: &str, disk: Option<&str>) -> Result<PathBuf, DiskError> {
        if let Some(path) = self.bootable(sha256, disk) {
            return Ok(path);
        }
        let made = self.make_disk(sha256)?;
        if made.disk.digest.as_deref() != disk {
            let _ = std::fs::remove_file(self.disk_path(sha256));
            return Err(DiskError::Different);
        }
        self.bootable(sha256, disk).ok_or_else(|| DiskError::NotHere(sha256.to_owned()))
    }
}
