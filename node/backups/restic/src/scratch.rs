//! A list that moves to a file without a name when it is long, so that it does not take the memory of the guests.
//! Without space for the file, it stays in memory, because a full disk must not prevent the prune that frees it.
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
    /// The blocks of [`MEMORY_RECORDS`] that the file could not take.
    unwritten: Vec<Vec<[u8; N]>>,
    /// The last records.
    tail: Vec<[u8; N]>,
    /// The page that was read last, with its number.
    page: RefCell<Option<(usize, [[u8; N]; PAGE_RECORDS])>>,
}

impl<const N: usize> ScratchList<N> {
    pub fn new(cache: &Cache) -> Self {
        // `/tmp` is often in memory.
        let temporary = || PathBuf::from(std::env::var_os("TMPDIR").unwrap_or_else(|| "/var/tmp".into()));
        Self { dir: cache.0.clone().unwrap_or_else(temporary), ..Self::default() }
    }

    pub fn count(&self) -> usize {
        self.checksums.len() * PAGE_RECORDS + self.unwritten.len() * MEMORY_RECORDS + self.tail.len()
    }

    pub fn push(&mut self, record: [u8; N]) {
        if self.tail.len() == MEMORY_RECORDS && (!self.unwritten.is_empty() || self.write_tail().is_err()) {
            self.unwritten.push(std::mem::take(&mut self.tail));
        }
        self.tail.push(record);
    }

    pub fn get(&self, at: usize) -> Result<[u8; N]> {
        let number = at / PAGE_RECORDS;
        let Some((file, expected)) = self.file.as_ref().zip(self.checksums.get(number)) else {
            let at = at - self.checksums.len() * PAGE_RECORDS;
            return Ok(self.unwritten.get(at / MEMORY_RECORDS).unwrap_or(&self.tail)[at % MEMORY_RECORDS]);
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
        (0..150_000_u32).for_each(|number| list.push(number.to_le_bytes()));
        assert_eq!((list.count(), list.tail.len()), (150_000, 18_928));
        assert!((0..150_000_u32).all(|number| list.get(number as usize).unwrap() == number.to_le_bytes()));
        list.file.as_ref().unwrap().write_all_at(&[9], 0).unwrap();
        assert!(!list.get(0).unwrap_err().is_damage());
    }

    #[test]
    fn list_continues_in_memory_when_a_write_fails() {
        let mut list = ScratchList::<4>::new(&Cache::default());
        (0..100_000_u32).for_each(|number| list.push(number.to_le_bytes()));
        let other = tempfile::NamedTempFile::new().unwrap();
        let writable = list.file.replace(File::open(other.path()).unwrap());
        (100_000..150_000_u32).for_each(|number| list.push(number.to_le_bytes()));
        list.file = writable;
        (150_000..200_000_u32).for_each(|number| list.push(number.to_le_bytes()));
        assert_eq!((list.count(), list.unwritten.len()), (200_000, 2));
        assert!((0..200_000_u32).all(|number| list.get(number as usize).unwrap() == number.to_le_bytes()));
    }
}
