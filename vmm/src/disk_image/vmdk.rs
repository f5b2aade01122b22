//! VMDK, of VMware, in one file: monolithicSparse, and streamOptimized as in .ova files. Grains through two
//! levels of tables. By VMware's Virtual Disk Format 5.0.

use super::budget::Budget;
use super::part::{Part, number::*};
use super::run::{Data, Layout, Method, Run};
use super::{Format, Refusal, piece};

const FORMAT: Format = Format::Vmdk;
const SECTOR: u64 = 512;
/// Longest description, a text, that is read.
const MAX_DESCRIPTION: u64 = 64 << 10;
const MAX_DIRECTORY: u64 = 32 << 20;
/// Says in place of the directory's position that a second header, near the end of the file, has it.
const AT_END: u64 = u64::MAX;
const PACKED: u32 = 1 << 16;
const MARKERS: u32 = 1 << 17;
/// Table entries up to this value have no data: 0 for none, 1 for zeros.
const NO_DATA: u32 = 1;

fn damaged(why: &str) -> Refusal {
    Refusal::damaged(format!("{FORMAT} disk"), why)
}

/// Finds the disk's data in the file.
pub(super) fn open(part: &Part) -> Result<Layout<'_>, Refusal> {
    let mut header = part.bytes(FORMAT, 0, SECTOR as usize)?;
    refuse_parts(part, &header)?;
    if le64(&header, 56) == AT_END {
        header = part.up_to(part.len().saturating_sub(2 * SECTOR), SECTOR as usize)?;
        if !header.starts_with(b"KDMV") {
            let (needed_bytes, got_bytes) = (part.len() + 2 * SECTOR, part.len());
            return Err(Refusal::CutShort { what: format!("{FORMAT} disk"), needed_bytes, got_bytes });
        }
    }
    let (flags, sectors, grain) = (le32(&header, 8), le64(&header, 12), le64(&header, 20));
    let (entries, directory_at) = (u64::from(le32(&header, 44)), le64(&header, 56));
    let size_bytes = sectors.checked_mul(SECTOR).ok_or_else(|| damaged("its size is invalid"))?;
    if !grain.is_power_of_two() || !(1..=4096).contains(&grain) || !(1..=4096).contains(&entries) {
        return Err(damaged("its grain size is invalid"));
    }
    let grain = grain * SECTOR;
    let tables = size_bytes.div_ceil(grain * entries);
    if tables * 4 > MAX_DIRECTORY {
        return Err(damaged("its directory does not match its size"));
    }
    let directory_at = directory_at.saturating_mul(SECTOR);
    let directory = part.bytes(FORMAT, directory_at, tables as usize * 4)?;
    let packed = flags & PACKED != 0;
    if packed && flags & MARKERS == 0 {
        return Err(damaged("its compressed grains have no markers"));
    }
    let mut budget = Budget::new(FORMAT, part.len());
    let of_table = move |index: u64| -> Result<Vec<Run>, Refusal> {
        let at = le32(&directory, index as usize * 4);
        if at == 0 {
            return Ok(Vec::new());
        }
        budget.take(entries * 4)?;
        let table = part.bytes(FORMAT, u64::from(at) * SECTOR, entries as usize * 4)?;
        let mut runs = Vec::new();
        for (n, entry) in table.as_chunks::<4>().0.iter().enumerate() {
            let (entry, at) = (le32(entry, 0), (index * entries + n as u64) * grain);
            if at >= size_bytes {
                break;
            }
            if entry <= NO_DATA {
                continue;
            }
            let from = u64::from(entry) * SECTOR;
            let data = if packed {
                budget.take_packed()?;
                // The marker: the grain's place in the disk, and the length of its data.
                let marker = part.bytes(FORMAT, from, 12)?;
                Data::Packed { at: from + 12, len: u64::from(le32(&marker, 8)), by: Method::Zlib }
            } else {
                budget.take(grain)?;
                Data::Plain(from)
            };
            runs.push(Run { at, len: grain.min(size_bytes - at), data });
        }
        Ok(runs)
    };
    let runs = (0..tables).map(of_table).flat_map(|runs| match runs {
        Ok(runs) => runs.into_iter().map(Ok).collect::<Vec<_>>(),
        Err(refusal) => vec![Err(refusal)],
    });
    Ok(Layout { size_bytes, runs: Box::new(runs) })
}

fn one_of_several() -> Refusal {
    Refusal::Unusable { format: FORMAT, why: "is one of several files".to_owned(), advice: piece::JOIN_VMDK }
}

/// The description that is embedded in the file, if the header has a place for one.
fn description(part: &Part, header: &[u8]) -> Result<Option<String>, Refusal> {
    let (at, len) = (le64(header, 28).saturating_mul(SECTOR), le64(header, 36).saturating_mul(SECTOR));
    let text = part.up_to(at, len.min(MAX_DESCRIPTION) as usize)?;
    Ok((at != 0).then(|| String::from_utf8_lossy(&text).into_owned()))
}

/// Number of files that a description lists.
pub(super) fn count_extents(description: &str) -> usize {
    let access = description.lines().filter_map(|line| line.split_whitespace().next());
    access.filter(|access| matches!(*access, "RW" | "RDONLY" | "NOACCESS")).count()
}

/// Refuses a file whose description does not list exactly one extent. `qemu-img` leaves it empty in a split disk.
pub(super) fn refuse_extent(part: &Part) -> Result<(), Refusal> {
    match description(part, &part.bytes(FORMAT, 0, SECTOR as usize)?)? {
        Some(text) if count_extents(&text) == 1 => Ok(()),
        _ => Err(one_of_several()),
    }
}

/// Refuses a file that is only a part of its disk: the description names the other parts.
fn refuse_parts(part: &Part, header: &[u8]) -> Result<(), Refusal> {
    let text = description(part, header)?.ok_or_else(one_of_several)?;
    let value = |key: &str| {
        let lines = text.lines().filter_map(|line| line.split_once('='));
        lines
            .map(|(name, value)| (name.trim(), value.trim()))
            .find(|(name, _)| name.eq_ignore_ascii_case(key))
    };
    match value("parentCID") {
        Some((_, parent)) if !parent.eq_ignore_ascii_case("ffffffff") => Err(Refusal::Unusable {
            format: FORMAT,
            why: "is a snapshot, which needs its parent disk".to_owned(),
            advice: "Consolidate it in VMware, or export the VM as .ova",
        }),
        _ => Ok(()),
    }
}
