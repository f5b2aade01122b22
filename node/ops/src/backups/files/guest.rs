//! Finds a path on a guest's disk, and presents it as a file, a listing or an archive.

use std::io::{Cursor, Read};
use std::path::Path;

use holm_api::backups::{BackupFile, BackupFileFormat, BackupFileKind, BackupFileQuery, BackupFiles};
use holm_api::{Code, text};
use holm_guest_files::{Archive, Disk, Error, Found, Inode, Kind, Partition, ReadAt};
use holm_vmm::disk_image::remote_table;

use crate::{Failure, Result};

pub const BINARY: &str = "application/octet-stream";

/// The facts that a response states before its content.
pub struct Head {
    pub content_type: &'static str,
    pub bytes: u64,
    /// The partition that was read, and a description of all partitions.
    pub source: Option<(u32, String)>,
}

pub type Opened = (Head, Box<dyn Read>);

/// `copy` is the advice to restore a copy of the VM.
pub fn open(
    read_at: ReadAt,
    disk_bytes: u64,
    query: &BackupFileQuery,
    scratch: &Path,
    copy: &str,
) -> Result<Opened> {
    let disk = disk(read_at, disk_bytes, scratch).map_err(|error| failure(&error, query, copy))?;
    let all = describe(&disk);
    let advice = match disk.partitions().len() {
        1 if query.partition.is_none() => copy.to_owned(),
        _ => format!("{copy}, or choose a partition with --partition: {all}"),
    };
    let failed = |error: Error| failure(&error, query, &advice);
    let found = disk.find(query.path.as_bytes(), query.partition, scratch).map_err(failed)?;
    if query.format == Some(BackupFileFormat::Tar) && found.inode.kind != Kind::Directory {
        let detail = format!("{} is not a directory", query.path);
        return Err(Failure::new(Code::WrongState, detail).hint("omit --tar to get a single file"));
    }
    let source = Some((found.partition, all));
    let (head, content) = present(found, query).map_err(failed)?;
    Ok((Head { source, ..head }, content))
}

fn disk(mut read_at: ReadAt, disk_bytes: u64, scratch: &Path) -> holm_guest_files::Result<Disk> {
    let listed = remote_table::partitions(&mut read_at, disk_bytes, scratch)?.into_iter();
    Disk::new(
        read_at,
        listed.map(|(number, at)| Partition { number, start: at.start, bytes: at.end - at.start }),
    )
}

fn describe(disk: &Disk) -> String {
    let each = disk
        .partitions()
        .iter()
        .map(|(it, format)| format!("{} ({}, {})", it.number, format.name(), text::bytes(it.bytes)));
    each.collect::<Vec<_>>().join("; ")
}

fn failure(error: &Error, query: &BackupFileQuery, advice: &str) -> Failure {
    let path = &query.path;
    let detail = match (error, query.partition) {
        (Error::NotFound, Some(number)) => format!("{path}: partition {number} does not have this path"),
        (Error::NotFound, None) => format!("{path}: {error}"),
        _ => return Failure::new(Code::WrongState, error.to_string()).hint(advice),
    };
    Failure::new(Code::NotFound, detail).hint(format!(
        "check the spelling, or give a directory to list it. A path counts from the root of its own file system, and a \
         volume needs --volume. For LVM and other file systems, {advice}"
    ))
}

fn present(
    Found { partition, mut files, inode }: Found,
    query: &BackupFileQuery,
) -> holm_guest_files::Result<Opened> {
    let is_directory = inode.kind == Kind::Directory;
    let (content_type, body) = match query.format {
        Some(BackupFileFormat::Tar) => {
            let archive = Archive::new(files, &inode)?;
            return Ok(opened("application/x-tar", archive.bytes, archive));
        }
        Some(BackupFileFormat::Json) => {
            let mut items = Vec::new();
            if is_directory {
                for entry in files.list(&inode)? {
                    items.push(item(&entry.name, &files.inode(entry.inode)?));
                }
            } else {
                items.push(item(query.path.rsplit('/').next().unwrap_or_default().as_bytes(), &inode));
            }
            let listing = BackupFiles { partition, is_directory, items };
            ("application/json", serde_json::to_string(&listing).expect("the API's types are JSON"))
        }
        None if is_directory => {
            let lines = files.list(&inode)?.into_iter().map(|entry| {
                name(&entry.name).replace(char::is_control, "?")
                    + if entry.is_directory { "/\n" } else { "\n" }
            });
            let mut lines: Vec<_> = lines.collect();
            lines.sort();
            ("text/plain; charset=utf-8", lines.concat())
        }
        None => return Ok(opened(BINARY, inode.bytes, files.into_content(&inode)?)),
    };
    Ok(opened(content_type, body.len() as u64, Cursor::new(body)))
}

pub fn opened(content_type: &'static str, bytes: u64, content: impl Read + 'static) -> Opened {
    (Head { content_type, bytes, source: None }, Box::new(content))
}

fn name(bytes: &[u8]) -> String {
    str::from_utf8(bytes).map_or_else(|_| bytes.escape_ascii().to_string(), str::to_owned)
}

fn item(raw_name: &[u8], inode: &Inode) -> BackupFile {
    let kind = match inode.kind {
        Kind::File => BackupFileKind::File,
        Kind::Directory => BackupFileKind::Directory,
        Kind::Symlink => BackupFileKind::Symlink,
        _ => BackupFileKind::Other,
    };
    let modified_ms = u64::try_from(inode.modified_s).unwrap_or(0) * 1000;
    let modified_at = holm_node_base::host::clock::timestamp(holm_model::Timestamp(modified_ms));
    BackupFile { name: name(raw_name), kind, size_bytes: inode.bytes, modified_at }
}
