//! Checks the structure of a CD or DVD image (ISO 9660), and finds out from its El Torito catalogue whether UEFI can boot it.
//! The format has no checksums for its files.

use super::Refusal;
use super::part::{Part, number::*};

const BLOCK: u64 = 2048;
const FIRST_DESCRIPTOR: u64 = 16;
const DESCRIPTORS_MAX: u64 = 64;
const BOOT_RECORD: u8 = 0;
const PRIMARY: u8 = 1;
const TERMINATOR: u8 = 255;
const PLATFORM_EFI: u8 = 0xef;
/// A hybrid image has further partitions after its file system. A longer disk only has the remains of an ISO in unused sectors.
const APPENDED_BYTES_MAX: u64 = 1 << 30;

/// How an ISO boots.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Iso {
    Uefi,
    /// It needs a BIOS, or has only data.
    Other,
}

/// None if the disk is not an ISO.
///
/// # Errors
/// [`Refusal::Inconsistent`] for one that is truncated or damaged.
pub(super) fn inspect(disk: &Part) -> Result<Option<Iso>, Refusal> {
    let first = disk.up_to(FIRST_DESCRIPTOR * BLOCK, 88)?;
    if first.len() < 88 || &first[1..6] != b"CD001" {
        return Ok(None);
    }
    let stated_bytes = u64::from(le32(&first, 80)) * BLOCK;
    if first[0] == PRIMARY
        && le32(&first, 80) == be32(&first, 84)
        && disk.len() > stated_bytes + APPENDED_BYTES_MAX
    {
        return Ok(None);
    }
    let mut kind = Iso::Other;
    let mut descriptors = Vec::new();
    for number in FIRST_DESCRIPTOR..FIRST_DESCRIPTOR + DESCRIPTORS_MAX {
        match block(disk, number)? {
            descriptor if &descriptor[1..6] != b"CD001" => {
                return Err(damaged("a volume descriptor is invalid"));
            }
            descriptor if descriptor[0] == TERMINATOR => break,
            descriptor => descriptors.push(descriptor),
        }
    }
    let primary = descriptors.iter().find(|descriptor| descriptor[0] == PRIMARY);
    check_volume(disk, primary.ok_or_else(|| damaged("it has no primary volume descriptor"))?)?;
    for record in descriptors.iter().filter(|it| it[0] == BOOT_RECORD && it[7..].starts_with(b"EL TORITO")) {
        if has_efi_entry(&block(disk, le32(record, 71).into())?)? {
            kind = Iso::Uefi;
        }
    }
    Ok(Some(kind))
}

fn check_volume(disk: &Part, primary: &[u8]) -> Result<(), Refusal> {
    // Each number is stored in both byte orders.
    if [80, 158].iter().any(|at| le32(primary, *at) != be32(primary, at + 4)) {
        return Err(damaged("its volume descriptor contradicts itself"));
    }
    let size_bytes = u64::from(le32(primary, 80)) * u64::from(le16(primary, 128));
    if disk.len() < size_bytes {
        return Err(truncated(disk, size_bytes));
    }
    let root = le32(primary, 158);
    if u64::from(le16(primary, 128)) == BLOCK && le32(&block(disk, root.into())?, 2) != root {
        return Err(damaged("its root directory is invalid"));
    }
    Ok(())
}

fn has_efi_entry(catalogue: &[u8]) -> Result<bool, Refusal> {
    let sum = (0..32).step_by(2).fold(0_u16, |sum, at| sum.wrapping_add(le16(catalogue, at)));
    if catalogue[0] != 1 || sum != 0 {
        return Err(damaged("its boot catalogue has a wrong checksum"));
    }
    // The first entry and the header of each section name a platform.
    Ok(catalogue
        .as_chunks::<32>()
        .0
        .iter()
        .any(|entry| matches!(entry[0], 1 | 0x90 | 0x91) && entry[1] == PLATFORM_EFI))
}

fn block(disk: &Part, number: u64) -> Result<Vec<u8>, Refusal> {
    let bytes = disk.up_to((number * BLOCK).min(disk.len()), BLOCK as usize)?;
    if bytes.len() as u64 == BLOCK { Ok(bytes) } else { Err(truncated(disk, (number + 1) * BLOCK)) }
}

fn truncated(disk: &Part, needed_bytes: u64) -> Refusal {
    let why = format!("the ISO is truncated (it has {} bytes, and needs {needed_bytes})", disk.len());
    Refusal::Inconsistent { why, advice: "Download or copy it again" }
}

fn damaged(why: &str) -> Refusal {
    Refusal::Inconsistent { why: format!("the ISO is damaged ({why})"), advice: "Download or copy it again" }
}
