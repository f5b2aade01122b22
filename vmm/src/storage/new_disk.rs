//! A disk that is written from its beginning. That of a restore has a name and a checkpoint, so its download can resume.
//!
//! ```text
//! <root>/restores/<operation>/<disk>.part
//! <root>/restores/<operation>/<disk>.json     written only after the data before its offset is durable
//! ```

use std::fs::File;
use std::io;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::PathBuf;

use holm_model::{DiskId, OperationId};
use serde::{Deserialize, Serialize};

use super::{Error, Storage, files};
use crate::disk_image::write_sparse;
use crate::{disk_floor, disposal, durable};

const RESTORES: &str = "restores";

pub struct NewDisk {
    file: File,
    root: PathBuf,
    position: Checkpoint,
    /// None if the disk has no name.
    checkpoint_path: Option<PathBuf>,
    /// How much more may be written before the free space is checked again.
    admitted_bytes: u64,
}

#[derive(Default, Serialize, Deserialize)]
struct Checkpoint {
    /// Identifies the content.
    source: String,
    offset: u64,
    /// The bytes before `offset` that were not skipped.
    data_bytes: u64,
}

impl Storage {
    /// Begins a disk of `disk_bytes` that contains only zeros, and has no name until it is committed.
    pub fn new_disk(&self, disk_bytes: u64) -> Result<NewDisk, Error> {
        let file = files::nameless(&self.root)?;
        file.set_len(disk_bytes)?;
        let (root, position) = (self.root.clone(), Checkpoint::default());
        Ok(NewDisk { file, root, position, checkpoint_path: None, admitted_bytes: 0 })
    }

    /// Continues the disk of a restore at its last checkpoint for `source`, or begins it.
    pub fn resume_disk(
        &self,
        operation: OperationId,
        disk: DiskId,
        source: &str,
        disk_bytes: u64,
    ) -> Result<NewDisk, Error> {
        let dir = self.restore_dir(operation);
        files::create_dir(&self.root.join(RESTORES), 0o700)?;
        files::create_dir(&dir, 0o700)?;
        let path = dir.join(format!("{disk}.part"));
        let file =
            File::options().read(true).write(true).create(true).truncate(false).mode(0o600).open(&path)?;
        // An earlier attempt may still be writing the file, or may have made it the VM's disk just before a crash.
        if file.try_lock().is_err() || file.metadata()?.nlink() > 1 {
            return self.new_disk(disk_bytes);
        }
        let (path, length) = (path.with_extension("json"), file.metadata()?.len().min(disk_bytes));
        let position = match durable::read_json::<Checkpoint>(&path) {
            Ok(Some(saved)) if saved.source == source && saved.offset <= length => saved,
            Ok(_) | Err(_) => Checkpoint { source: source.to_owned(), ..Checkpoint::default() },
        };
        let root = self.root.clone();
        let disk = NewDisk { file, root, position, checkpoint_path: Some(path), admitted_bytes: 0 };
        // A rejected checkpoint must not become valid when the file grows.
        disk.checkpoint()?;
        // After a power cut, the rest can contain anything. Writing again would not clear it, because zeros are skipped.
        disk.file.set_len(disk.offset())?;
        disk.file.set_len(disk_bytes)?;
        Ok(disk)
    }

    /// Makes a complete disk the file of a volume. It fails if the volume has a file.
    pub fn link_volume(&self, volume: DiskId, disk: NewDisk) -> Result<(), Error> {
        let path = self.volume_path(volume);
        self.create_volumes_dir()?;
        files::link(&disk.file, &path)?;
        Ok(durable::sync_parent(&path)?)
    }

    /// Whether an earlier attempt of this restore has made the volume's file. None if the volume has no file.
    pub fn has_linked_volume(&self, operation: OperationId, volume: DiskId) -> Result<Option<bool>, Error> {
        let path = self.volume_path(volume);
        let Some(file) = files::open_existing(&path)? else { return Ok(None) };
        durable::sync_parent(&path)?;
        let part = files::open_existing(&self.restore_dir(operation).join(format!("{volume}.part")))?;
        let own = part.map(|part| part.metadata()).transpose()?.map(|part| part.ino());
        Ok(Some(own == Some(file.metadata()?.ino())))
    }

