//! Lists the partitions of a disk that is not a local file, such as a disk in a backup.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;

use super::part::{Part, number::le32};
use super::partition::Table;

/// Both kinds of partition table are within this many bytes.
const TABLE_BYTES: u64 = 64 << 10;
const SECTOR: u64 = 512;
/// The types of an extended partition in an MBR.
const EXTENDED: [u8; 3] = [0x05, 0x0f, 0x85];
const LOGICAL_MAX: usize = 60;

/// The number and the bytes of each partition, or the whole disk with the number 0. `scratch` is a directory for a
/// temporary file.
pub fn partitions(
    mut read_at: impl FnMut(u64, &mut [u8]) -> io::Result<()>,
    disk_bytes: u64,
    scratch: &Path,
) -> io::Result<Vec<(u32, Range<u64>)>> {
    let mut head = vec![0; TABLE_BYTES.min(disk_bytes) as usize];
    read_at(0, &mut head)?;
    let sparse =
        File::options().read(true).write(true).custom_flags(libc::O_TMPFILE).mode(0o600).open(scratch)?;
    sparse.write_all_at(&head, 0)?;
    sparse.set_len(disk_bytes)?;
    let table =
        Table::read(&Part::whole(sparse)?).map_err(|refusal| io::Error::other(refusal.to_string()))?;
    let is_mbr =
        table.as_ref().is_some_and(|table| table.disk_bytes.is_none() && table.sector_bytes == SECTOR);
    let mut found = Vec::new();
    for it in table.into_iter().flat_map(|table| table.partitions) {
        let range = it.start..it.end.min(disk_bytes);
        match is_mbr && EXTENDED.contains(&entry(&head, it.number as usize - 1).0) {
            true => found.extend((5..).zip(logical_partitions(&mut read_at, &range)?)),
            false => found.push((it.number, range)),
        }
    }
    found.retain(|(_, range)| !range.is_empty());
    if found.is_empty() {
        found.push((0, 0..disk_bytes));
    }
    Ok(found)
}

/// Follows the chain of boot records in an extended partition. Each has one partition, and the place of the next record.
fn logical_partitions(
    read_at: &mut dyn FnMut(u64, &mut [u8]) -> io::Result<()>,
    extended: &Range<u64>,
) -> io::Result<Vec<Range<u64>>> {
    let (mut found, mut at, mut sector) = (Vec::new(), extended.start, [0; SECTOR as usize]);
    for _ in 0..LOGICAL_MAX {
        if at + SECTOR > extended.end {
            break;
        }
        read_at(at, &mut sector)?;
        if sector[510..] != [0x55, 0xaa] {
            return Ok(found);
        }
        let ((_, start, bytes), (next_kind, next, _)) = (entry(&sector, 0), entry(&sector, 1));
        found.extend((bytes > 0).then(|| at + start..extended.end.min(at + start + bytes)));
        if !EXTENDED.contains(&next_kind) {
            return Ok(found);
        }
        at = extended.start + next;
    }
    Err(io::Error::other(format!(
        "the list of logical partitions is damaged, or has more than {LOGICAL_MAX} entries"
    )))
}

/// The type, the offset and the size in bytes of an entry in a boot record.
fn entry(record: &[u8], index: usize) -> (u8, u64, u64) {
    let entry = &record[446 + 16 * index..];
    (entry[4], u64::from(le32(entry, 8)) * SECTOR, u64::from(le32(entry, 12)) * SECTOR)
}
