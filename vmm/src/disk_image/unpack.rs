//! Unpacks a file that is packed as a whole. Memory is bounded whatever the file asks for.

use std::borrow::Cow;
use std::fs::File;
use std::io::{self, BufReader, Read};
use std::path::Path;

use zip::result::ZipError;

use super::assemble::{WrittenDisk, write_stream};
use super::part::Part;
use super::{Packing, Refusal, lzop};

/// Memory that xz may take, in KiB: enough for its strongest presets, and for those of distributions.
pub(super) const XZ_MEMORY_KIB: u32 = 1 << 20;
/// The largest window of zstd, as a power of two: `--long=31`.
const ZSTD_WINDOW_LOG: u32 = 31;
/// Bytes that are read from the file at once.
const CHUNK: usize = 1 << 20;

/// Unpacks `part` to `target` at `path`; at most `limit_bytes`.
pub(super) fn unpack(
    part: &Part,
    packing: Packing,
    limit_bytes: u64,
    target: &File,
    path: &Path,
) -> Result<WrittenDisk, Refusal> {
    let reader = BufReader::with_capacity(CHUNK, part.reader());
    let failed = |error: io::Error| match error.kind() {
        io::ErrorKind::UnexpectedEof => Refusal::CutShort {
            what: format!("{packing} file"),
            needed_bytes: part.len() + 1,
            got_bytes: part.len(),
        },
        _ => Refusal::damaged(format!("{packing} file"), error.to_string()),
    };
    let write = |source: &mut dyn Read| write_stream(source, limit_bytes, target, path, failed);
    match packing {
        Packing::Gzip => write(&mut flate2::bufread::MultiGzDecoder::new(reader)),
        Packing::Bzip2 => write(&mut bzip2::bufread::MultiBzDecoder::new(reader)),
        Packing::Lzo => write(&mut lzop::Decoder::new(reader).map_err(failed)?),
        Packing::Xz => write(&mut lzma_rust2::XzReader::new_mem_limit(reader, true, XZ_MEMORY_KIB)),
        Packing::Zstd => {
            let mut decoder = zstd::stream::read::Decoder::with_buffer(reader).map_err(failed)?;
            decoder.window_log_max(ZSTD_WINDOW_LOG).map_err(failed)?;
            write(&mut decoder)
        }
        Packing::Zip => {
            let unsupported = |feature: &str| Refusal::Archive {
                what: format!("zip archive has {feature}"),
                advice: "Unpack it, and import the disk image",
            };
            let damaged = |error: ZipError| match error {
                ZipError::Io(error) => failed(error),
                ZipError::UnsupportedArchive(ZipError::PASSWORD_REQUIRED) => unsupported("a password"),
                ZipError::UnsupportedArchive(why) => {
                    unsupported(&format!("a feature that Holm cannot read ({why})"))
                }
                // A zip archive has the list of its files at its end, so a cut one has no valid list.
                ZipError::InvalidArchive(_) => failed(io::ErrorKind::UnexpectedEof.into()),
                other => Refusal::damaged("zip file", other.to_string()),
            };
            let mut archive = zip::ZipArchive::new(reader).map_err(damaged)?;
            let names =
                archive.file_names().map(|name| name.map(Cow::into_owned)).collect::<Result<Vec<_>, _>>();
            let only = only_file(&names.map_err(damaged)?)?;
            let mut file = archive.by_index(only).map_err(damaged)?;
            if !zip::SUPPORTED_COMPRESSION_METHODS.contains(&file.compression()) {
                return Err(unsupported("a compression method other than Deflate"));
            }
            write(&mut file)
        }
        Packing::Tar | Packing::Ova => unreachable!("archives are read in place"),
    }
}

/// The place of the only file in a zip archive, folders and what macOS adds aside.
fn only_file(names: &[String]) -> Result<usize, Refusal> {
    let files = names.iter().enumerate();
    let files = files.filter(|(_, name)| !name.ends_with('/') && !name.starts_with("__MACOSX/"));
    let files: Vec<_> = files.map(|(at, name)| (at, name.as_str())).collect();
    match files.as_slice() {
        [] => {
            Err(Refusal::Archive { what: "zip archive is empty".to_owned(), advice: "Import a disk image" })
        }
        [(only, _)] => Ok(*only),
        several => {
            let names: Vec<_> = several.iter().map(|(_, name)| *name).collect();
            Err(super::archive::several("zip", &names))
        }
    }
}
