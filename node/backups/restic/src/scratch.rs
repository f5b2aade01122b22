//! A list that moves to a file without a name when it is long, so that it does not take the memory of the guests.
//!
//! A prune decides by these records. Each page therefore has a checksum, and no failure here counts as damage to the store.

use std::cell::RefCell;
use std::fs::{DirBuilder, File};
use std::hash::{DefaultHasher, Hasher};
use std::io;
use std::os::unix::fs::{DirBuilderExt, FileExt};
use std::path::{Path, PathBuf};

use nix::sys::statvfs::fstatvfs;

use crate::cache::Cache;
use crate::error::{Error, Result};

const PAGE_RECORDS: usize = 32;
const MEMORY_RECORDS: usize = 2048 * PAGE_RECORDS;
/// The cluster's log may be on the same file system.
const FREE_BYTES_MIN: u64 = 128 << 20;

/// Records of `N` bytes.
#[derive(Default)]
pub struct ScratchList<const N: usize> {
    dir: PathBuf,
    file: Option<File>,
    /// One for each page in the file.
    checksums: Vec<u64>,
    /// The records after those in the file.
    tail: Vec<[u8; N]>,
    /// The page that was read last, with its number.
    page: RefCell<Option<(usize, [[u8; N]; PAGE_RECORDS])>>,
}

impl<const N: usize> ScratchList<N> {
    pub fn new(cache: &Cache) -> Self {
        Self { dir: cache.0.clone().unwrap_or_else(std::env::temp_dir), ..Self::default() }
    }

    pub fn count(&self) -> usize {
        self.checksums.len() * PAGE_RECORDS + self.tail.len()
    }

    pub fn push(&mut self, record: [u8; N]) -> Result<()> {
        if self.tail.len() == MEMORY_RECORDS {
            self.write_tail().map_err(|cause| self.failure(cause))?;
        }
        self.tail.push(record);
        Ok(())
    }

    pub fn get(&self, at: usize) -> Result<[u8; N]> {
        let number = at / PAGE_RECORDS;
        let Some((file, expected)) = self.file.as_ref().zip(self.checksums.get(number)) else {
            return Ok(self.tail[at - self.checksums.len() * PAGE_RECORDS]);
        };
        if let Some((_, page)) = self.page.borrow().as_ref().filter(|(loaded, _)| *loaded == number) {
            return Ok(page[at % PAGE_RECORDS]);
        }
        let mut page = [[0; N]; PAGE_RECORDS];
        file.read_exact_at(page.as_flattened_mut(), (number * PAGE_RECORDS * N) as u64)
            .map_err(|cause| self.failure(cause))?;
        if checksum(&page) != *expected {
            return Err(self.failure(io::Error::other("the disk returned wrong data")));
        }
        self.page.replace(Some((number, page)));
        Ok(page[at % PAGE_RECORDS])
    }

    fn write_tail(&mut self) -> io::Result<()> {
        let file: &File = match &mut self.file {
            Some(file) => file,
            none => none.insert(create(&self.dir)?),
        };
        let disk = fstatvfs(file)?;
        if disk.blocks_available().saturating_mul(disk.fragment_size()) < FREE_BYTES_MIN {
            return Err(io::ErrorKind::StorageFull.into());
        }
        file.write_all_at(self.tail.as_flattened(), (self.checksums.len() * PAGE_RECORDS * N) as u64)?;
        self.checksums.extend(self.tail.chunks(PAGE_RECORDS).map(checksum));
        self.tail.clear();
        Ok(())
    }

    fn failure(&self, cause: io::Error) -> Error {
        Error::Scratch { place: self.dir.display().to_string(), cause }
    }
}

fn create(dir: &Path) -> io::Result<File> {
    DirBuilder::new().recursive(true).mode(0o700).create(dir)?;
    tempfile::tempfile_in(dir)
}

fn checksum<const N: usize>(page: &[[u8; N]]) -> u64 {
    let mut hasher = DefaultHasher::new();
    hasher.write(page.as_flattened());
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_list_returns_its_records_or_fails() {
        let mut list = ScratchList::<4>::new(&Cache::default());
        (0..150_000_u32).for_each(|number| list.push(number.to_le_bytes()).unwrap());
        assert_eq!((list.count(), list.tail.len()), (150_000, 18_928));
        assert!((0..150_000_u32).all(|number| list.get(number as usize).unwrap() == number.to_le_bytes()));
        list.file.as_ref().unwrap().write_all_at(&[9], 0).unwrap();
        assert!(!list.get(0).unwrap_err().is_damage());
    }
}
