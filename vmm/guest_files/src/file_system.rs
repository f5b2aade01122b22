//! Paths, directories and file contents of one file system, after its journal has been replayed.

use std::io::{self, Cursor, Read};

use crate::debugfs::Debugfs;
use crate::error::{Error, Result};
use crate::inode::{Inode, Kind};
use crate::journal;
use crate::scratch::Scratch;

/// A longer listing or archive is refused.
pub const ENTRIES_MAX: usize = 100_000;
const ROOT: u32 = 2;
const LINKS_MAX: u64 = 40;
const TARGET_BYTES_MAX: u64 = 4096;

pub struct FileSystem {
    debugfs: Debugfs,
}

#[derive(Debug)]
pub struct Entry {
    pub name: Vec<u8>,
    pub inode: u32,
    pub is_directory: bool,
}

impl FileSystem {
    pub(crate) fn open(mut scratch: Scratch) -> Result<Self> {
        journal::replay(&mut scratch)?;
        Ok(Self { debugfs: Debugfs::start(scratch)? })
    }

    pub fn inode(&mut self, number: u32) -> Result<Inode> {
        Inode::parse(number, &self.debugfs.run(&format!("inode_dump <{number}>"))?)
    }

    /// Follows symbolic links within this file system.
    pub(crate) fn resolve(&mut self, path: &[u8]) -> Result<Inode> {
        let reversed =
            |path: &[u8]| path.rsplit(|byte| *byte == b'/').map(<[u8]>::to_vec).collect::<Vec<_>>();
        let root = self.inode(ROOT)?;
        let (mut current, mut names, mut links) = (root, reversed(path), 0);
        while let Some(name) = names.pop() {
            if current.kind != Kind::Directory {
                return Err(Error::NotFound);
            } else if matches!(&name[..], b"" | b".") {
                continue;
            }
            let entry = self.entries(&current, |other| other == name)?.pop().ok_or(Error::NotFound)?;
            let next = self.inode(entry.inode)?;
            if next.kind != Kind::Symlink {
                current = next;
                continue;
            }
            links += 1;
            if links > LINKS_MAX {
                return Err(Error::Limit(LINKS_MAX, "symbolic links"));
            }
            let target = self.link_target(&next)?;
            if target.starts_with(b"/") {
                current = root;
            }
            names.extend(reversed(&target));
        }
        Ok(current)
    }

    /// The entries of a directory in the order of their names, without `.` and `..`.
    pub fn list(&mut self, directory: &Inode) -> Result<Vec<Entry>> {
        self.entries(directory, |name| !matches!(name, b"." | b".."))
    }

    fn entries(&mut self, directory: &Inode, is_wanted: impl Fn(&[u8]) -> bool) -> Result<Vec<Entry>> {
        directory.require_unencrypted()?;
        let output = self.debugfs.run(&format!("ls -p <{}>", directory.number))?;
        let (mut rest, mut entries) = (&output[..], Vec::new());
        while rest != b"\n" {
            let entry = next_entry(&mut rest).ok_or(Error::Damaged("a directory has an invalid entry"))?;
            if entry.inode != 0 && is_wanted(&entry.name) {
                entries.push(entry);
            }
            if entries.len() > ENTRIES_MAX {
                return Err(Error::Limit(ENTRIES_MAX as u64, "entries"));
            }
        }
        entries.sort_by(|one, other| one.name.cmp(&other.name));
        if entries.windows(2).any(|pair| pair[0].name == pair[1].name) {
            return Err(Error::Damaged("a directory has the same name twice"));
        }
        Ok(entries)
    }

    pub(crate) fn link_target(&mut self, link: &Inode) -> Result<Vec<u8>> {
        link.require_unencrypted()?;
        let mut target = match link.bytes < link.block.len() as u64 {
            true => link.block.to_vec(),
            false => self.debugfs.run(&format!("cat <{}>", link.number))?,
        };
        target.truncate(link.bytes.min(TARGET_BYTES_MAX) as usize);
        if target.is_empty() || target.len() as u64 != link.bytes || target.contains(&0) {
            return Err(Error::Damaged("a symbolic link has an invalid target"));
        }
        Ok(target)
    }

    pub fn into_content(self, file: &Inode) -> Result<Content> {
        let mut content = Content::new(self);
        content.begin(file)?;
        Ok(content)
    }
}

/// Takes `/inode/mode/uid/gid/name/size/` and a line break. A name can contain line breaks, but no slash.
fn next_entry(rest: &mut &[u8]) -> Option<Entry> {
    let fields: Vec<_> = rest.splitn(8, |byte| *byte == b'/').collect();
    let [b"", inode, mode, _, _, name, _, tail] = fields[..] else { return None };
    let number = |digits, radix| u32::from_str_radix(str::from_utf8(digits).ok()?, radix).ok();
    let (inode, is_directory) = (number(inode, 10)?, Kind::of(number(mode, 8)?) == Some(Kind::Directory));
    *rest = tail.strip_prefix(b"\n")?;
    (inode == 0 || !name.is_empty()).then(|| Entry { name: name.to_vec(), inode, is_directory })
}

/// The bytes of a file. Any failure comes before the last of them.
pub struct Content {
    files: FileSystem,
    part: Cursor<Vec<u8>>,
    missing_bytes: u64,
    zeros: io::Take<io::Repeat>,
}

impl Content {
    pub(crate) fn new(files: FileSystem) -> Self {
        Self { files, part: Cursor::default(), missing_bytes: 0, zeros: io::repeat(0).take(0) }
    }

    pub(crate) fn begin(&mut self, file: &Inode) -> Result<()> {
        file.require_unencrypted()?;
        let command = format!("cat <{}>", file.number);
        if file.kind != Kind::File {
            return Err(Error::Unsupported("a device, a pipe or a socket as a file".to_owned()));
        } else if file.is_inline() {
            // `cat` prints the space in the inode, regardless of the file's size.
            let mut data = self.files.debugfs.run(&command)?;
            data.truncate(file.bytes as usize);
            self.zeros.set_limit(file.bytes - data.len() as u64);
            self.part = Cursor::new(data);
        } else if file.bytes > 0 {
            self.files.debugfs.send(&command)?;
            self.missing_bytes = file.bytes;
            self.refill()?;
        }
        Ok(())
    }

    fn refill(&mut self) -> Result<()> {
        let wrong_size = || Error::Damaged("the data of a file does not match its size");
        let part = self.files.debugfs.next_part()?.ok_or_else(wrong_size)?;
        let missing_bytes = self.missing_bytes.checked_sub(part.len() as u64).ok_or_else(wrong_size)?;
        if missing_bytes == 0 && self.files.debugfs.next_part()?.is_some() {
            return Err(wrong_size());
        }
        (self.part, self.missing_bytes) = (Cursor::new(part), missing_bytes);
        Ok(())
    }
}

impl Read for Content {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.missing_bytes > 0 && self.part.position() == self.part.get_ref().len() as u64 {
            self.refill().map_err(io::Error::other)?;
        }
        self.part.by_ref().chain(&mut self.zeros).read(buffer)
    }
}
