//! A private sparse copy of a partition, whose pages are downloaded just before they are used.

use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;

use nix::fcntl::{FallocateFlags, fallocate};
use nix::sys::statvfs::fstatvfs;

use crate::error::{Error, Result};
use crate::superblock::{self, HEAD_BYTES};

const PAGE_BYTES: u64 = 4096;
/// Unchanged pages are discarded when they exceed this.
const CACHED_MIB_MAX: u64 = 16;
/// The largest journal that `mkfs.ext4` chooses has 1 GiB.
const CHANGED_MIB_MAX: u64 = 1024;
const ACCESS_MIB_MAX: u64 = 64;
/// The file is next to the disks of running guests, which need the rest of the space.
const FREE_MIB_MIN: u64 = 256;

/// Fills a buffer from an offset of the disk.
pub type ReadAt = Box<dyn FnMut(u64, &mut [u8]) -> io::Result<()>>;

pub(crate) struct Scratch {
    pub file: File,
    pub bytes: u64,
    read_at: ReadAt,
    cached: BTreeSet<u64>,
    changed: BTreeSet<u64>,
}

impl Scratch {
    pub fn new(read_at: ReadAt, bytes: u64, dir: &Path) -> Result<Self> {
        let file =
            File::options().read(true).write(true).custom_flags(libc::O_TMPFILE).mode(0o600).open(dir)?;
        file.set_len(bytes)?;
        Ok(Self { file, bytes, read_at, cached: BTreeSet::new(), changed: BTreeSet::new() })
    }

    /// Fails for unsupported features.
    pub fn needs_recovery(&mut self) -> Result<bool> {
        let mut head = [0; HEAD_BYTES];
        self.prepare(0, HEAD_BYTES as u64, false)?;
        self.file.read_exact_at(&mut head, 0)?;
        superblock::needs_recovery(&head)
    }

    /// Makes a range valid until the next call, or permanently for a write.
    pub fn prepare(&mut self, offset: u64, bytes: u64, is_write: bool) -> Result<()> {
        if offset.saturating_add(bytes) > self.bytes {
            return Err(Error::Damaged("a block is outside the partition"));
        }
        if bytes > ACCESS_MIB_MAX << 20 {
            return Err(Error::Limit(ACCESS_MIB_MAX, "MiB for one table"));
        }
        if self.cached.len() as u64 * PAGE_BYTES > CACHED_MIB_MAX << 20 {
            self.discard()?;
        }
        if is_write {
            self.check_space()?;
        }
        for page in offset / PAGE_BYTES..(offset + bytes).div_ceil(PAGE_BYTES) {
            if !self.cached.contains(&page) && !self.changed.contains(&page) {
                let (start, mut buffer) = (page * PAGE_BYTES, [0; PAGE_BYTES as usize]);
                let buffer = &mut buffer[..PAGE_BYTES.min(self.bytes - start) as usize];
                (self.read_at)(start, buffer)?;
                self.file.write_all_at(buffer, start)?;
                self.cached.insert(page);
            }
            if is_write {
                self.cached.remove(&page);
                self.changed.insert(page);
            }
        }
        if self.changed.len() as u64 * PAGE_BYTES > CHANGED_MIB_MAX << 20 {
            return Err(Error::Limit(CHANGED_MIB_MAX, "MiB of changes in the journal"));
        }
        Ok(())
    }

    fn check_space(&self) -> io::Result<()> {
        let found = fstatvfs(&self.file)?;
        match found.blocks_available().saturating_mul(found.fragment_size()) >> 20 >= FREE_MIB_MIN {
            true => Ok(()),
            false => Err(io::Error::other(format!(
                "the node has less than {FREE_MIB_MIN} MiB free to replay the journal. Free space, or use another node"
            ))),
        }
    }

    fn discard(&mut self) -> io::Result<()> {
        let pages: Vec<u64> = std::mem::take(&mut self.cached).into_iter().collect();
        let punch = FallocateFlags::FALLOC_FL_PUNCH_HOLE | FallocateFlags::FALLOC_FL_KEEP_SIZE;
        for run in pages.chunk_by(|page, next| page + 1 == *next) {
            fallocate(
                &self.file,
                punch,
                (run[0] * PAGE_BYTES) as i64,
                (run.len() as u64 * PAGE_BYTES) as i64,
            )?;
        }
        Ok(())
    }
}
