//! DRBD's external metadata: a header of 4 KiB, the activity log, and a bitmap with one bit per 4 KiB of data.
//!
//! `drbdmeta` creates the file. Four fields of the header are then set here, because `drbdmeta set-gi` cannot set the two
//! sizes. If either size changes at the first attach, DRBD marks the whole disk as out of sync.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::fd::AsFd;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;

use holm_model::limits::DISK_GIB_MAX;

use super::Error;
use super::programs::Program;
use super::session::Session;
use crate::durable;
use crate::storage::files;

// Offsets in `struct meta_data_on_disk`. All numbers are big-endian.
const DATA_SECTORS_AT: usize = 0;
const CURRENT_UUID_AT: usize = 8;
const BITMAP_UUID_AT: usize = 16;
const FLAGS_AT: usize = 56;
const MAGIC_AT: usize = 60;
const FILE_SECTORS_AT: usize = 64;
const BITMAP_SECTOR_AT: usize = 76;
const HEADER_BYTES: usize = 80;

/// The second value means that the activity log has not been applied.
const MAGIC: [u32; 2] = [0x8374_026b, 0x8374_026c];
const CONSISTENT: u32 = 1;
const FULL_SYNC: u32 = 1 << 3;
const WAS_UP_TO_DATE: u32 = 1 << 4;
const CRASHED_PRIMARY: u32 = 1 << 6;

/// The data that one bit of the bitmap stands for.
const BLOCK_BYTES: u64 = 4096;

/// The smallest file that DRBD accepts. It includes the header and the activity log.
const BASE_BYTES: u64 = 1 << 20;
/// The file is sparse, and has room for the largest disk. Its length therefore never changes.
const FILE_BYTES: u64 = needed_bytes(DISK_GIB_MAX);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Header {
    /// The size of the disk when it was last attached.
    pub data_bytes: u64,
    pub is_consistent: bool,
}

/// The identity of a complete disk. DRBD takes two disks with the same UUID to be equal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Generation {
    pub uuid: u64,
    pub data_bytes: u64,
}

/// None if the file is missing or does not contain metadata. A failure of the storage is an error.
pub fn read(path: &Path) -> io::Result<Option<Header>> {
    let Some(file) = files::open_existing(path)? else { return Ok(None) };
    if file.metadata()?.len() != FILE_BYTES {
        return Ok(None);
    }
    let mut header = [0; HEADER_BYTES];
    file.read_exact_at(&mut header, 0)?;
    Ok(MAGIC.contains(&u32::from_be_bytes(field(&header, MAGIC_AT))).then(|| Header {
        data_bytes: u64::from_be_bytes(field(&header, DATA_SECTORS_AT)).saturating_mul(512),
        is_consistent: u32::from_be_bytes(field(&header, FLAGS_AT)) & CONSISTENT != 0,
    }))
}

/// The blocks in which a verification has found that a disk differs from its other copy.
pub struct Differences {
    /// It changes with each resynchronisation.
    pub uuid: u64,
    pub ranges: Vec<Range<u64>>,
}

/// None if the bitmap has another purpose: the disk is incomplete, or has been written without its peer.
pub fn differences(path: &Path) -> io::Result<Option<Differences>> {
    let (file, mut header) = (File::open(path)?, [0; HEADER_BYTES]);
    file.read_exact_at(&mut header, 0)?;
    let flags = u32::from_be_bytes(field(&header, FLAGS_AT)) & (CONSISTENT | FULL_SYNC | CRASHED_PRIMARY);
    if flags != CONSISTENT || u64::from_be_bytes(field(&header, BITMAP_UUID_AT)) != 0 {
        return Ok(None);
    }
    let data_bytes = u64::from_be_bytes(field(&header, DATA_SECTORS_AT)).saturating_mul(512);
    let mut bitmap = vec![0; (data_bytes.min(DISK_GIB_MAX << 30) / BLOCK_BYTES / 8) as usize];
    file.read_exact_at(&mut bitmap, u64::from(u32::from_be_bytes(field(&header, BITMAP_SECTOR_AT))) * 512)?;
    Ok(Some(Differences {
        uuid: u64::from_be_bytes(field(&header, CURRENT_UUID_AT)),
        ranges: marked(&bitmap),
    }))
}

