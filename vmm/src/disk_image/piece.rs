//! Recognises files that are only one piece of a disk or an archive. No advice here leads to importing a piece.

use super::part::{Part, number::*};
use super::partition::Table;
use super::{Format, Refusal, file_system};

const SECTOR: u64 = 512;
/// Some distributions leave out the backup GPT and the padding before it.
const MAX_OMITTED_BYTES: u64 = 2 << 20;

pub(super) const JOIN_VMDK: &str = "Put all files of the disk into one directory, run `qemu-img convert -O qcow2 DISK.vmdk disk.qcow2` on \
     the small .vmdk that lists them, and import the result";
const JOIN_PIECES: &str = "Join all pieces in order with `cat`, and import the result";
const JOIN_ZIP: &str = "Join all pieces with `zip -s 0 FILE.zip --out whole.zip`, and import the result";
const JOIN_OR_COPY: &str = "Download or copy it again. If the disk consists of several files, join them first. Use \
     `qemu-img convert` for a vmdk, or `cat` for a split file";

pub(super) fn tar_volume() -> Refusal {
    Refusal::Piece {
        what: "one volume of a split tar archive, or a tar archive in an old format".to_owned(),
        advice: "Unpack it with tar (use `tar -xM` for several volumes), and import the whole disk",
    }
}

/// The refusal of an archive whose file `name` belongs to a disk that consists of several files.
pub(super) fn in_archive(kind: &str, name: &str) -> Refusal {
    Refusal::Archive {
        what: format!("{kind} archive contains a disk that consists of several files, such as {name:?}"),
        advice: "Unpack it, join the files, and import the result. To join them, run `qemu-img convert` on the \
             small .vmdk that lists them, or use `cat` for numbered chunks",
    }
}

/// Whether `name` is that of an OVF chunk, such as `disk.vmdk.000000001`.
pub(super) fn is_chunk(name: &str) -> bool {
    name.rsplit_once('.').is_some_and(|(_, ending)| ending.len() == 9 && is_number(ending))
}

fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// How to join the pieces, if `name` is one that VMware, `split`, zip or 7-Zip give to a piece.
pub(super) fn advice_by_name(name: &str) -> Option<&'static str> {
    let name = name.rsplit('/').next()?.to_ascii_lowercase();
    let unpacked = [".gz", ".xz", ".zst", ".bz2"].iter().find_map(|ending| name.strip_suffix(ending));
    let name = unpacked.unwrap_or(&name);
    let is_letter_pair = |text: &str| matches!(text.as_bytes(), [b'a', b'a'..=b'z']);
    let Some((stem, ending)) = name.rsplit_once('.') else {
        return name.strip_prefix('x').is_some_and(is_letter_pair).then_some(JOIN_PIECES);
    };
    if ending == "vmdk" {
        let suffix = stem.rsplit_once('-')?.1;
        let is_extent =
            suffix.strip_prefix(['f', 's']).is_some_and(|number| number.len() == 3 && is_number(number));
        return (is_extent || matches!(suffix, "delta" | "sesparse")).then_some(JOIN_VMDK);
    }
    if ending.strip_prefix('z').is_some_and(is_number) {
        return Some(JOIN_ZIP);
    }
    let endings = [
        "img", "raw", "qcow2", "vmdk", "vdi", "vhd", "vhdx", "ova", "iso", "tar", "zip", "7z", "gz", "xz",
        "zst", "bz2",
    ];
    let follows_ending = stem.rsplit_once('.').is_some_and(|(_, ending)| endings.contains(&ending));
    let counter = ending.trim_start_matches("part").trim_start_matches(['-', '_']);
    // wget names a second download `disk.img.1`.
    let is_numbered = is_number(counter) && (counter.starts_with('0') || ending.starts_with("part"));
    let is_counter = is_numbered || is_letter_pair(counter);
    let is_padded = ending.starts_with("00") && is_number(ending);
    ((follows_ending && is_counter) || is_padded).then_some(JOIN_PIECES)
}

