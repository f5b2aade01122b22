//! Gives a disk the files of its lineage.
//!
//! A disk is recorded as finished only after both files are durable, so an interrupted creation is repeated. A failure of
//! the storage is always an error, and is never taken for a missing file.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use holm_model::DiskId;

use super::copy_files::{self, CopyFiles, Entry, Record};
use super::metadata::{self, Generation};
use super::session::Session;
use super::{Content, Error, LaidOutDisk, Layout, Origin};
use crate::disk_image::next_data;
use crate::hypervisor::DiskFormat;
use crate::storage::{self, files};
use crate::{disk, disposal, durable};

/// The copy directory while disks are being added to it.
pub struct Provision<'a> {
    pub files: &'a CopyFiles,
    pub record: Record,
}

impl<'a> Provision<'a> {
    /// Creates the directory if necessary, and assigns it to the layout's mirror.
    pub fn begin(files: &'a CopyFiles, layout: &Layout) -> Result<Self, Error> {
        let stored = files.read()?;
        let disks = stored.as_ref().map(|record| record.disks.clone()).unwrap_or_default();
        let record = Record { version: durable::FORMAT, cluster: layout.cluster, began: layout.began, disks };
        if stored.as_ref() != Some(&record) {
            files.create_dir()?;
            files.write(&record)?;
        }
        Ok(Self { files, record })
    }

    /// Whether the node has both files of the disk's lineage.
    pub fn has_files(&self, disk: &LaidOutDisk) -> Result<bool, Error> {
        if !self.had_lineage(disk) {
            return Ok(false);
        }
        let header = metadata::read(&self.files.metadata(disk.id))?;
        let data_bytes = copy_files::length(&self.files.data(disk.id))?;
        Ok(header.zip(data_bytes).is_some_and(|(header, data_bytes)| data_bytes >= header.data_bytes))
    }

    pub fn is_pristine(&self, disk: DiskId) -> bool {
        self.record.disks.get(&disk).is_some_and(|entry| entry.is_pristine)
    }

    /// Creates the files from the disk's origin.
    pub fn create(&mut self, session: &Session, disk: &LaidOutDisk) -> Result<(), Error> {
        if disk.id != self.files.root_id() {
            self.files.storage.create_volumes_dir()?;
        }
        let is_pristine = match &disk.origin {
            Origin::Own { create } => self.seed(session, disk, create.as_ref())?,
            // The data file stays, because it may be all that is left of the disk. A resynchronisation overwrites all of it.
            Origin::Same(_) | Origin::Empty if self.had_lineage(disk) => {
                metadata::create(session, &self.files.metadata(disk.id), None)?;
                if !self.files.data(disk.id).try_exists()? {
                    self.create_data(disk, &Content::Blank)?;
                }
                false
            }
            Origin::Same(content) => self.replace(session, disk, Some(content)).map(|()| false)?,
            Origin::Empty => self.replace(session, disk, None).map(|()| false)?,
        };
        // Later snapshots are stored in the copy directory once it has this directory.
        if disk.id == self.files.root_id() {
            files::create_dir(&self.files.snapshots(), 0o700)?;
        }
        self.set(disk.id, Some(Entry { lineage: disk.lineage, is_pristine, is_finished: true }))
    }

    fn had_lineage(&self, disk: &LaidOutDisk) -> bool {
        self.record
            .disks
            .get(&disk.id)
            .is_some_and(|entry| entry.is_finished && entry.lineage == disk.lineage)
    }

    fn replace(
        &mut self,
        session: &Session,
        disk: &LaidOutDisk,
        content: Option<&Content>,
    ) -> Result<(), Error> {
        if let Some(Content::Image(image)) = content {
            // The older copy is kept until its replacement can be made.
            File::open(image)?;
        }
        let (data, root) = (self.files.data(disk.id), self.files.storage.root());
        if !self.record.disks.contains_key(&disk.id) {
            disposal::remove_outdated_copy(root, &data, disk.id, false)?;
        }
        self.set(disk.id, Some(Entry { lineage: disk.lineage, is_pristine: false, is_finished: false }))?;
        disposal::remove_outdated_copy(root, &data, disk.id, true)?;
        self.create_data(disk, content.unwrap_or(&Content::Blank))?;
        let data_bytes = data.metadata()?.len();
        let generation = content.map(|content| Generation { uuid: pristine_uuid(disk, content), data_bytes });
        metadata::create(session, &self.files.metadata(disk.id), generation)
    }

