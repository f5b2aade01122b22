//! Recognises an initramfs, which is a series of cpio archives that can each be compressed. The kernel unpacks it, so it is
//! stored as it is.

use std::fs::File;
use std::io::{self, BufReader, Read};
use std::path::Path;

use super::part::Part;
use super::recognise::{Content, recognise};
use super::{Refusal, unpack};

const MAGICS: [&[u8]; 2] = [b"070701", b"070702"];
/// The kernel reads only this older format of lz4. Its first bytes are literals, so the magic of cpio follows unchanged.
const LZ4_LEGACY: &[u8] = b"\x02\x21\x4c\x18";
/// Limits the time of the check.
const UNPACKED_BYTES_MAX: u64 = 4 << 30;

/// # Errors
/// When the file is a compressed initramfs that ends too early.
pub fn is_initramfs(path: &Path) -> Result<bool, Refusal> {
    let part = File::open(path).and_then(Part::whole).map_err(Refusal::io("cannot open the image"))?;
    let head = part.up_to(0, 32)?;
    let is_cpio = |bytes: &[u8]| MAGICS.iter().any(|magic| bytes.starts_with(magic));
    if is_cpio(&head) || head.starts_with(LZ4_LEGACY) && head.windows(6).any(is_cpio) {
        return Ok(true);
    }
    // The import as a disk reports the faults of any other file.
    let Ok(Content::Packed(packing)) = recognise(&part) else { return Ok(false) };
    let (Ok(mut stream), mut magic) = (unpack::decoder(BufReader::new(part.reader()), packing), [0; 6])
    else {
        return Ok(false);
    };
    if stream.read_exact(&mut magic).is_err() || !is_cpio(&magic) {
        return Ok(false);
    }
    // Padding or an archive with another compression can follow, so other errors prove no damage.
    match io::copy(&mut stream.take(UNPACKED_BYTES_MAX), &mut io::sink()) {
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof && !ends_with_padding(&part)? => {
            let (needed_bytes, got_bytes) = (part.len() + 1, part.len());
            Err(Refusal::CutShort { what: "initramfs".to_owned(), needed_bytes, got_bytes })
        }
        _ => Ok(true),
    }
}

fn ends_with_padding(part: &Part) -> Result<bool, Refusal> {
    Ok(part.up_to(part.len().saturating_sub(1), 1)? == [0])
}
