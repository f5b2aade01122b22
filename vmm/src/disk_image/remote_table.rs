//! Lists the partitions of a disk that is not a local file, such as a disk in a backup.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;

use super::part::Part;
use super::partition::Table;

/// Both kinds of partition table are within this many bytes.
const TABLE_BYTES: u64 = 64 << 10;

/// The number and the bytes of each partition, or the whole disk with the number 0. `scratch` is a directory for a
/// temporary file.
pub fn partitions(
    read_head: impl FnOnce(&mut [u8]) -> io::Result<()>,
    disk_bytes: u64,
    scratch: &Path,
) -> io::Result<Vec<(u32, Range<u64>)>> {
    let mut head = vec![0; TABLE_BYTES.min(disk_bytes) as usize];
    read_head(&mut head)?;
    let sparse =
        File::options().read(true).write(true).custom_flags(libc::O_TMPFILE).mode(0o600).open(scratch)?;
    sparse.write_all_at(&head, 0)?;
    sparse.set_len(disk_bytes)?;
    let table =
        Table::read(&Part::whole(sparse)?).map_err(|refusal| io::Error::other(refusal.to_string()))?;
    let listed = table.into_iter().flat_map(|table| table.partitions);
    let mut found: Vec<_> = listed.map(|it| (it.number, it.start..it.end.min(disk_bytes))).collect();
    found.retain(|(_, range)| !range.is_empty());
    if found.is_empty() {
        found.push((0, 0..disk_bytes));
    }
    Ok(found)
}