/// The marked bytes of the disk. The lowest bit of each byte comes first.
fn marked(bitmap: &[u8]) -> Vec<Range<u64>> {
    let mut ranges: Vec<Range<u64>> = Vec::new();
    for (index, byte) in (0..).zip(bitmap).filter(|(_, byte)| **byte != 0) {
        for bit in (0..8).filter(|bit| byte >> bit & 1 == 1) {
            let start = (index * 8 + bit) * BLOCK_BYTES;
            match ranges.last_mut() {
                Some(last) if last.end == start => last.end += BLOCK_BYTES,
                _ => ranges.push(start..start + BLOCK_BYTES),
            }
        }
    }
    ranges
}

/// Replaces the metadata atomically. Without a generation, the disk is `Inconsistent`.
pub fn create(session: &Session, path: &Path, generation: Option<Generation>) -> Result<(), Error> {
    let temporary = path.with_extension("tmp");
    let file =
        File::options().read(true).write(true).create(true).truncate(true).mode(0o600).open(&temporary)?;
    reserve(&file, 0)?;
    let name = temporary.to_string_lossy();
    session.run(Program::Drbdmeta, &["--force", "-", "v08", &name, "flex-external", "create-md"])?;
    let mut header = [0; HEADER_BYTES];
    file.read_exact_at(&mut header, 0)?;
    let flags = u32::from_be_bytes(field(&header, FLAGS_AT));
    let mut set = |at: usize, bytes: &[u8]| header[at..at + bytes.len()].copy_from_slice(bytes);
    set(FILE_SECTORS_AT, &((FILE_BYTES / 512) as u32).to_be_bytes());
    if let Some(Generation { uuid, data_bytes }) = generation {
        set(DATA_SECTORS_AT, &(data_bytes / 512).to_be_bytes());
        // The lowest bit stands for the role, and small values have special meanings.
        set(CURRENT_UUID_AT, &((uuid | (1 << 63)) & !1).to_be_bytes());
        set(FLAGS_AT, &(flags | CONSISTENT | WAS_UP_TO_DATE).to_be_bytes());
    }
    file.write_all_at(&header, 0)?;
    file.set_len(FILE_BYTES)?;
    file.sync_all()?;
    std::fs::rename(&temporary, path)?;
    Ok(durable::sync_parent(path)?)
}

/// Allocates the part that a disk of `size_gib` uses, so that DRBD can update it on a full file system.
pub fn reserve(file: &File, size_gib: u64) -> io::Result<()> {
    let bytes = needed_bytes(size_gib.min(DISK_GIB_MAX));
    Ok(nix::fcntl::posix_fallocate(file.as_fd(), 0, bytes as libc::off_t)?)
}

/// Marks the extents that were active during a crash in the bitmap. Returns false if the metadata is damaged.
pub fn apply_activity_log(session: &Session, device: &str) -> Result<bool, Error> {
    match session.run(Program::Drbdmeta, &["-", "v08", device, "flex-external", "apply-al"]) {
        // Failures of the storage have other exit codes, except for the final update of the header.
        Err(Error::Failed { exit_code: Some(1), output, .. })
            if !output.contains("update of super block") =>
        {
            Ok(false)
        }
        outcome => outcome.map(|_| true),
    }
}

const fn needed_bytes(size_gib: u64) -> u64 {
    BASE_BYTES + size_gib * (32 << 10)
}

fn field<const N: usize>(header: &[u8; HEADER_BYTES], at: usize) -> [u8; N] {
    std::array::from_fn(|index| header[at + index])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn adjacent_bits_form_one_range() {
        assert_eq!(marked(&[0b1000_0010, 0b0000_0001, 0]), [4096..8192, 28_672..36_864]);
    }
}
