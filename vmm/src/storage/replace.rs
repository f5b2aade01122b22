//! Replaces the disks of a stopped VM, all or none. [`Storage::stage`] does the long work and changes nothing.
//! [`Storage::commit`] is short, and uses the [journal](crate::disk_journal) of the VM's disks.

use std::fs::File;
use std::io::Read;

use holm_model::{DiskId, Disposal, VmId};

use super::{Captured, Error, Placement, Progress, Storage, files, is_root};
use crate::vm_dir::{Lock, VmDir};
use crate::{disk, disk_floor, disk_journal, disposal, host, hypervisor, packed_disk, vm_files};

/// A disk that [`Storage::stage`] prepares.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Target {
    /// The root disk or the local volume that is replaced or created.
    pub disk: DiskId,
    /// The captured disk that provides its content. For a restore, this is `disk` itself.
    pub from: DiskId,
    /// The copy is grown to this size. With 0, it keeps the size of its source.
    pub size_gib: u64,
}

/// New disks that have no names yet. Dropping it frees them.
#[derive(Debug, Default)]
pub struct Staged {
    disks: Vec<(DiskId, File)>,
}

impl Staged {
    /// Adds the content of `disk`, which comes from [`Storage::unpack`].
    pub fn add(&mut self, disk: DiskId, file: File) {
        self.disks.push((disk, file));
    }
}

impl Storage {
    /// Unpacks the disk of a backup into a file without a name, for [`Staged::add`]. The disk is grown to `disk_bytes`.
    pub fn unpack(&self, packed: &mut dyn Read, disk_bytes: u64) -> Result<File, packed_disk::Error> {
        let file = files::nameless(&self.root)?;
        packed_disk::unpack(packed, &file, &self.root, disk_bytes)?;
        Ok(file)
    }

    /// Prepares new disks for `vm` as reflinks or sparse copies of captured disks, which can belong to another VM.
    ///
    /// # Errors
    /// [`Error::NoSpace`], [`Error::TooSmall`], and [`Error::MissingDisk`] if a source was not captured or is a root disk
    /// without a file.
    pub fn stage(
        &self,
        vm: VmId,
        captured: &Captured,
        targets: &[Target],
        progress: &Progress,
    ) -> Result<Staged, Error> {
        let (mut sources, mut data_bytes) = (Vec::new(), 0);
        for target in targets {
            let source = captured.disk(target.from).ok_or(Error::MissingDisk(target.from))?;
            data_bytes += source.file.as_ref().map_or(Ok(0), files::allocated_bytes)?;
            sources.push(source);
        }
        self.admit_copy(data_bytes)?;
        progress.begin_pass(data_bytes);
        let mut staged = Staged::default();
        for (target, source) in targets.iter().zip(sources) {
            let mut file = match &source.file {
                Some(file) => files::copy(file, &self.root, progress)?,
                None => files::nameless(&self.root)?,
            };
            if source.file.is_none() && is_root(vm, target.disk) {
                return Err(Error::MissingDisk(target.from));
            }
            disk::grow(&mut file, source.format, target.size_gib)?;
            staged.add(target.disk, file);
        }
        captured.check()?;
        for (_, file) in &staged.disks {
            file.sync_all()?;
        }
        Ok(staged)
    }

    /// Checks that no other placement occupies the VM's directory, so that a [`commit`](Self::commit) can succeed.
    pub fn check_directory(&self, placement: Placement) -> Result<(), Error> {
        let dir = self.dir(placement.vm);
        match has_epoch(&dir, placement) {
            Ok(false) if !disposal::has_guest_data(dir.path()) => Ok(()),
            Ok(false) | Err(Error::Moved) => Err(Error::Occupied(vm_files::OCCUPIED.to_owned())),
            other => other.map(drop),
        }
    }

    /// Makes the staged disks the disks of a VM that does not run. Its other disks and its snapshots stay.
    ///
    /// After a crash, the VM has all old disks or all new ones. DRBD must not have the disks attached.
    ///
    /// # Errors
    /// [`Error::Running`], and [`Error::Moved`] if the epoch has ended here. Both leave the disks as they were.
    pub fn commit(&self, placement: Placement, staged: Staged, disposal: &Disposal) -> Result<(), Error> {
        let (vm, dir) = (placement.vm, self.dir(placement.vm));
        if let Some((disk, _)) = staged.disks.iter().find(|(disk, _)| !disposal.covers_disk(*disk)) {
            return Err(Error::NotPermitted(*disk));
        }
        if staged.disks.iter().any(|(disk, _)| !is_root(vm, *disk)) {
            self.create_volumes_dir()?;
        }
        // Freeing a large file takes seconds. It happens when the file is closed, after the lock is released.
        let _replaced: Vec<_> =
            staged.disks.iter().map(|(disk, _)| File::open(self.disk_path(vm, *disk))).collect();
        let _lock = lock_stopped(&dir)?;
        enter_epoch(&dir, placement)?;
        disk_journal::replace(&dir, disposal, |journal| {
            staged.disks.iter().try_for_each(|(disk, file)| {
                let name = if is_root(vm, *disk) {
                    disposal::ROOT_DISK.to_owned()
                } else {
                    disposal::file_name(*disk)
                };
                files::link(file, &journal.join(name))
            })
        })?;
        Ok(())
    }

    /// Checks that reflinks or copies of `data_bytes` leave the free space floor intact.
    pub(super) fn admit_copy(&self, data_bytes: u64) -> Result<(), Error> {
        Ok(disk_floor::admit(&self.root, if files::can_reflink(&self.root) { 0 } else { data_bytes })?)
    }
}

/// Takes the lock of a VM that runs on neither driver, and creates its directory if necessary.
pub(crate) fn lock_stopped(dir: &VmDir) -> Result<Lock, Error> {
    dir.create()?;
    let lock = vm_files::lock_stopped(dir).map_err(|error| match error {
        hypervisor::Error::Refused(_) => Error::Running,
        hypervisor::Error::NotHere => Error::Moved,
        other => Error::Directory(other),
    })?;
    match dir.simulated()? {
        Some(run) if run.ended.is_none() && run.boot_id == host::boot_id()? => Err(Error::Running),
        Some(_) | None => Ok(lock),
    }
}

/// Whether the directory belongs to the epoch already. Fails with [`Error::Moved`] if the epoch has ended here.
pub(crate) fn has_epoch(dir: &VmDir, placement: Placement) -> Result<bool, Error> {
    match dir.epoch()? {
        Some(mark) if mark.epoch == placement.epoch && !mark.released => Ok(true),
        Some(mark) if mark.epoch >= placement.epoch => Err(Error::Moved),
        Some(_) | None => Ok(false),
    }
}

/// Prepares the directory for a new epoch. The caller holds the VM's lock.
pub(crate) fn clear_for_new_epoch(dir: &VmDir) -> Result<(), Error> {
    vm_files::clear_for_new_epoch(dir).map_err(|error| match error {
        hypervisor::Error::NotYet(reason) => Error::Occupied(reason),
        other => Error::Directory(other),
    })
}

/// Begins the epoch unless it has begun. The caller holds the VM's lock.
pub(crate) fn enter_epoch(dir: &VmDir, placement: Placement) -> Result<(), Error> {
    if !has_epoch(dir, placement)? {
        clear_for_new_epoch(dir)?;
        dir.begin_epoch(placement.epoch, Some(placement.cluster))?;
    }
    Ok(())
}