/// Refuses a file in no known format that has the marks of a split archive or of a snapshot.
pub(super) fn refuse_marked(file: &Part) -> Result<(), Refusal> {
    let head = file.up_to(0, SECTOR as usize)?;
    // The last piece of a zip archive ends with a record that has the piece's number.
    let tail = file.up_to(file.len().saturating_sub(22), 22)?;
    if head.starts_with(b"PK\x07\x08")
        || (tail.len() == 22 && tail.starts_with(b"PK\x05\x06") && le16(&tail, 4) > 0)
    {
        return Err(Refusal::Piece { what: "one piece of a split zip archive".to_owned(), advice: JOIN_ZIP });
    }
    if head.starts_with(&0xcafe_babe_u64.to_le_bytes()) {
        return Err(Refusal::Piece {
            what: "one piece of a vmdk snapshot (SEsparse)".to_owned(),
            advice: JOIN_VMDK,
        });
    }
    // The header that continues a file in a later volume lacks the magic of tar, but has its checksum.
    if head.len() == SECTOR as usize {
        let mut header = tar::Header::from_byte_slice(&head).clone();
        let stated = header.cksum().ok();
        header.set_cksum();
        if stated.is_some() && stated == header.cksum().ok() {
            return Err(tar_volume());
        }
    }
    Ok(())
}

/// Refuses a guest's disk that is shorter than its own structures require. Raw data in the middle of a disk has no marks,
/// so `name` decides unless the content shows that the disk is whole.
pub(super) fn refuse_incomplete(disk: &Part, format: Format, name: Option<&str>) -> Result<(), Refusal> {
    let (table, file_system) = (Table::read(disk)?, file_system::find(disk)?);
    let is_raw = format == Format::Raw;
    let (source, needed_bytes) = match (&table, file_system) {
        (Some(table), _) => {
            // Other formats record their size, so a missing backup GPT only means that the disk was shrunk.
            let recorded = table.disk_bytes.filter(|_| is_raw).unwrap_or(0).saturating_sub(MAX_OMITTED_BYTES);
            (
                "partition table",
                table.partitions.iter().map(|partition| partition.end).fold(recorded, u64::max),
            )
        }
        (None, size_bytes) => ("file system", size_bytes.unwrap_or(0)),
    };
    let records_size = table.as_ref().map_or(file_system.is_some(), |table| table.disk_bytes.is_some());
    let is_short = disk.len() < needed_bytes;
    if is_raw
        && (is_short || !records_size)
        && let Some(name) = name
        && let Some(advice) = advice_by_name(name)
    {
        return Err(Refusal::Piece {
            what: format!("one piece of a split disk, according to its name {name:?}"),
            advice,
        });
    }
    if is_short {
        let why = format!(
            "the disk is truncated or is only the first piece of a disk (it has {} bytes, and its {source} \
             needs {needed_bytes})",
            disk.len()
        );
        return Err(Refusal::Inconsistent { why, advice: JOIN_OR_COPY });
    }
    if is_raw && !records_size && is_end_of_larger_disk(disk)? {
        let what = "the last piece of a larger disk, according to its backup partition table".to_owned();
        return Err(Refusal::Piece { what, advice: JOIN_OR_COPY });
    }
    Ok(())
}

/// Whether the last sector is a backup GPT that belongs at a later position.
fn is_end_of_larger_disk(disk: &Part) -> Result<bool, Refusal> {
    for sector in [SECTOR, 4096] {
        let header = disk.up_to(disk.len().saturating_sub(sector), 32)?;
        if header.len() == 32 && header.starts_with(b"EFI PART") && le64(&header, 24) >= disk.len() / sector {
            return Ok(true);
        }
    }
    Ok(false)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_pieces_differ_from_names_with_versions() {
        for name in [
            "a-f002.vmdk",
            "vm/A-S001.VMDK.gz",
            "a.vmdk.000000001",
            "a.001",
            "a.img.ab",
            "a.raw.part2",
            "a.z01",
            "xab",
        ] {
            assert!(advice_by_name(name).is_some(), "{name}");
        }
        for name in [
            "a-flat.vmdk",
            "a-disk001.vmdk",
            "ubuntu-22.04",
            "a.img.gz",
            "a.img.1",
            "a.img.20261201",
            "build.100",
            "xen",
        ] {
            assert_eq!(advice_by_name(name), None, "{name}");
        }
    }
}
