//! Finds programs by name in a UEFI firmware. A volume contains files, a file contains sections, and a section can contain
//! compressed sections or another volume. The depth and the sum of the unpacked sizes are bounded.

use std::collections::BTreeMap;
use std::io::Read;
use std::ops::{Range, RangeInclusive};

use super::{Error, number, part};

const DEPTH_MAX: usize = 8;
const UNPACKED_BYTES_MAX: usize = 64 << 20;
const DECODER_MEMORY_KIB: u32 = 128 << 10;

const VOLUME_FORMAT: Range<usize> = 16..20;
const VOLUME_SIZE: Range<usize> = 32..40;
const VOLUME_SIGNATURE: Range<usize> = 40..44;
const VOLUME_HEADER_SIZE: Range<usize> = 48..50;
/// The first fields of the GUIDs of the two file systems. Other volumes store variables.
const FILE_SYSTEMS: [usize; 2] = [0x8c8c_e578, 0x5473_c07a];

const FILE_TYPE: Range<usize> = 18..19;
const FILE_SIZE: Range<usize> = 20..23;
const LARGE_FILE_SIZE: Range<usize> = 24..32;
const FILE_HEADER_BYTES: usize = 24;
/// The types from a driver to a volume image.
const SEARCHED_FILES: RangeInclusive<usize> = 0x07..=0x0b;
/// As a file's size, this begins the free space. As a section's size, it announces a longer field.
const NO_SIZE: usize = 0xff_ffff;

const ENCODED: u8 = 0x02;
const PROGRAM: u8 = 0x10;
const NAME: u8 = 0x15;
const VOLUME: u8 = 0x17;
/// The first field of the GUID of this encoding.
const LZMA: usize = 0xee4e_5898;
const ENCODED_DATA_OFFSET: Range<usize> = 16..18;
const LZMA_UNPACKED_SIZE: Range<usize> = 5..13;

pub fn is_volume(bytes: &[u8]) -> bool {
    bytes.get(VOLUME_SIGNATURE) == Some(b"_FVH")
}

/// Those of the `wanted` programs that the firmware has.
pub fn programs(
    mut firmware: &[u8],
    wanted: &[&'static str],
) -> Result<BTreeMap<&'static str, Vec<u8>>, Error> {
    let mut search = Search { wanted, found: BTreeMap::new(), budget_bytes: UNPACKED_BYTES_MAX };
    while is_volume(firmware) {
        firmware = &firmware[search.volume(firmware, 0)?..];
    }
    Ok(search.found)
}

struct Search<'a> {
    wanted: &'a [&'static str],
    found: BTreeMap<&'static str, Vec<u8>>,
    budget_bytes: usize,
}

impl Search<'_> {
    /// Returns the size of the volume, which is never zero.
    fn volume(&mut self, bytes: &[u8], depth: usize) -> Result<usize, Error> {
        let volume = part(bytes, 0..number(bytes, VOLUME_SIZE)?)?;
        let has_files = FILE_SYSTEMS.contains(&number(volume, VOLUME_FORMAT)?);
        let mut at = number(volume, VOLUME_HEADER_SIZE)?;
        while has_files && at + FILE_HEADER_BYTES <= volume.len() {
            let file = &volume[at..];
            let content = match number(file, FILE_SIZE)? {
                NO_SIZE => break,
                0 => LARGE_FILE_SIZE.end..number(file, LARGE_FILE_SIZE)?,
                size => FILE_HEADER_BYTES..size,
            };
            let sections = part(file, content.clone())?;
            if SEARCHED_FILES.contains(&number(file, FILE_TYPE)?) {
                self.sections(sections, depth + 1)?;
            }
            at += content.end.next_multiple_of(8);
        }
        Ok(volume.len())
    }

    fn sections(&mut self, mut rest: &[u8], depth: usize) -> Result<(), Error> {
        if depth > DEPTH_MAX {
            return Err(Error::TooLarge);
        }
        let (mut name, mut program) = (None, None);
        while let [_, _, _, kind, ..] = *rest {
            let (start, size) = match number(rest, 0..3)? {
                NO_SIZE => (8, number(rest, 4..8)?),
                size => (4, size),
            };
            let body = part(rest, start..size)?;
            match kind {
                ENCODED if number(body, 0..4)? == LZMA => {
                    let unpacked = self.unpack(part(rest, number(body, ENCODED_DATA_OFFSET)?..size)?)?;
                    self.sections(&unpacked, depth + 1)?;
                }
                VOLUME => _ = self.volume(body, depth)?,
                PROGRAM => program = Some(body),
                NAME => name = self.wanted.iter().copied().find(|name| is_utf16_of(body, name)),
                _ => {}
            }
            rest = rest.get(size.next_multiple_of(4)..).unwrap_or_default();
        }
        self.found.extend(name.zip(program).map(|(name, program)| (name, program.to_vec())));
        Ok(())
    }

    fn unpack(&mut self, packed: &[u8]) -> Result<Vec<u8>, Error> {
        let size = number(packed, LZMA_UNPACKED_SIZE)?;
        self.budget_bytes = self.budget_bytes.checked_sub(size).ok_or(Error::TooLarge)?;
        let mut unpacked = vec![0; size];
        lzma_rust2::LzmaReader::new_mem_limit(packed, DECODER_MEMORY_KIB, None)
            .and_then(|mut reader| reader.read_exact(&mut unpacked))
            .map_err(|_| Error::Damaged)?;
        Ok(unpacked)
    }
}

fn is_utf16_of(bytes: &[u8], text: &str) -> bool {
    text.encode_utf16().chain([0]).flat_map(u16::to_le_bytes).eq(bytes.iter().copied())
}
