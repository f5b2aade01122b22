//! VHDX, of Hyper-V: blocks through one table, found by way of regions and metadata. By Microsoft's
//! [MS-VHDX].

use super::budget::Budget;
use super::part::{Part, number::*};
use super::run::{Data, Layout, Run};
use super::{Format, Refusal};

const FORMAT: Format = Format::Vhdx;
const MIB: u64 = 1 << 20;
const HEADERS: [u64; 2] = [64 << 10, 128 << 10];
const REGIONS: [u64; 2] = [192 << 10, 256 << 10];
/// Length of a region table and of a metadata table.
const TABLE_BYTES: usize = 64 << 10;
const MAX_ENTRIES: usize = 2047;
/// Most blocks of one disk: 64 TiB in blocks of 1 MiB.
const MAX_BLOCKS: u64 = 64 << 20;

// Identifiers as they lie in the file.
const BLOCK_TABLE: [u8; 16] =
    [0x66, 0x77, 0xc2, 0x2d, 0x23, 0xf6, 0x00, 0x42, 0x9d, 0x64, 0x11, 0x5e, 0x9b, 0xfd, 0x4a, 0x08];
const METADATA: [u8; 16] =
    [0x06, 0xa2, 0x7c, 0x8b, 0x90, 0x47, 0x9a, 0x4b, 0xb8, 0xfe, 0x57, 0x5f, 0x05, 0x0f, 0x88, 0x6e];
const FILE_PARAMETERS: [u8; 16] =
    [0x37, 0x67, 0xa1, 0xca, 0x36, 0xfa, 0x43, 0x4d, 0xb3, 0xb6, 0x33, 0xf0, 0xaa, 0x44, 0xe7, 0x6b];
const DISK_SIZE: [u8; 16] =
    [0x24, 0x42, 0xa5, 0x2f, 0x1b, 0xcd, 0x76, 0x48, 0xb2, 0x11, 0x5d, 0xbe, 0xd8, 0x3b, 0xf4, 0xb8];
const SECTOR_SIZE: [u8; 16] =
    [0x1d, 0xbf, 0x41, 0x81, 0x6f, 0xa9, 0x09, 0x47, 0xba, 0x47, 0xf2, 0x33, 0xa8, 0xfa, 0xab, 0x5f];

fn damaged(why: &str) -> Refusal {
    Refusal::damaged(format!("{FORMAT} disk"), why)
}

/// Finds the disk's data in the file, and the size of its logical sectors.
pub(super) fn open(part: &Part) -> Result<(Layout<'_>, u64), Refusal> {
    refuse_log(part)?;
    let regions = REGIONS.iter().find_map(|at| checked(part, *at, b"regi", TABLE_BYTES));
    let regions = regions.ok_or_else(|| damaged("its region table is invalid"))?;
    let table_at = entry(&regions, 8, 16, &BLOCK_TABLE).map(|entry| le64(entry, 16));
    let metadata_at = entry(&regions, 8, 16, &METADATA).map(|entry| le64(entry, 16));
    let (Some(table_at), Some(metadata_at)) = (table_at, metadata_at) else {
        return Err(damaged("its region table has no entry for the blocks or the metadata"));
    };
    let metadata = part.bytes(FORMAT, metadata_at, TABLE_BYTES)?;
    let item = |id: &[u8; 16], len: usize| {
        let at = (metadata.starts_with(b"metadata")).then(|| entry(&metadata, 10, 32, id)).flatten();
        let at = at.map(|entry| metadata_at.saturating_add(u64::from(le32(entry, 16))));
        part.bytes(FORMAT, at.ok_or_else(|| damaged("its metadata is incomplete"))?, len)
    };
    let parameters = item(&FILE_PARAMETERS, 8)?;
    let (block, flags) = (u64::from(le32(&parameters, 0)), le32(&parameters, 4));
    let size_bytes = le64(&item(&DISK_SIZE, 8)?, 0);
    let sector = u64::from(le32(&item(&SECTOR_SIZE, 4)?, 0));
    if flags & 2 != 0 {
        return Err(Refusal::Unusable {
            format: FORMAT,
            why: "is a differencing disk, which needs its parent".to_owned(),
            advice: "Merge it with its parent in Hyper-V (`Merge-VHD`), and import the result",
        });
    }
    let blocks =
        size_bytes.checked_div(block).map(|blocks| blocks + 1).filter(|blocks| *blocks <= MAX_BLOCKS);
    if !block.is_power_of_two()
        || !(MIB..=256 * MIB).contains(&block)
        || !matches!(sector, 512 | 4096)
        || blocks.is_none()
    {
        return Err(damaged("its metadata is invalid"));
    }
    let blocks = size_bytes.div_ceil(block);
    // After each group of this many blocks, the table has the entry of a bitmap, which only differencing disks use.
    let group = (sector << 23) / block;
    let entries = blocks + blocks.saturating_sub(1) / group;
    let table = part.bytes(FORMAT, table_at, entries as usize * 8)?;
    let mut budget = Budget::new(FORMAT, part.len());
    let runs = (0..blocks).filter_map(move |index| {
        let entry = le64(&table, (index + index / group) as usize * 8);
        let at = index * block;
        let run = Run { at, len: block.min(size_bytes - at), data: Data::Plain((entry >> 20) * MIB) };
        match entry & 7 {
            6 => Some(budget.take(run.len).map(|()| run)),
            7 => Some(Err(damaged("a block is marked as partly stored in a parent disk"))),
            _ => None,
        }
    });
    Ok((Layout { size_bytes, runs: Box::new(runs) }, sector))
}

/// Changes that were on their way to the disk when its host crashed lie in a log, which only Hyper-V and QEMU
/// carry out.
fn refuse_log(part: &Part) -> Result<(), Refusal> {
    let headers = HEADERS.iter().filter_map(|at| checked(part, *at, b"head", 4096));
    let newest = headers.max_by_key(|header| le64(header, 8));
    let newest = newest.ok_or_else(|| damaged("both of its headers are invalid"))?;
    if newest[48..64].iter().all(|byte| *byte == 0) {
        return Ok(());
    }
    Err(Refusal::Unusable {
        format: FORMAT,
        why: "was not closed properly".to_owned(),
        advice: "Open and close it once in Hyper-V, or repair it with `qemu-img check -r all`",
    })
}

/// The structure at `at`, if its signature and checksum are right.
fn checked(part: &Part, at: u64, signature: &[u8; 4], len: usize) -> Option<Vec<u8>> {
    let mut bytes = part.bytes(FORMAT, at, len).ok().filter(|bytes| bytes.starts_with(signature))?;
    let sum = le32(&bytes, 4);
    bytes[4..8].fill(0);
    let crc = crc::Crc::<u32>::new(&crc::CRC_32_ISCSI);
    (crc.checksum(&bytes) == sum).then_some(bytes)
}

/// The entry of 32 bytes that begins with `id`, of a table whose entries begin at `from` and are counted at `count_at`.
fn entry<'a>(table: &'a [u8], count_at: usize, from: usize, id: &[u8; 16]) -> Option<&'a [u8]> {
    let count = usize::from(le16(table, count_at)).min(MAX_ENTRIES);
    table[from..]
        .as_chunks::<32>()
        .0
        .iter()
        .map(|entry| entry.as_slice())
        .take(count)
        .find(|entry| entry.starts_with(id))
}
