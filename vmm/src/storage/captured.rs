//! Open disk files that show one moment.

use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::Duration;

use holm_model::DiskId;

use super::{Error, Storage, files};
use crate::hypervisor::DiskFormat;

/// Disks as of one moment. Dropping it frees its temporary copies.
#[derive(Debug)]
pub struct Captured {
    pub disks: Vec<CapturedDisk>,
    /// For how long the guest stood still, or its writes waited.
    pub paused: Duration,
    /// Whether the guest's agent had frozen the file systems, or why it had not. `None` for a guest without an agent.
    pub freeze: Option<Result<(), String>>,
    /// Why fragmented disks were not cloned in ranges, so that the guest had to wait for whole reflinks.
    pub range_failure: Option<Error>,
}

/// One disk of a [`Captured`]. Only read from its file.
#[derive(Debug)]
pub struct CapturedDisk {
    pub id: DiskId,
    /// `None` for a disk that has not been created yet, or whose file is lost. Only the cluster state tells which.
    pub file: Option<File>,
    /// Only a root disk or an image of the first release can be qcow2.
    pub format: DiskFormat,
    pub(super) origin: Origin,
}

/// The kind of file that holds a captured disk.
#[derive(Debug)]
pub(super) enum Origin {
    /// A reflink or a copy without a name.
    Nameless,
    /// An image, or a file of a snapshot.
    Immutable,
    /// The disk of a stopped VM itself, which is valid while its stamp stays the same.
    Live(Stamp),
}

/// The length and modification time of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Stamp {
    len: u64,
    modified: (i64, i64),
}

impl Stamp {
    pub(super) fn of(file: &File) -> io::Result<Self> {
        let meta = file.metadata()?;
        Ok(Self { len: meta.len(), modified: (meta.mtime(), meta.mtime_nsec()) })
    }
}

impl Storage {
    /// The file of a volume that no guest has, as the only disk. It is not copied, so call [`Captured::check`] after reading it.
    pub fn open_volume(&self, id: DiskId) -> Result<Captured, Error> {
        let file = files::open_existing(&self.volume_path(id))?.ok_or(Error::MissingDisk(id))?;
        let origin = Origin::Live(Stamp::of(&file)?);
        let disk = CapturedDisk { id, file: Some(file), format: DiskFormat::Raw, origin };
        Ok(Captured { disks: vec![disk], paused: Duration::ZERO, freeze: None, range_failure: None })
    }

    /// A blank disk as the only disk, under the id `disk`.
    pub fn blank(&self, disk: DiskId, size_gib: u64) -> Result<Captured, Error> {
        let file = files::nameless(&self.root)?;
        file.set_len(size_gib << 30)?;
        let disk =
            CapturedDisk { id: disk, file: Some(file), format: DiskFormat::Raw, origin: Origin::Nameless };
        Ok(Captured { disks: vec![disk], paused: Duration::ZERO, freeze: None, range_failure: None })
    }
}

impl Captured {
    /// The disk file of an image as the only disk, under the id `disk`.
    pub fn of_image(disk: DiskId, path: &Path, format: DiskFormat) -> Result<Self, Error> {
        let disk =
            CapturedDisk { id: disk, file: Some(File::open(path)?), format, origin: Origin::Immutable };
        Ok(Self { disks: vec![disk], paused: Duration::ZERO, freeze: None, range_failure: None })
    }

    /// Takes the disks of `other`, in place of those with the same ids.
    pub fn replace(&mut self, other: Self) {
        self.disks.retain(|disk| other.disk(disk.id).is_none());
        self.disks.extend(other.disks);
    }

    /// The disk with this id, if it was captured.
    pub fn disk(&self, id: DiskId) -> Option<&CapturedDisk> {
        self.disks.iter().find(|disk| disk.id == id)
    }

    /// The data in all disks, without their holes.
    pub fn data_bytes(&self) -> Result<u64, Error> {
        let files = self.disks.iter().filter_map(|disk| disk.file.as_ref());
        Ok(files.map(files::allocated_bytes).sum::<io::Result<u64>>()?)
    }

    /// Checks that the disks still show their moment. Call it after reading the files yourself, because the disks of a
    /// stopped VM are not copied on a file system without reflinks.
    ///
    /// # Errors
    /// [`Error::Changed`] if the VM was started meanwhile.
    pub fn check(&self) -> Result<(), Error> {
        for disk in &self.disks {
            if let (Some(file), Origin::Live(stamp)) = (&disk.file, &disk.origin)
                && Stamp::of(file)? != *stamp
            {
                return Err(Error::Changed);
            }
        }
        Ok(())
    }
}