    /// Declares the existing file to be the content of the lineage. Returns whether the disk is pristine.
    fn seed(
        &mut self,
        session: &Session,
        disk: &LaidOutDisk,
        create: Option<&Content>,
    ) -> Result<bool, Error> {
        let (data, is_root) = (self.files.data(disk.id), disk.id == self.files.root_id());
        if is_root {
            self.adopt_plain_files()?;
        }
        let pristine = if data.try_exists()? {
            require_consistent(self.files, &self.record, disk.id)?;
            // The other node would create a root disk from the VM's image, even if this file is blank.
            let begins_blank = create.map_or(!is_root, |content| *content == Content::Blank);
            (begins_blank && !has_data(&data)?).then_some(&Content::Blank)
        } else {
            let content = create.ok_or(Error::MissingDisk(disk.id))?;
            // Metadata that belonged to the lost file must not describe the new one.
            copy_files::remove_file(&self.files.metadata(disk.id))?;
            self.set(disk.id, None)?;
            self.create_data(disk, content)?;
            Some(content)
        };
        let file = copy_files::open(&data)?;
        let data_bytes = file.metadata()?.len().max(disk.size_gib << 30);
        file.set_len(data_bytes)?;
        // A VMM that ran on the plain file may have left writes in the page cache.
        file.sync_all()?;
        let uuid = pristine.map_or_else(random, |content| Ok(pristine_uuid(disk, content)))?;
        metadata::create(session, &self.files.metadata(disk.id), Some(Generation { uuid, data_bytes }))?;
        Ok(pristine.is_some())
    }

    /// Moves the root disk and the snapshots of a stopped VM into the copy directory. Those of a released epoch are outdated.
    fn adopt_plain_files(&self) -> Result<(), Error> {
        let (dir, root) = (self.files.vm_dir(), self.files.data(self.files.root_id()));
        if dir.epoch()?.is_none_or(|mark| mark.released) {
            return Ok(());
        }
        if root.try_exists()? {
            let plain = dir.plain_root_disk();
            return if plain.try_exists()? {
                Err(Error::TwoRootDisks { plain, copied: root })
            } else {
                Ok(())
            };
        }
        let _lock = storage::lock_stopped(&dir)?;
        if let Some(file) = files::open_existing(&dir.plain_root_disk())?
            && files::root_format(&dir, &file) == DiskFormat::Qcow2
        {
            return Err(Error::Qcow2);
        }
        disposal::merge_snapshots(&dir.plain_snapshots(), &self.files.snapshots())?;
        Ok(disposal::move_to(&dir.plain_root_disk(), &root)?)
    }

    fn create_data(&self, disk: &LaidOutDisk, content: &Content) -> Result<(), disk::Error> {
        let path = self.files.data(disk.id);
        match content {
            Content::Blank => disk::blank(&path, disk.size_gib),
            Content::Image(image) => disk::from_image(image, DiskFormat::Raw, &path, disk.size_gib),
        }
    }

    fn set(&mut self, disk: DiskId, entry: Option<Entry>) -> Result<(), Error> {
        let old = match entry {
            Some(entry) => self.record.disks.insert(disk, entry),
            None => self.record.disks.remove(&disk),
        };
        if old != entry {
            self.files.write(&self.record)?;
        }
        Ok(())
    }
}

/// Refuses a file that is known to be a mixture of old and new data.
pub fn require_consistent(files: &CopyFiles, record: &Record, disk: DiskId) -> Result<(), Error> {
    let is_unfinished = record.disks.get(&disk).is_some_and(|entry| !entry.is_finished);
    if is_unfinished || metadata::read(&files.metadata(disk))?.is_some_and(|header| !header.is_consistent) {
        return Err(Error::Inconsistent(disk));
    }
    Ok(())
}

pub fn random() -> std::io::Result<u64> {
    let mut bytes = [0; 8];
    File::open("/dev/urandom")?.read_exact(&mut bytes)?;
    Ok(u64::from_be_bytes(bytes))
}

fn has_data(path: &Path) -> std::io::Result<bool> {
    let file = File::open(path)?;
    Ok(next_data(&file, 0, file.metadata()?.len())?.is_some())
}

/// Both nodes derive the same UUID. If they disagree about the kind of content, DRBD refuses to connect them.
fn pristine_uuid(disk: &LaidOutDisk, content: &Content) -> u64 {
    let kind = if *content == Content::Blank { "blank" } else { "image" };
    let hash = blake3::hash(format!("{} {} {kind}", disk.id, disk.lineage).as_bytes());
    u64::from_be_bytes(std::array::from_fn(|index| hash.as_bytes()[index]))
}

#[cfg(test)]
mod tests;
