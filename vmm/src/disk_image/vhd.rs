//! VHD, of Virtual PC, Hyper-V and Azure: fixed (a raw disk and a footer) or dynamic (blocks through one
//! table). By Microsoft's Virtual Hard Disk Image Format Specification.

use super::budget::Budget;
use super::part::{Part, number::*};
use super::run::{Data, Layout, Run};
use super::{Format, Refusal};

const FORMAT: Format = Format::Vhd;
const SECTOR: u64 = 512;
const UNALLOCATED: u32 = u32::MAX;

/// Finds the disk's data in the file.
pub(super) fn open(part: &Part) -> Result<Layout<'_>, Refusal> {
    let damaged = |why: &str| Refusal::damaged(format!("{FORMAT} disk"), why);
    let last = part.up_to(part.len().saturating_sub(SECTOR), SECTOR as usize)?;
    // A dynamic disk has a copy of its footer at the beginning.
    let footer = if last.starts_with(b"conectix") { last } else { part.bytes(FORMAT, 0, SECTOR as usize)? };
    if footer.len() < SECTOR as usize {
        return Err(damaged("its footer is truncated"));
    }
    let size_bytes = be64(&footer, 48);
    match be32(&footer, 60) {
        2 if size_bytes > part.len() - SECTOR => {
            Err(damaged("its footer refers to more data than the file contains"))
        }
        2 => {
            let run = Run { at: 0, len: size_bytes, data: Data::Plain(0) };
            Ok(Layout { size_bytes, runs: Box::new(std::iter::once(Ok(run))) })
        }
        3 => dynamic(part, be64(&footer, 16), size_bytes),
        4 => Err(Refusal::Unusable {
            format: FORMAT,
            why: "is a differencing disk, which needs its parent".to_owned(),
            advice: "Merge it with its parent in Hyper-V (`Merge-VHD`), and import the result",
        }),
        _ => Err(damaged("its disk type is unknown")),
    }
}

fn dynamic(part: &Part, header_at: u64, size_bytes: u64) -> Result<Layout<'_>, Refusal> {
    let damaged = |why: &str| Refusal::damaged(format!("{FORMAT} disk"), why);
    let header = part.bytes(FORMAT, header_at, 1024)?;
    if !header.starts_with(b"cxsparse") {
        return Err(damaged("its dynamic header is missing"));
    }
    let (table_at, entries, block) = (be64(&header, 16), be32(&header, 28), u64::from(be32(&header, 32)));
    if !block.is_power_of_two() || block < SECTOR || u64::from(entries) < size_bytes.div_ceil(block) {
        return Err(damaged("its block table does not match its size"));
    }
    let blocks = size_bytes.div_ceil(block);
    let table = part.bytes(FORMAT, table_at, blocks as usize * 4)?;
    // A bitmap of the block's sectors stands before each block.
    let bitmap = (block / SECTOR / 8).next_multiple_of(SECTOR);
    let mut budget = Budget::new(FORMAT, part.len());
    let runs = (0..blocks).filter_map(move |index| {
        let entry = be32(&table, index as usize * 4);
        let at = index * block;
        let run = Run {
            at,
            len: block.min(size_bytes - at),
            data: Data::Plain(u64::from(entry) * SECTOR + bitmap),
        };
        (entry != UNALLOCATED).then(|| budget.take(block).map(|()| run))
    });
    Ok(Layout { size_bytes, runs: Box::new(runs) })
}
