//! A directory as a tar archive. Its size is known in advance, so a client notices a missing end.

use std::collections::HashMap;
use std::io::{self, Cursor, Read};

use tar::{EntryType, Header};

use crate::error::{Error, Result};
use crate::file_system::{Content, ENTRIES_MAX, FileSystem};
use crate::inode::{Inode, Kind};

const BLOCK_BYTES: usize = 512;
const END_BYTES: usize = 2 * BLOCK_BYTES;
const NAMES_MIB_MAX: u64 = 32;

/// Names are relative to the directory. Sockets, which hold no data, and extended attributes are not included.
pub struct Archive {
    pub bytes: u64,
    members: std::vec::IntoIter<Member>,
    header: Cursor<Vec<u8>>,
    content: Content,
    padding: io::Take<io::Repeat>,
    end: io::Take<io::Repeat>,
}

struct Member {
    path: Vec<u8>,
    inode: Inode,
    kind: EntryType,
    target: Vec<u8>,
}

impl Archive {
    pub fn new(mut files: FileSystem, directory: &Inode) -> Result<Self> {
        let (members, mut bytes) = (walk(&mut files, directory)?, END_BYTES as u64);
        for member in &members {
            let before = bytes.checked_add(member.header()?.len() as u64 + member.padding_bytes());
            bytes = before
                .and_then(|sum| sum.checked_add(member.data_bytes()))
                .ok_or(Error::Damaged("a file has an impossible size"))?;
        }
        Ok(Self {
            bytes,
            members: members.into_iter(),
            header: Cursor::default(),
            content: Content::new(files),
            padding: io::repeat(0).take(0),
            end: io::repeat(0).take(END_BYTES as u64),
        })
    }
}

impl Read for Archive {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.header.by_ref().chain(&mut self.content).chain(&mut self.padding).read(buffer)?;
        if length > 0 || buffer.is_empty() {
            return Ok(length);
        }
        let Some(member) = self.members.next() else { return self.end.read(buffer) };
        if member.kind == EntryType::Regular {
            self.content.begin(&member.inode).map_err(io::Error::other)?;
        }
        self.padding.set_limit(member.padding_bytes());
        self.header = Cursor::new(member.header()?);
        self.header.read(buffer)
    }
}

/// Each directory is followed by its contents, which `tar` needs to restore its date.
fn walk(files: &mut FileSystem, directory: &Inode) -> Result<Vec<Member>> {
    let (mut members, mut seen, mut name_bytes) = (Vec::<Member>::new(), HashMap::new(), 0);
    let mut pending: Vec<_> =
        files.list(directory)?.into_iter().rev().map(|it| (it.name, it.inode)).collect();
    let mut count = |name: &[u8]| {
        name_bytes += name.len() as u64;
        (name_bytes <= NAMES_MIB_MAX << 20).then_some(()).ok_or(Error::Limit(NAMES_MIB_MAX, "MiB of names"))
    };
    while let Some((mut path, number)) = pending.pop() {
        let inode = files.inode(number)?;
        inode.require_unencrypted()?;
        let first = members.get(*seen.entry(number).or_insert(members.len()));
        let (kind, target) = match (inode.kind, first) {
            (Kind::Socket, _) => continue,
            (Kind::Directory, Some(_)) => return Err(Error::Damaged("a directory has two names")),
            (Kind::Symlink, _) => (EntryType::Symlink, files.link_target(&inode)?),
            (_, Some(first)) => (EntryType::Link, first.path.clone()),
            (Kind::Directory, _) => (EntryType::Directory, Vec::new()),
            (Kind::File, _) => (EntryType::Regular, Vec::new()),
            (Kind::Fifo, _) => (EntryType::Fifo, Vec::new()),
            (Kind::CharacterDevice, _) => (EntryType::Char, Vec::new()),
            (Kind::BlockDevice, _) => (EntryType::Block, Vec::new()),
        };
        count(&target)?;
        if kind == EntryType::Directory {
            path.push(b'/');
            for entry in files.list(&inode)?.into_iter().rev() {
                let path = [&path[..], &entry.name].concat();
                count(&path)?;
                pending.push((path, entry.inode));
            }
        }
        members.push(Member { path, inode, kind, target });
        if members.len() + pending.len() > ENTRIES_MAX {
            return Err(Error::Limit(ENTRIES_MAX as u64, "entries"));
        }
    }
    Ok(members)
}

impl Member {
    fn data_bytes(&self) -> u64 {
        if self.kind == EntryType::Regular { self.inode.bytes } else { 0 }
    }

    fn padding_bytes(&self) -> u64 {
        self.data_bytes().wrapping_neg() % BLOCK_BYTES as u64
    }

    fn header(&self) -> io::Result<Vec<u8>> {
        let (mut header, mut blocks) = (Header::new_gnu(), Vec::new());
        set_name(&mut header.as_old_mut().name, &self.path, EntryType::GNULongName, &mut blocks);
        set_name(&mut header.as_old_mut().linkname, &self.target, EntryType::GNULongLink, &mut blocks);
        header.set_entry_type(self.kind);
        header.set_size(self.data_bytes());
        header.set_mode(self.inode.permissions);
        header.set_uid(self.inode.uid.into());
        header.set_gid(self.inode.gid.into());
        header.set_mtime(self.inode.modified_s.try_into().unwrap_or(0));
        if matches!(self.kind, EntryType::Char | EntryType::Block) {
            let (major, minor) = self.inode.device();
            header.set_device_major(major)?;
            header.set_device_minor(minor)?;
        }
        header.set_cksum();
        blocks.extend(header.as_bytes());
        Ok(blocks)
    }
}

/// Stores a name byte for byte, whereas `tar::Builder` would normalise the target of a link.
fn set_name(field: &mut [u8; 100], name: &[u8], extension: EntryType, blocks: &mut Vec<u8>) {
    let length = name.len().min(field.len());
    field[..length].copy_from_slice(&name[..length]);
    if length < name.len() {
        let mut header = Header::new_gnu();
        set_name(&mut header.as_old_mut().name, b"././@LongLink", extension, blocks);
        header.set_entry_type(extension);
        header.set_size(name.len() as u64 + 1);
        header.set_cksum();
        blocks.extend(header.as_bytes().iter().chain(name));
        blocks.resize((blocks.len() + 1).next_multiple_of(BLOCK_BYTES), 0);
    }
}
