//! Removes minors, resources and copies.

use std::path::Path;

use holm_model::{DiskId, Disposal};

use super::copy_files::{self, CopyFiles};
use super::notes::{self, Notes, Volume};
use super::proc_drbd::{self, State};
use super::programs::STATE_REFUSED;
use super::session::Session;
use super::{Error, device_dir, device_path, provision};
use crate::storage::{self, Placement, files};
use crate::{disk, disposal};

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
        disposal::remove_scratch(&device_dir(self.vm))?;
        // This succeeds if the resource does not exist.
        if Path::new(proc_drbd::PATH).exists() {
            self.drbdsetup(&["down", self.name.as_str()])?;
        }
        self.notes = Notes::default();
        Ok(copy_files::remove_file(&notes::path(&self.run_dir, self.vm))?)
    }

    pub fn delete(
        &mut self,
        files: &CopyFiles,
        keep_volumes: &[DiskId],
        disposal: &Disposal,
    ) -> Result<(), Error> {
        self.down()?;
        files.storage.settle(self.vm)?;
        let disks = files.read()?.map(|record| record.disks).unwrap_or_default();
        for disk in disks.into_keys().filter(|disk| *disk != files.root_id()) {
            let disposal = if keep_volumes.contains(&disk) { Disposal::NOTHING } else { disposal.clone() };
            self.forget_disk(files, disk, &disposal)?;
        }
        Ok(files.remove_dir(disposal)?)
    }

    pub fn forget_disk(&mut self, files: &CopyFiles, disk: DiskId, disposal: &Disposal) -> Result<(), Error> {
        if self.notes.volumes.iter().any(|volume| volume.id == disk) {
            return Err(Error::StillAttached(disk));
        }
        let Some(mut record) = files.read()? else { return Ok(()) };
        // A file that is not in the record does not belong to this copy.
        if record.disks.remove(&disk).is_some() {
            if !files.is_in_other_copy(disk)? {
                release_file(files, disk, disposal)?;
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
        // A new epoch needs a directory without disks, so it begins first.
        storage::enter_epoch(&dir, placement)?;
        disposal::merge_snapshots(&files.snapshots(), &dir.plain_snapshots())?;
        disposal::move_to(&root, &dir.plain_root_disk())?;
        Ok(files.remove_dir(&Disposal::NOTHING)?)
    }
}

fn release_file(files: &CopyFiles, disk: DiskId, disposal: &Disposal) -> std::io::Result<()> {
    let path = files.data(disk);
    if !disposal.covers_disk(disk) {
        return make_plain(&path);
    }
    disposal::dispose_of_disk(files.storage.root(), &path, disk, disposal)?;
    if path.parent().is_some_and(Path::exists) { disk::remove_unfinished(&path) } else { Ok(()) }
}

/// A disk with one copy does not need synchronous writes.
fn make_plain(path: &Path) -> std::io::Result<()> {
    files::open_existing(path)?.map_or(Ok(()), |file| files::set_synchronous(&file, false))
}
