//! Recognises the kind of a file by its content.

use std::fmt;

use super::part::{Part, number};
use super::{Refusal, lzop, piece};

/// Bytes at the beginning of a file that are looked at.
const HEAD: usize = 4096;
/// The identification of a fixed VHD is its last sector.
const SECTOR: u64 = 512;

/// The first line of the text that lists the files of a vmdk.
pub(super) const VMDK_DESCRIPTOR: &[u8] = b"# Disk DescriptorFile";

/// A disk format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    Raw,
    Qcow2,
    Vmdk,
    Vdi,
    Vhd,
    Vhdx,
}

/// A way in which a disk may be packed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Packing {
    Gzip,
    Xz,
    Zstd,
    Bzip2,
    Lzo,
    Zip,
    /// An archive: the disk lies in it as it is.
    Tar,
    /// A tar archive with an OVF description.
    Ova,
}

/// The recognised kind of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Content {
    Disk(Format),
    Packed(Packing),
}

impl fmt::Display for Format {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Raw => "raw",
            Self::Qcow2 => "qcow2",
            Self::Vmdk => "vmdk",
            Self::Vdi => "vdi",
            Self::Vhd => "vhd",
            Self::Vhdx => "vhdx",
        })
    }
}

impl fmt::Display for Packing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Gzip => "gzip",
            Self::Xz => "xz",
            Self::Zstd => "zstd",
            Self::Bzip2 => "bzip2",
            Self::Lzo => "lzo",
            Self::Zip => "zip",
            Self::Tar => "tar",
            Self::Ova => "ova",
        })
    }
}

/// Recognises the kind of `part`. Unknown bytes are a raw disk.
pub(super) fn recognise(part: &Part) -> Result<Content, Refusal> {
    let head = part.up_to(0, HEAD)?;
    let starts = |magic: &[u8]| head.starts_with(magic);
    let has = |at: usize, magic: &[u8]| head.get(at..at + magic.len()) == Some(magic);
    let content = match () {
        () if starts(b"\x1f\x8b\x08") => Content::Packed(Packing::Gzip),
        () if starts(b"\xfd7zXZ\0") => Content::Packed(Packing::Xz),
        () if starts(b"\x28\xb5\x2f\xfd") => Content::Packed(Packing::Zstd),
        () if starts(lzop::MAGIC) => Content::Packed(Packing::Lzo),
        () if starts(b"BZh") && (has(4, b"1AY&SY") || has(4, b"\x17rE8P\x90")) => {
            Content::Packed(Packing::Bzip2)
        }
        () if starts(b"PK\x03\x04") || starts(b"PK\x05\x06") => Content::Packed(Packing::Zip),
        () if has(257, b"ustar") => Content::Packed(Packing::Tar),
        () if starts(b"QFI\xfb") => match head.get(4..8) {
            Some([0, 0, 0, 1]) => return Err(foreign("a disk in the old qcow 1 format", CONVERT)),
            _ => Content::Disk(Format::Qcow2),
        },
        () if starts(b"KDMV") => Content::Disk(Format::Vmdk),
        () if has(0x40, &0xbeda_107f_u32.to_le_bytes()) => Content::Disk(Format::Vdi),
        () if starts(b"vhdxfile") => Content::Disk(Format::Vhdx),
        () if starts(b"conectix") => Content::Disk(Format::Vhd),
        () => {
            refuse(&head)?;
            let footer = part.up_to(part.len().saturating_sub(SECTOR), SECTOR as usize)?;
            let format = if footer.starts_with(b"conectix") { Format::Vhd } else { Format::Raw };
            Content::Disk(format)
        }
    };
    Ok(content)
}

const CONVERT: &str = "Convert it with `qemu-img convert -O qcow2`";
const UNPACK: &str = "Unpack it, and import the disk that it contains";
const DOWNLOAD: &str = "The download probably failed. Check the file and its URL";
const ISO_OR_DISK: &str = "Import a disk image, such as a .qcow2, .img or .vmdk file";

fn foreign(what: &'static str, advice: &'static str) -> Refusal {
    Refusal::NotADisk { what, advice }
}

/// Refuses files that are known to be no disks, and disks in formats that cannot be read.
fn refuse(head: &[u8]) -> Result<(), Refusal> {
    let kernel = "Import it with `--kind kernel`, or import a disk image instead";
    let known: [(usize, &[u8], &str, &str); 20] = [
        (0, b"\x7fELF", "a program or kernel (ELF)", kernel),
        (0x202, b"HdrS", "a Linux kernel (bzImage)", kernel),
        (0, b"%PDF-", "a PDF document", ISO_OR_DISK),
        (0, b"\x89PNG", "a picture (PNG)", ISO_OR_DISK),
        (0, b"7z\xbc\xaf\x27\x1c", "a 7z archive", UNPACK),
        (0, b"Rar!\x1a\x07", "a RAR archive", UNPACK),
        (0, b"\x04\x22\x4d\x18", "compressed with lz4", UNPACK),
        (0, b"LZIP", "compressed with lzip", UNPACK),
        (0, b"\x5d\0\0\x80\0", "compressed with lzma", UNPACK),
        (0, b"070701", "a cpio archive, such as an initramfs", UNPACK),
        (0, b"\xed\xab\xee\xdb", "an RPM package", ISO_OR_DISK),
        (0, b"!<arch>\n", "a Debian package or ar archive", ISO_OR_DISK),
        (0, b"LUKS\xba\xbe", "a LUKS-encrypted volume", "Import the decrypted disk"),
        (0, b"COWD", "one piece of a vmdk in the old vmfsSparse format", piece::JOIN_VMDK),
        (0, b"QED\0", "a disk in the QED format", CONVERT),
        (0, b"WithoutFreeSpace", "a Parallels disk", CONVERT),
        (0, b"WithouFreSpacExt", "a Parallels disk", CONVERT),
        (0, VMDK_DESCRIPTOR, "a vmdk descriptor", piece::JOIN_VMDK),
        (0, b"-----BEGIN PGP", "a signature (PGP)", DOWNLOAD),
        (0, b"#!", "a script", ISO_OR_DISK),
    ];
    for (at, magic, what, advice) in known {
        if head.get(at..at + magic.len()) == Some(magic) {
            return Err(foreign(what, advice));
        }
    }
    match text(head) {
        Some(_) if head.windows(17).any(|text| text == b"schemas.dmtf.org/") => {
            Err(foreign("the description of a VM (OVF)", "Import each of its .vmdk files, or an .ova"))
        }
        Some(what) => Err(foreign(what, DOWNLOAD)),
        None if is_program(head) => Err(foreign("a program for Windows or UEFI", ISO_OR_DISK)),
        None => Ok(()),
    }
}

