//! Reads single files from the ext2, ext3 and ext4 file systems of a disk, without mounting them.

use std::cell::RefCell;
use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;
use std::rc::Rc;

use ext4_view::{Ext4, Ext4Error, Ext4Read};

use super::part::Part;
use super::partition::partitions;

/// Both kinds of partition table are within this many bytes.
const TABLE_BYTES: u64 = 64 << 10;
/// A longer directory is refused. A damaged file system can have an endless one.
pub const ENTRIES_MAX: usize = 100_000;

/// Fills a buffer from an offset of the disk.
pub type ReadAt = Box<dyn FnMut(u64, &mut [u8]) -> io::Result<()>>;

pub enum Found {
    File {
        bytes: u64,
        content: Box<dyn Read>,
    },
    /// The names in order. Those of directories end with `/`.
    Directory(Vec<String>),
}

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("the disk has no ext4 file system that Holm can read")]
    NoFileSystem,
    #[error("no ext4 file system of the disk has this path")]
    NotFound,
    #[error("the file system cannot be read: {0}")]
    FileSystem(String),
    #[error("{0}")]
    Io(#[from] io::Error),
}

/// Looks for `path` in the file systems of a disk, the largest first. `scratch` is a directory for a temporary file.
pub fn find(mut read_at: ReadAt, disk_bytes: u64, path: &str, scratch: &Path) -> Result<Found, Error> {
    let mut head = vec![0; TABLE_BYTES.min(disk_bytes) as usize];
    read_at(0, &mut head)?;
    let sparse =
        File::options().read(true).write(true).custom_flags(libc::O_TMPFILE).mode(0o600).open(scratch)?;
    sparse.write_all_at(&head, 0)?;
    sparse.set_len(disk_bytes)?;
    let parts =
        partitions(&Part::whole(sparse)?).map_err(|refusal| Error::FileSystem(refusal.to_string()))?;
    let (disk, mut error) = (Rc::new(RefCell::new(read_at)), Error::NoFileSystem);
    for part in parts {
        let volume = Volume { disk: Rc::clone(&disk), start: part.start(), bytes: part.len() };
        let files = match Ext4::load(Box::new(volume)) {
            Err(cause @ Ext4Error::Io(_)) if !is_outside(&cause) => {
                return Err(Error::FileSystem(cause.to_string()));
            }
            Err(_) => continue,
            Ok(files) => files,
        };
        match open(&files, path) {
            Err(Ext4Error::NotFound | Ext4Error::NotADirectory) => error = Error::NotFound,
            Ok(Found::Directory(names)) if names.len() > ENTRIES_MAX => {
                return Err(Error::FileSystem(format!("the directory has more than {ENTRIES_MAX} entries")));
            }
            found => return found.map_err(|cause| Error::FileSystem(cause.to_string())),
        }
    }
    Err(error)
}

fn open(files: &Ext4, path: &str) -> Result<Found, Ext4Error> {
    let metadata = files.metadata(path)?;
    if !metadata.is_dir() {
        return Ok(Found::File { bytes: metadata.len(), content: Box::new(files.open(path)?) });
    }
    let mut names = Vec::new();
    for entry in files.read_dir(path)?.take(ENTRIES_MAX + 3) {
        let entry = entry?;
        let name = entry.file_name().display().to_string().replace(char::is_control, "?");
        if name != "." && name != ".." {
            names.push(if entry.file_type()?.is_dir() { name + "/" } else { name });
        }
    }
    names.sort();
    Ok(Found::Directory(names))
}

#[derive(Debug, thiserror::Error)]
#[error("it refers to data outside its partition")]
struct Outside;

fn is_outside(error: &Ext4Error) -> bool {
    matches!(error, Ext4Error::Io(cause) if cause.is::<Outside>())
}

struct Volume {
    disk: Rc<RefCell<ReadAt>>,
    start: u64,
    bytes: u64,
}

impl Ext4Read for Volume {
    fn read(
        &mut self,
        offset: u64,
        buffer: &mut [u8],
    ) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
        if offset.saturating_add(buffer.len() as u64) > self.bytes {
            return Err(Box::new(Outside));
        }
        Ok(self.disk.borrow_mut()(self.start + offset, buffer)?)
    }
}
