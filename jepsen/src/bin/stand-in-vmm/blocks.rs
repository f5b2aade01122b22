//! The guest's numbered blocks on its disk. All accesses are aligned, so that they also work with direct I/O.

use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;

use crate::guest::PAGE_BYTES;
use crate::options::Options;

const MAGIC: &[u8; 8] = b"stand-in";
/// A prime that scatters consecutive blocks over the disk.
const SCATTER: u64 = 1_000_003;
/// The number of pages that are read at once. The appended blocks end before the first such chunk without a block.
const CHUNK_PAGES: usize = 256;

/// Where the blocks are stored.
#[derive(Clone, Copy)]
pub enum Layout {
    /// A fixed number of places are overwritten in turn.
    Ring { blocks: u64, pages_apart: u64 },
    /// Each block has its own page.
    Append,
}

impl Layout {
    pub fn of(options: &Options) -> Self {
        if options.text("append") == Some("1") {
            return Self::Append;
        }
        let blocks = options.number("blocks", 256);
        Self::Ring { blocks, pages_apart: (options.number("span_mib", 1) * 256 / blocks).max(1) }
    }

    /// Writes and flushes a block.
    pub fn write(self, disk: &File, number: u64) -> io::Result<()> {
        let mut memory = Vec::new();
        let page = aligned(&mut memory, 1);
        page.copy_from_slice(&block(number));
        disk.write_all_at(page, self.offset(number))?;
        disk.sync_data()
    }

    /// The highest number on the disk, and how many of the blocks before it should be there but are not.
    pub fn inspect(self, disk: &File) -> io::Result<(u64, u64)> {
        let mut memory = Vec::new();
        match self {
            Self::Ring { blocks, .. } => {
                let (page, mut numbers) = (aligned(&mut memory, 1), BTreeSet::new());
                for place in 0..blocks {
                    disk.read_exact_at(page, self.offset(place))?;
                    numbers.extend(number_of(page));
                }
                let found = numbers.last().copied().unwrap_or(0);
                let expected = found.saturating_sub(blocks) + 1..=found;
                Ok((found, expected.filter(|number| !numbers.contains(number)).count() as u64))
            }
            Self::Append => {
                let chunk = aligned(&mut memory, CHUNK_PAGES);
                let (mut found, mut present) = (0, 0);
                for first in (0..).step_by(CHUNK_PAGES) {
                    disk.read_exact_at(chunk, self.offset(first))?;
                    for (number, page) in (first..).zip(chunk.chunks(PAGE_BYTES)) {
                        if number_of(page) == Some(number) && page == block(number) {
                            (found, present) = (number, present + 1);
                        }
                    }
                    if found < first.max(1) {
                        break;
                    }
                }
                Ok((found, found - present))
            }
        }
    }

    fn offset(self, number: u64) -> u64 {
        let page = match self {
            Self::Ring { blocks, pages_apart } => number * SCATTER % blocks * pages_apart,
            Self::Append => number,
        };
        page * PAGE_BYTES as u64
    }
}

fn block(number: u64) -> Vec<u8> {
    [*MAGIC, number.to_le_bytes()].concat().repeat(PAGE_BYTES / 16)
}

fn number_of(page: &[u8]) -> Option<u64> {
    page.strip_prefix(MAGIC)?.first_chunk().copied().map(u64::from_le_bytes)
}

/// A buffer in `memory` that begins at a page boundary.
fn aligned(memory: &mut Vec<u8>, pages: usize) -> &mut [u8] {
    *memory = vec![0; (pages + 1) * PAGE_BYTES];
    let start = memory.as_ptr().align_offset(PAGE_BYTES);
    &mut memory[start..][..pages * PAGE_BYTES]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn inspection_counts_absent_and_torn_blocks() {
        let disk = tempfile::tempfile().unwrap();
        disk.set_len(4 << 20).unwrap();
        assert_eq!(Layout::Append.inspect(&disk).unwrap(), (0, 0));
        for number in [1, 2, 3, 300] {
            Layout::Append.write(&disk, number).unwrap();
        }
        disk.write_all_at(&[0; 512], 2 * 4096 + 512).unwrap();
        assert_eq!(Layout::Append.inspect(&disk).unwrap(), (300, 297));
    }
}