/// Names the kind of a text that a server sent instead of the image.
fn text(head: &[u8]) -> Option<&'static str> {
    let head = head.strip_prefix(b"\xef\xbb\xbf").unwrap_or(head).trim_ascii_start();
    let is =
        |start: &str| head.len() >= start.len() && head[..start.len()].eq_ignore_ascii_case(start.as_bytes());
    let printable = |byte: &u8| !byte.is_ascii_control() || byte.is_ascii_whitespace();
    // A disk may begin with `{` by chance, but not go on with text.
    if !head.iter().take(512).all(printable) {
        return None;
    }
    match () {
        () if is("<!doctype html") || is("<html") || is("<head") || is("<!--") => Some("a web page (HTML)"),
        () if is("<") => Some("an XML document"),
        () if is("{") || is("[") => Some("a JSON document"),
        () => None,
    }
}

/// Whether the file is a Windows program: `MZ`, and the mark of a PE file at the place named in the header. A
/// boot sector may begin with the same two letters.
fn is_program(head: &[u8]) -> bool {
    let at = head.get(0x3c..0x40).map(|at| number::le32(at, 0) as usize);
    let mark = at.and_then(|at| head.get(at..at.checked_add(4)?));
    head.starts_with(b"MZ") && mark == Some(b"PE\0\0")
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    fn outcome(bytes: &[u8]) -> Result<Content, String> {
        let mut file = tempfile::tempfile().expect("file");
        file.write_all(bytes).expect("written");
        recognise(&Part::whole(file).expect("part")).map_err(|refusal| refusal.to_string())
    }

    fn at(at: usize, magic: &[u8]) -> Vec<u8> {
        let mut bytes = vec![0; 1024];
        bytes[at..at + magic.len()].copy_from_slice(magic);
        bytes
    }

    #[test]
    fn files_are_recognised_by_their_content() {
        use Content::{Disk, Packed};
        for (bytes, content) in [
            (b"QFI\xfb\0\0\0\x03".to_vec(), Disk(Format::Qcow2)),
            (b"KDMV\x03".to_vec(), Disk(Format::Vmdk)),
            (at(0x40, &[0x7f, 0x10, 0xda, 0xbe]), Disk(Format::Vdi)),
            (b"vhdxfile".to_vec(), Disk(Format::Vhdx)),
            (b"conectix".to_vec(), Disk(Format::Vhd)),
            (at(512, b"conectix"), Disk(Format::Vhd)),
            (b"\x1f\x8b\x08\0".to_vec(), Packed(Packing::Gzip)),
            (b"\xfd7zXZ\0".to_vec(), Packed(Packing::Xz)),
            (b"\x28\xb5\x2f\xfd".to_vec(), Packed(Packing::Zstd)),
            (b"BZh91AY&SY".to_vec(), Packed(Packing::Bzip2)),
            (b"PK\x03\x04".to_vec(), Packed(Packing::Zip)),
            (at(257, b"ustar"), Packed(Packing::Tar)),
            (b"\xeb\x63\x90".to_vec(), Disk(Format::Raw)),
            (b"{\0\0\0".to_vec(), Disk(Format::Raw)),
            (b"x".to_vec(), Disk(Format::Raw)),
        ] {
            assert_eq!(outcome(&bytes), Ok(content), "{:?}", &bytes[..bytes.len().min(16)]);
        }
    }

    #[test]
    fn files_that_are_no_disks_are_refused_by_their_kind() {
        let mut program = at(0, b"MZ");
        program[0x3c] = 0x80;
        program[0x80..0x84].copy_from_slice(b"PE\0\0");
        for (bytes, what) in [
            (b"\n <!DOCTYPE HTML><html>".to_vec(), "a web page (HTML)"),
            (b"\xef\xbb\xbf<html>".to_vec(), "a web page (HTML)"),
            (b"<?xml version='1.0'?><Error/>".to_vec(), "an XML document"),
            (b"{\"error\": \"not found\"}".to_vec(), "a JSON document"),
            (b"%PDF-1.7".to_vec(), "a PDF document"),
            (b"\x7fELF\x02".to_vec(), "ELF"),
            (at(0x202, b"HdrS"), "bzImage"),
            (program, "a program for Windows"),
            (b"# Disk DescriptorFile\nversion=1".to_vec(), "a vmdk descriptor"),
            (b"QFI\xfb\0\0\0\x01".to_vec(), "qcow 1"),
            (b"LUKS\xba\xbe".to_vec(), "LUKS-encrypted"),
        ] {
            let message = outcome(&bytes).expect_err(what);
            assert!(message.contains(what) && message.contains(". "), "{message:?} should say {what:?}");
        }
    }
}
