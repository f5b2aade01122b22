//! Reads the ROM and its licence from a finished ROM, an OVMF firmware, or a Debian package of OVMF.

use std::fs::{self, File};
use std::io::{self, Read};
use std::ops::Range;
use std::path::Path;

use super::{Error, LICENSE_FILE, SIGNATURE, ovmf, pack, part, validate};

const FILE_BYTES_MAX: usize = 64 << 20;
const LICENSE_BYTES_MAX: usize = 1 << 20;
const UNPACKED_BYTES_MAX: u64 = 256 << 20;
const XZ_MEMORY_KIB: u32 = 128 << 10;
/// Relative to the folder of an installed firmware.
const FIRMWARE_LICENSES: [&str; 2] = ["../doc/ovmf-generic/copyright", "../doc/ovmf/copyright"];

const PACKAGE_SIGNATURE: &[u8] = b"!<arch>\n";
const MEMBER_SIZE: Range<usize> = 48..58;
const MEMBER_HEADER_BYTES: usize = 60;

/// A valid ROM.
#[derive(Debug, PartialEq, Eq)]
pub struct Rom {
    pub bytes: Vec<u8>,
    /// None if the source came without one.
    pub license: Option<Vec<u8>>,
}

/// Recognises the file by its content.
pub fn read(path: &Path) -> Result<Rom, Error> {
    let bytes = read_file(path, FILE_BYTES_MAX)?;
    let license = |name| read_file(&path.with_file_name(name), LICENSE_BYTES_MAX).ok();
    if let Some(members) = bytes.strip_prefix(PACKAGE_SIGNATURE) {
        from_package(members).map_err(|error| if let Error::Read(_) = error { Error::Damaged } else { error })
    } else if ovmf::is_volume(&bytes) {
        Ok(Rom { bytes: pack(&bytes)?, license: FIRMWARE_LICENSES.into_iter().find_map(license) })
    } else if bytes.starts_with(SIGNATURE) {
        validate(&bytes).map(|()| Rom { bytes, license: license(LICENSE_FILE) })
    } else {
        Err(Error::UnknownFormat)
    }
}

pub(crate) fn read_file(path: &Path, bytes_max: usize) -> Result<Vec<u8>, Error> {
    // Opening a pipe would block.
    if !fs::metadata(path)?.is_file() {
        return Err(io::Error::other("not a regular file").into());
    }
    read_up_to(&mut File::open(path)?, bytes_max)
}

fn read_up_to(reader: &mut dyn Read, bytes_max: usize) -> Result<Vec<u8>, Error> {
    let mut bytes = Vec::new();
    reader.take(bytes_max as u64 + 1).read_to_end(&mut bytes)?;
    if bytes.len() > bytes_max { Err(Error::TooLarge) } else { Ok(bytes) }
}

fn from_package(members: &[u8]) -> Result<Rom, Error> {
    let mut tar = tar::Archive::new(data_member(members)?.take(UNPACKED_BYTES_MAX));
    let (mut firmware, mut license) = (None, None);
    for entry in tar.entries()? {
        let mut entry = entry?;
        let path = entry.path()?.into_owned();
        if path.ends_with("OVMF_CODE_4M.fd") {
            firmware = Some(read_up_to(&mut entry, FILE_BYTES_MAX)?);
        } else if path.ends_with("copyright") && entry.size() > 0 {
            license = Some(read_up_to(&mut entry, LICENSE_BYTES_MAX)?);
        }
    }
    // The checksum of the compressed stream is at its end.
    io::copy(&mut tar.into_inner(), &mut io::sink())?;
    Ok(Rom { bytes: pack(&firmware.ok_or(Error::NoFirmware)?)?, license })
}

/// The tar file among the members of an `ar` archive. Debian compresses it with xz, and Ubuntu with zstd.
fn data_member(mut members: &[u8]) -> Result<Box<dyn Read + '_>, Error> {
    loop {
        let size = String::from_utf8_lossy(part(members, MEMBER_SIZE)?).trim().parse::<usize>();
        let end = MEMBER_HEADER_BYTES + size.map_err(|_| Error::Damaged)?;
        let content = part(members, MEMBER_HEADER_BYTES..end)?;
        if members.starts_with(b"data.tar.xz") {
            return Ok(Box::new(lzma_rust2::XzReader::new_mem_limit(content, true, XZ_MEMORY_KIB)));
        }
        if members.starts_with(b"data.tar.zst") {
            return Ok(Box::new(zstd::Decoder::new(content)?));
        }
        members = members.get(end.next_multiple_of(2)..).unwrap_or_default();
    }
}