    /// The restores that have files from [`Self::resume_disk`].
    pub fn partial_restores(&self) -> io::Result<Vec<OperationId>> {
        files::list_ids(&self.root.join(RESTORES), "")
    }

    /// Removes these files. Committed disks have another name, and stay.
    pub fn remove_partial_restore(&self, operation: OperationId) -> io::Result<()> {
        let dir = self.restore_dir(operation);
        if disposal::remove_scratch(&dir)? { durable::sync_parent(&dir) } else { Ok(()) }
    }

    fn restore_dir(&self, operation: OperationId) -> PathBuf {
        self.root.join(RESTORES).join(operation.to_string())
    }
}

impl NewDisk {
    /// The position of the next byte.
    pub fn offset(&self) -> u64 {
        self.position.offset
    }

    /// The number of bytes that all attempts have written.
    pub fn data_bytes(&self) -> u64 {
        self.position.data_bytes
    }

    /// Lets a later attempt continue from here.
    pub fn checkpoint(&self) -> Result<(), Error> {
        let Some(path) = &self.checkpoint_path else { return Ok(()) };
        self.file.sync_all()?;
        Ok(durable::write_json(path, &self.position, durable::Sync::Yes)?)
    }

    pub fn write(&mut self, bytes: &[u8]) -> Result<(), Error> {
        let length = bytes.len() as u64;
        if self.admitted_bytes < length {
            self.admitted_bytes = files::STEP_BYTES.max(length);
            if disk_floor::admit(&self.root, self.admitted_bytes).is_err() {
                // The rest of the disk may be smaller than a step.
                self.admitted_bytes = length;
                disk_floor::admit(&self.root, length).map_err(Error::NoSpace)?;
            }
            files::start_writeback(&self.file);
        }
        write_sparse(&self.file, bytes, self.position.offset)?;
        self.position.offset += length;
        self.position.data_bytes += length;
        self.admitted_bytes -= length;
        Ok(())
    }

    pub fn skip(&mut self, zero_bytes: u64) {
        self.position.offset += zero_bytes;
    }

    /// The file for [`Staged::add`](super::Staged::add).
    pub fn into_file(self) -> File {
        self.file
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::FileExt;

    use super::*;

    fn resume(storage: &Storage, source: &str) -> NewDisk {
        storage.resume_disk(OperationId::default(), DiskId::default(), source, 8).expect("a disk")
    }

    fn content(disk: &NewDisk) -> [u8; 8] {
        let mut bytes = [0; 8];
        disk.file.read_exact_at(&mut bytes, 0).expect("read");
        bytes
    }

    /// A child process of another test can inherit the descriptor for a moment, and with it the lock.
    fn close(disk: NewDisk) {
        disk.into_file().unlock().expect("unlock");
    }

    #[test]
    fn only_checkpointed_bytes_of_the_same_source_are_kept() {
        let dir = tempfile::tempdir().expect("a directory");
        let storage = Storage::new(dir.path());
        let mut disk = resume(&storage, "monday");
        disk.skip(1);
        disk.write(b"ab").expect("write");
        disk.checkpoint().expect("checkpoint");
        disk.write(b"cd").expect("write");
        assert_eq!(resume(&storage, "monday").offset(), 0, "the file is in use");
        close(disk);

        let disk = resume(&storage, "monday");
        assert_eq!((disk.offset(), disk.data_bytes(), content(&disk)), (3, 2, *b"\0ab\0\0\0\0\0"));
        close(disk);
        let disk = resume(&storage, "tuesday");
        assert_eq!((disk.offset(), content(&disk)), (0, [0; 8]));
    }

    #[test]
    fn committed_disk_is_never_written_again() {
        let dir = tempfile::tempdir().expect("a directory");
        let (storage, committed) = (Storage::new(dir.path()), dir.path().join("committed"));
        let mut disk = resume(&storage, "monday");
        disk.write(b"abcdefgh").expect("write");
        files::link(&disk.file, &committed).expect("link");
        close(disk);
        resume(&storage, "monday").write(b"xy").expect("write");
        storage.remove_partial_restore(OperationId::default()).expect("remove");
        assert!(storage.partial_restores().expect("list").is_empty());
        assert_eq!(std::fs::read(committed).expect("read"), b"abcdefgh");
    }
}
