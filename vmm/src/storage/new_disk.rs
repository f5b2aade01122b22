//! A disk that is written from its beginning, and stays without a name until it is committed.

use std::fs::File;
use std::path::PathBuf;

use super::{Error, Storage, files};
use crate::disk_floor;
use crate::disk_image::write_sparse;

pub struct NewDisk {
    file: File,
    root: PathBuf,
    offset: u64,
    /// How much more may be written before the free space is checked again.
    admitted_bytes: u64,
}

impl Storage {
    /// Begins a disk of `disk_bytes` that contains only zeros.
    pub fn new_disk(&self, disk_bytes: u64) -> Result<NewDisk, Error> {
        let file = files::nameless(&self.root)?;
        file.set_len(disk_bytes)?;
        Ok(NewDisk { file, root: self.root.clone(), offset: 0, admitted_bytes: 0 })
    }
}

impl NewDisk {
    pub fn write(&mut self, bytes: &[u8]) -> Result<(), Error> {
        let length = bytes.len() as u64;
        if self.admitted_bytes < length {
            self.admitted_bytes = files::STEP_BYTES.max(length);
            disk_floor::admit(&self.root, self.admitted_bytes).map_err(Error::NoSpace)?;
            files::start_writeback(&self.file);
        }
        write_sparse(&self.file, bytes, self.offset)?;
        (self.offset, self.admitted_bytes) = (self.offset + length, self.admitted_bytes - length);
        Ok(())
    }

    pub fn skip(&mut self, zero_bytes: u64) {
        self.offset += zero_bytes;
    }

    /// The file for [`Staged::add`](super::Staged::add).
    pub fn into_file(self) -> File {
        self.file
    }
}
