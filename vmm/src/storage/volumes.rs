//! Creates, grows and deletes disk files. A file has its old length or its new one, and never shrinks.

use std::fs::{File, OpenOptions};
use std::io;
use std::path::Path;

use holm_model::{DiskId, Disposal, Revision, VmId};

use super::{Error, Progress, Storage, files};
use crate::hypervisor::{DiskFormat, WantedHardware};
use crate::{disposal, durable};

pub(crate) const DETACHED: &str = "detached.json";

impl Storage {
    /// Creates the blank file of a local volume, or grows the existing one to `size_gib`.
    pub fn ensure_volume(&self, disk: DiskId, size_gib: u64) -> Result<(), Error> {
        self.ensure_volume_from(disk, size_gib, None)
    }

    /// As [`Storage::ensure_volume`], but a new file begins as a copy of the raw disk `image`.
    pub fn ensure_volume_from(&self, disk: DiskId, size_gib: u64, image: Option<&Path>) -> Result<(), Error> {
        let path = self.volume_path(disk);
        if !path.try_exists()? {
            let image = image.map(File::open).transpose()?;
            self.admit_copy(image.as_ref().map_or(Ok(0), files::allocated_bytes)?)?;
            self.create_volumes_dir()?;
            let file = match &image {
                Some(image) => files::copy(image, &self.root, &Progress::default())?,
                None => files::nameless(&self.root)?,
            };
            grow(&file, size_gib)?;
            match files::link(&file, &path) {
                // Another call has created it meanwhile.
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
                linked => linked?,
            }
        }
        grow(&open_for_writing(&path)?, size_gib)?;
        // An interrupted call may have left a name that is not durable yet.
        Ok(durable::sync_parent(&path)?)
    }

    /// Grows a plain root disk to `size_gib`. A missing file is not an error, because the first start creates it at full size.
    ///
    /// # Errors
    /// [`Error::Qcow2`] for a disk of the first release that is not raw.
    pub fn grow_root(&self, vm: VmId, size_gib: u64) -> Result<(), Error> {
        let file = match open_for_writing(&self.dir(vm).plain_root_disk()) {
            // The VMM reports a path that is not a disk.
            Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::IsADirectory) => {
                return Ok(());
            }
            opened => opened?,
        };
        match files::root_format(&self.dir(vm), &file) {
            DiskFormat::Raw => Ok(grow(&file, size_gib)?),
            DiskFormat::Qcow2 if crate::disk::qcow2_bytes(&file)? >= size_gib << 30 => Ok(()),
            DiskFormat::Qcow2 => Err(Error::Qcow2),
        }
    }

    /// Gives a VM that is off the disks in `wanted`: creates missing volumes, and grows all files that are too small.
    pub(crate) fn provide(&self, vm: VmId, wanted: &WantedHardware) -> Result<(), Error> {
        for volume in wanted.provided_volumes() {
            self.ensure_volume(volume.id.into(), volume.size_gib)?;
        }
        match self.grow_root(vm, wanted.disk_gib) {
            // No VMM has the file open, so its header can be changed.
            Err(Error::Qcow2) => {
                let mut file = open_for_writing(&self.dir(vm).plain_root_disk())?;
                crate::disk::grow(&mut file, DiskFormat::Qcow2, wanted.disk_gib)?;
                Ok(file.sync_all()?)
            }
            grown => grown,
        }
    }

    /// Removes the file of a local volume durably, if there is one and `disposal` covers it.
    pub fn delete_volume(&self, disk: DiskId, disposal: &Disposal) -> Result<(), Error> {
        Ok(disposal::dispose_of_disk(&self.root, &self.volume_path(disk), disk, disposal)?)
    }

    /// Records durably that the change at `revision` detaches a volume from `vm`.
    pub fn record_detachment(&self, vm: VmId, revision: Revision) -> Result<(), Error> {
        match durable::write_json(&self.dir(vm).file(DETACHED), &revision, durable::Sync::Yes) {
            // A VM without a directory starts only with a quorum.
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            written => Ok(written?),
        }
    }

    /// The revision that [`Storage::record_detachment`] has last recorded.
    pub fn last_detachment(&self, vm: VmId) -> Result<Option<Revision>, Error> {
        Ok(durable::read_json(&self.dir(vm).file(DETACHED))?)
    }

    /// The local volumes that have a file on this host.
    pub fn volumes(&self) -> Result<Vec<DiskId>, Error> {
        Ok(files::list_ids(&self.volumes_dir(), ".img")?)
    }

    /// Creates [`Storage::volumes_dir`]. The VMM's user can open its own volumes there, and cannot list or change the rest.
    pub fn create_volumes_dir(&self) -> Result<(), Error> {
        Ok(files::create_dir(&self.volumes_dir(), 0o700)?)
    }
}

fn open_for_writing(path: &Path) -> io::Result<File> {
    OpenOptions::new().read(true).write(true).open(path)
}

fn grow(file: &File, size_gib: u64) -> io::Result<()> {
    if file.metadata()?.len() < size_gib << 30 {
        file.set_len(size_gib << 30)?;
        file.sync_all()?;
    }
    Ok(())
}
