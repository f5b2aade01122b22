//! VDI, the format of VirtualBox: blocks through one table.

use super::budget::Budget;
use super::part::{Part, number::*};
use super::run::{Data, Layout, Run};
use super::{Format, Refusal};

const FORMAT: Format = Format::Vdi;
/// A table entry of this value or more has no data.
const DISCARDED: u32 = 0xffff_fffe;

/// Finds the disk's data in the file.
pub(super) fn open(part: &Part) -> Result<Layout<'_>, Refusal> {
    let damaged = |why: &str| Refusal::damaged(format!("{FORMAT} disk"), why);
    let header = part.bytes(FORMAT, 0, 512)?;
    let of_parent = header[0x1a8..0x1b8].iter().any(|byte| *byte != 0);
    match le32(&header, 0x4c) {
        1 | 2 if !of_parent => {}
        _ => {
            return Err(Refusal::Unusable {
                format: FORMAT,
                why: "is a snapshot, which needs its parent disk".to_owned(),
                advice: "Clone it in VirtualBox, or export the VM as .ova",
            });
        }
    }
    let (table_at, data_at) = (u64::from(le32(&header, 0x154)), u64::from(le32(&header, 0x158)));
    let (size_bytes, block) = (le64(&header, 0x170), u64::from(le32(&header, 0x178)));
    let blocks = u64::from(le32(&header, 0x180));
    if !block.is_power_of_two() || block < 4096 || blocks < size_bytes.div_ceil(block) {
        return Err(damaged("its block table does not match its size"));
    }
    let blocks = size_bytes.div_ceil(block);
    let table = part.bytes(FORMAT, table_at, blocks as usize * 4)?;
    let mut budget = Budget::new(FORMAT, part.len());
    let runs = (0..blocks).filter_map(move |index| {
        let entry = le32(&table, index as usize * 4);
        let at = index * block;
        let run = Run {
            at,
            len: block.min(size_bytes - at),
            data: Data::Plain(data_at + u64::from(entry) * block),
        };
        (entry < DISCARDED).then(|| budget.take(block).map(|()| run))
    });
    Ok(Layout { size_bytes, runs: Box::new(runs) })
}
