//! Copies the disks of a backup into new files, and continues where an earlier attempt of the same restore has stopped.

use std::time::{Duration, Instant};

use holm_model::vm::LostData;
use holm_model::{OperationId, VmId};
use holm_restic::{FileReader, Id, Piece};
use holm_vmm::storage::{self, NewDisk, Staged, Storage};

use super::receive::Part;
use crate::backups::layout;

/// A crash loses about this much of the download.
const CHECKPOINT_PERIOD: Duration = Duration::from_secs(10);

pub struct Download {
    pub storage: Storage,
    pub backup: Id,
    pub vm: VmId,
    /// The volumes come first, in the order of the backup.
    pub(super) parts: Vec<Part>,
    /// Their names, and their positions in the backup.
    pub volumes: Vec<(String, usize)>,
    /// None for a salvage, which must read everything to list its losses.
    pub resumes: Option<OperationId>,
}

pub struct Disks {
    pub staged: Staged,
    pub losses: Vec<LostData>,
    /// The cause of the first loss.
    pub damage: Option<holm_restic::Error>,
}

#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    #[error(transparent)]
    Repository(#[from] holm_restic::Error),
    #[error(transparent)]
    Storage(#[from] storage::Error),
    #[error("{0} is too large")]
    TooLarge(String),
}

impl Download {
    /// It blocks. `progress` gets the number of bytes that have arrived.
    pub fn read(&self, file: FileReader, progress: &dyn Fn(u64)) -> Result<Disks, ReadError> {
        let read = self.read_parts(file, progress);
        // The guests of this node may need the space at once.
        if let (Err(ReadError::Storage(_)), Some(operation)) = (&read, self.resumes)
            && let Err(error) = self.storage.remove_partial_restore(operation)
        {
            tracing::warn!(%operation, %error, "cannot remove the downloaded data of a restore");
        }
        read
    }

    fn read_parts(&self, mut file: FileReader, progress: &dyn Fn(u64)) -> Result<Disks, ReadError> {
        let (mut losses, mut staged, mut done_bytes) = (Vec::new(), Staged::default(), 0_u64);
        for (at, part) in self.parts.iter().enumerate() {
            let volume = self.volumes.get(at);
            let position = volume.map_or(at, |(_, position)| *position);
            let path = layout::disk((part.disk != self.vm.into()).then_some(position));
            file.switch_to(self.backup, &path)?;
            if file.file_bytes() > part.disk_bytes {
                return Err(ReadError::TooLarge(part.label.clone()));
            }
            let source = format!("{}/{path}", part.sha256);
            let mut disk = match self.resumes {
                Some(operation) => {
                    self.storage.resume_disk(operation, part.disk, &source, part.disk_bytes)?
                }
                None => self.storage.new_disk(part.disk_bytes)?,
            };
            copy(&mut file, &mut disk, &|bytes| progress(done_bytes + bytes))?;
            done_bytes += disk.data_bytes();
            staged.add(part.disk, disk.into_file());
            losses.extend(LostData::of(volume.map(|(name, _)| name.clone()), file.lost()));
        }
        Ok(Disks { staged, losses, damage: file.into_damage() })
    }
}

/// Continues `disk` with the open file of a backup.
pub fn copy(file: &mut FileReader, disk: &mut NewDisk, progress: &dyn Fn(u64)) -> Result<(), ReadError> {
    file.resume_at(disk.offset());
    let mut saved_at = Instant::now();
    loop {
        match file.next_piece() {
            Ok(Some(Piece::Zeros(length))) => disk.skip(length),
            Ok(Some(Piece::Data(bytes))) => {
                disk.write(&bytes)?;
                progress(disk.data_bytes());
            }
            Ok(None) => return Ok(disk.checkpoint()?),
            Err(error) => {
                disk.checkpoint()?;
                return Err(error.into());
            }
        }
        if saved_at.elapsed() >= CHECKPOINT_PERIOD {
            disk.checkpoint()?;
            saved_at = Instant::now();
        }
    }
}
