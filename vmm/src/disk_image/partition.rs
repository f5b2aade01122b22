//! The partition table of a guest's disk: a GPT, or the four primary partitions of an MBR.

use super::part::{Part, number::*};
use super::{Refusal, file_system};

const SECTOR: u64 = 512;
const LARGE_SECTOR: u64 = 4096;
/// Most entries of a GPT that are read: the specification's own number; tables with more are rare.
const MAX_ENTRIES: u64 = 128;
/// The GPT type of an EFI system partition, C12A7328-F81F-11D2-BA4B-00A0C93EC93B, as it is stored.
const GPT_EFI: [u8; 16] = *b"\x28\x73\x2a\xc1\x1f\xf8\xd2\x11\xba\x4b\x00\xa0\xc9\x3e\xc9\x3b";
const MBR_EFI: u8 = 0xef;
/// The MBR entry that covers a disk with a GPT. Its size is often just the largest number.
const MBR_PROTECTIVE: u8 = 0xee;

pub(super) struct Table {
    pub sector_bytes: u64,
    pub partitions: Vec<Partition>,
    /// The size of the whole disk, which only a GPT records.
    pub disk_bytes: Option<u64>,
}

/// The bytes `start..end` of a disk. They may be beyond the end of the file.
pub(super) struct Partition {
    /// As Linux counts them, from 1.
    pub number: u32,
    pub start: u64,
    pub end: u64,
    pub is_efi: bool,
}

/// The partitions that are within `disk`, the largest first; the whole disk if it has none.
pub(super) fn partitions(disk: &Part) -> Result<Vec<Part>, Refusal> {
    let listed = Table::read(disk)?.into_iter().flat_map(|table| table.partitions);
    let within = listed.filter(|partition| partition.start < partition.end && partition.end <= disk.len());
    let mut found: Vec<_> =
        within.map(|partition| disk.part(partition.start, partition.end - partition.start)).collect();
    if found.is_empty() {
        found.push(disk.clone());
    }
    found.sort_by_key(|part| std::cmp::Reverse(part.len()));
    Ok(found)
}

impl Table {
    /// Reads the table of `disk`, if it has one.
    pub fn read(disk: &Part) -> Result<Option<Self>, Refusal> {
        for sector_bytes in [SECTOR, LARGE_SECTOR] {
            if let Some(table) = gpt(disk, sector_bytes)? {
                return Ok(Some(table));
            }
        }
        mbr(disk)
    }
}

fn gpt(disk: &Part, sector_bytes: u64) -> Result<Option<Table>, Refusal> {
    let header = disk.up_to(sector_bytes, SECTOR as usize)?;
    if header.len() < SECTOR as usize || !header.starts_with(b"EFI PART") {
        return Ok(None);
    }
    let (at, count, size) = (le64(&header, 72), u64::from(le32(&header, 80)), le32(&header, 84) as usize);
    if !(128..=4096).contains(&size) {
        return Ok(None);
    }
    let start_of = |sector: u64| sector.saturating_mul(sector_bytes);
    let end_of = |sector: u64| start_of(sector).saturating_add(sector_bytes);
    let entries = disk.up_to(start_of(at).min(disk.len()), count.min(MAX_ENTRIES) as usize * size)?;
    let used =
        entries.chunks_exact(size).zip(1..).filter(|(entry, _)| entry[..16].iter().any(|byte| *byte != 0));
    let partitions = used.map(|(entry, number)| Partition {
        number,
        start: start_of(le64(entry, 32)),
        end: end_of(le64(entry, 40)),
        is_efi: entry.starts_with(&GPT_EFI),
    });
    // The backup of the header is in the last sector.
    let disk_bytes = Some(end_of(le64(&header, 32)));
    Ok(Some(Table { sector_bytes, partitions: partitions.collect(), disk_bytes }))
}

fn mbr(disk: &Part) -> Result<Option<Table>, Refusal> {
    let sector = disk.up_to(0, SECTOR as usize)?;
    if sector.get(510..) != Some(&[0x55, 0xaa]) {
        return Ok(None);
    }
    let entries = sector[446..510].as_chunks::<16>().0.iter().map(|entry| entry.as_slice());
    // The boot sector of a file system has the same signature, but code or text in place of the table.
    if entries.clone().any(|entry| entry[0] & 0x7f != 0) {
        return Ok(None);
    }
    let numbered =
        entries.zip(1..).filter(|(entry, _)| !matches!(entry[4], 0 | MBR_PROTECTIVE) && le32(entry, 8) > 0);
    let used = numbered.clone().map(|(entry, _)| entry);
    let Some(first) = used.clone().next().map(|entry| u64::from(le32(entry, 8))) else { return Ok(None) };
    // An MBR does not record the size of its sectors, but the place of a file system shows it.
    let fits = |sector_bytes| file_system::find(&disk.part(first * sector_bytes, u64::MAX));
    // A hybrid ISO is itself the file system, and its partition can begin anywhere in it.
    let is_large =
        file_system::find(disk)?.is_none() && fits(SECTOR)?.is_none() && fits(LARGE_SECTOR)?.is_some() && {
            let starts_another = |entry: &[u8]| u64::from(le32(entry, 8)) * SECTOR == first * LARGE_SECTOR;
            !used.clone().any(starts_another)
        };
    let sector_bytes = if is_large { LARGE_SECTOR } else { SECTOR };
    let partitions = numbered.map(|(entry, number)| {
        let (first, count) = (u64::from(le32(entry, 8)), u64::from(le32(entry, 12)));
        Partition {
            number,
            start: first * sector_bytes,
            end: (first + count) * sector_bytes,
            is_efi: entry[4] == MBR_EFI,
        }
    });
    Ok(Some(Table { sector_bytes, partitions: partitions.collect(), disk_bytes: None }))
}
