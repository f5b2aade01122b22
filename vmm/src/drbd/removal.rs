//! Removes minors, resources and copies.

use std::path::Path;

use holm_model::DiskId;

use super::copy_files::{self, CopyFiles};
use super::notes::{self, Notes, Volume};
use super::proc_drbd::{self, State};
use super::programs::STATE_REFUSED;
use super::session::Session;
use super::{Error, device_dir, device_path, provision};
use crate::storage::{self, Placement, files};
use crate::{disk, disk_journal};

impl Session {
    /// Removes one minor of a disconnected resource. The other minors keep their attachment.
    pub fn remove_volume(&mut self, volume: Volume, state: State) -> Result<(), Error> {
        let attachment = self.notes.attachment.filter(|_| state.has_disk());
        self.note(|notes| notes.attachment = None)?;
        if state.is_primary {
            match self.demote_minor(volume.minor) {
                Err(error) if error.exit_code() == Some(STATE_REFUSED) => {
                    self.note(|notes| notes.attachment = attachment)?;
                    return Err(Error::Open(volume.id));
                }
                demoted => demoted?,
            }
        }
        copy_files::remove_file(&device_path(self.vm, volume.id))?;
        if state.has_disk() {
            self.on_minor("detach", volume.minor, &[])?;
        }
        if proc_drbd::read()?.contains_key(&volume.minor) {
            self.on_minor("del-minor", volume.minor, &[])?;
        }
        Ok(self.note(|notes| {
            notes.volumes.retain(|other| other.minor != volume.minor);
            notes.attachment = attachment;
        })?)
    }

    /// Not forced, so that DRBD refuses to detach a primary's last `UpToDate` disk.
    pub fn detach(&self) -> Result<(), Error> {
        self.on_minors("detach", &[], State::has_disk)
    }

    pub fn down(&mut self) -> Result<(), Error> {
        self.demote()?;
        self.disconnect()?;
        self.note(|notes| notes.attachment = None)?;
        disk_journal::remove_dir(&device_dir(self.vm))?;
        // This succeeds if the resource does not exist.
        if Path::new(proc_drbd::PATH).exists() {
            self.drbdsetup(&["down", self.name.as_str()])?;
        }
        self.notes = Notes::default();
        Ok(copy_files::remove_file(&notes::path(&self.run_dir, self.vm))?)
    }

    pub fn delete(&mut self, files: &CopyFiles, keep_volumes: &[DiskId]) -> Result<(), Error> {
        self.down()?;
        files.storage.settle(self.vm)?;
        let disks = files.read()?.map(|record| record.disks).unwrap_or_default();
        for disk in disks.into_keys().filter(|disk| *disk != files.root_id()) {
            self.forget_disk(files, disk, keep_volumes.contains(&disk))?;
        }
        Ok(files.remove_dir()?)
    }

    pub fn forget_disk(&mut self, files: &CopyFiles, disk: DiskId, keep_file: bool) -> Result<(), Error> {
        if self.notes.volumes.iter().any(|volume| volume.id == disk) {
            return Err(Error::StillAttached(disk));
        }
        let Some(mut record) = files.read()? else { return Ok(()) };
        // A file that is not in the record does not belong to this copy.
        if record.disks.remove(&disk).is_some() {
            if !files.is_in_other_copy(disk)? {
                release_file(&files.data(disk), keep_file)?;
            }
            copy_files::remove_file(&files.metadata(disk))?;
            files.write(&record)?;
        }
        Ok(self.note(|notes| notes.home = Some(record.home()))?)
    }

    pub fn dissolve(&mut self, files: &CopyFiles, placement: Placement) -> Result<(), Error> {
        self.down()?;
        files.storage.settle(self.vm)?;
        if !files.dir().try_exists()? {
            return Ok(());
        }
        let (dir, root) = (files.vm_dir(), files.data(files.root_id()));
        let _lock = storage::lock_stopped(&dir)?;
        if let Some(record) = files.read()? {
            record.disks.keys().try_for_each(|disk| provision::require_consistent(files, &record, *disk))?;
            record.disks.keys().try_for_each(|disk| make_plain(&files.data(*disk)))?;
        }
        // A new epoch removes the plain files of the previous one, so it begins first.
        storage::enter_epoch(&dir, placement)?;
        copy_files::move_snapshots(&files.snapshots(), &dir.plain_snapshots())?;
        copy_files::move_entry(&root, &dir.plain_root_disk())?;
        Ok(files.remove_dir()?)
    }
}

fn release_file(path: &Path, keep: bool) -> std::io::Result<()> {
    if keep {
        return make_plain(path);
    }
    copy_files::remove_file(path)?;
    if path.parent().is_some_and(Path::exists) { disk::remove_unfinished(path) } else { Ok(()) }
}

/// A disk with one copy does not need synchronous writes.
fn make_plain(path: &Path) -> std::io::Result<()> {
    files::open_existing(path)?.map_or(Ok(()), |file| copy_files::set_synchronous(&file, false))
}
