//! Recognises an initramfs, which is a series of cpio archives that can each be compressed. The kernel unpacks it, so it is
//! stored as it is. Linux describes the format in `buffer-format.rst`.

use std::fs::File;
use std::io::{self, BufReader, Read};
use std::path::Path;

use super::part::Part;
use super::recognise::{Content, recognise};
use super::unpack::XZ_MEMORY_KIB;
use super::{Packing, Refusal, lzop};

const HEADER_BYTES: usize = 110;
/// The kernel reads only this older format of lz4. Its first bytes are literals, so the magic of cpio follows unchanged.
const LZ4_LEGACY: &[u8] = b"\x02\x21\x4c\x18";
/// These limit the time of the check.
const UNPACKED_BYTES_MAX: u64 = 4 << 30;
const STEPS_MAX: usize = 1 << 20;

/// # Errors
/// If `is_checked`, when the file is an initramfs that is damaged before the end of its first compressed archive.
pub fn is_initramfs(path: &Path, is_checked: bool) -> Result<bool, Refusal> {
    let part = File::open(path).and_then(Part::whole).map_err(Refusal::io("cannot open the image"))?;
    let mut head = part.up_to(0, 32)?;
    let is_lz4 = head.starts_with(LZ4_LEGACY) && head.windows(6).any(is_cpio);
    // The import as a disk reports the faults of any other file.
    if decoder(&part).is_some_and(|mut stream| stream.read_exact(&mut head).is_err())
        || !is_cpio(&head) && !is_lz4
    {
        return Ok(false);
    }
    if is_checked {
        verify(&part)?;
    }
    Ok(true)
}

fn is_cpio(bytes: &[u8]) -> bool {
    bytes.starts_with(b"070701") || bytes.starts_with(b"070702")
}

/// Reads the first compressed stream of `part`, and ignores whatever follows it.
fn decoder(part: &Part) -> Option<Box<dyn Read>> {
    let (Ok(Content::Packed(packing)), reader) = (recognise(part), BufReader::new(part.reader())) else {
        return None;
    };
    Some(match packing {
        Packing::Gzip => Box::new(flate2::bufread::GzDecoder::new(reader)),
        Packing::Bzip2 => Box::new(bzip2::bufread::BzDecoder::new(reader)),
        Packing::Lzo => Box::new(lzop::Decoder::new(reader).ok()?),
        Packing::Xz => Box::new(lzma_rust2::XzReader::new_mem_limit(reader, false, XZ_MEMORY_KIB)),
        Packing::Zstd => Box::new(zstd::stream::read::Decoder::with_buffer(reader).ok()?.single_frame()),
        Packing::Zip | Packing::Tar | Packing::Ova => return None,
    })
}

/// Distributions put uncompressed archives with microcode before the compressed one.
fn verify(part: &Part) -> Result<(), Refusal> {
    let damaged = |why: String| Refusal::Inconsistent {
        why: format!("the initramfs is truncated or damaged ({why})"),
        advice: "Download or copy it again",
    };
    let mut at = 0;
    for _ in 0..STEPS_MAX {
        let header = part.up_to(at, HEADER_BYTES)?;
        let padding = header.iter().take_while(|byte| **byte == 0).count();
        at = match is_cpio(&header) {
            true => end_of_entry(at, &header, part.len())
                .ok_or_else(|| damaged(format!("in the file at byte {at}")))?,
            false if padding > 0 => at + padding as u64,
            false => break,
        };
    }
    let Some(stream) = decoder(&part.part(at, u64::MAX)) else { return Ok(()) };
    io::copy(&mut stream.take(UNPACKED_BYTES_MAX), &mut io::sink())
        .map(drop)
        .map_err(|error| damaged(error.to_string()))
}

/// None if the entry at `at` does not end within `len` bytes.
fn end_of_entry(at: u64, header: &[u8], len: u64) -> Option<u64> {
    let field = |at: usize| u64::from_str_radix(str::from_utf8(header.get(at..at + 8)?).ok()?, 16).ok();
    let (data_bytes, name_end) = (field(54)?, at + HEADER_BYTES as u64 + field(94)?);
    let end = if data_bytes == 0 { name_end } else { name_end.next_multiple_of(4) + data_bytes };
    (end <= len).then_some(end)
}
