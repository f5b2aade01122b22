//! The attributes of a file. They come from a hex dump, because the output of `stat` includes text from the guest.

use crate::error::{Error, Result};
use crate::superblock::le32;

const ENCRYPTED: u32 = 0x800;
const INLINE_DATA: u32 = 0x1000_0000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    File,
    Directory,
    Symlink,
    Fifo,
    CharacterDevice,
    BlockDevice,
    Socket,
}

impl Kind {
    pub(crate) fn of(mode: u32) -> Option<Self> {
        Some(match mode & libc::S_IFMT {
            libc::S_IFREG => Self::File,
            libc::S_IFDIR => Self::Directory,
            libc::S_IFLNK => Self::Symlink,
            libc::S_IFIFO => Self::Fifo,
            libc::S_IFCHR => Self::CharacterDevice,
            libc::S_IFBLK => Self::BlockDevice,
            libc::S_IFSOCK => Self::Socket,
            _ => return None,
        })
    }
}

#[derive(Clone, Copy, Debug)]
pub struct Inode {
    pub number: u32,
    pub kind: Kind,
    pub bytes: u64,
    /// Since 1970.
    pub modified_s: i64,
    pub permissions: u32,
    pub uid: u32,
    pub gid: u32,
    flags: u32,
    /// Holds the target of a short link, or the number of a device.
    pub(crate) block: [u8; 60],
}

impl Inode {
    /// Parses the output of `inode_dump`.
    pub(crate) fn parse(number: u32, dump: &[u8]) -> Result<Self> {
        let raw = decode(dump).ok_or(Error::Damaged("an inode cannot be decoded"))?;
        let (long, short) = (|at| le32(&raw, at), |at| le32(&raw, at) & 0xffff);
        let (mode, links, extra_bytes) = (short(0), short(0x1a), short(0x80));
        let epoch = if extra_bytes >= 12 { long(0x88) & 3 } else { 0 };
        Ok(Self {
            number,
            kind: Kind::of(mode)
                .filter(|_| links > 0)
                .ok_or(Error::Damaged("a name refers to a deleted file"))?,
            bytes: u64::from(long(4)) | u64::from(long(0x6c)) << 32,
            modified_s: i64::from(long(0x10).cast_signed()) + (i64::from(epoch) << 32),
            permissions: mode & 0o7777,
            uid: short(2) | short(0x78) << 16,
            gid: short(0x18) | short(0x7a) << 16,
            flags: long(0x20),
            block: std::array::from_fn(|at| raw[0x28 + at]),
        })
    }

    pub(crate) fn is_inline(&self) -> bool {
        self.flags & INLINE_DATA != 0
    }

    pub(crate) fn require_unencrypted(&self) -> Result<()> {
        match self.flags & ENCRYPTED {
            0 => Ok(()),
            _ => Err(Error::Unsupported("files and directories that the guest has encrypted".to_owned())),
        }
    }

    /// The major and the minor number.
    pub(crate) fn device(&self) -> (u32, u32) {
        let number = match le32(&self.block, 0) {
            0 => le32(&self.block, 4),
            old => old,
        };
        ((number >> 8) & 0xfff, (number & 0xff) | ((number >> 12) & 0xf_ff00))
    }
}

/// Each line has an octal offset and eight pairs of bytes. A star stands for repetitions of the previous line.
fn decode(dump: &[u8]) -> Option<[u8; 160]> {
    let mut raw = [0; 160];
    for line in str::from_utf8(dump).ok()?.lines().filter(|line| !matches!(*line, "" | "*")) {
        let (mut words, mut row) = (line.split_whitespace(), [0; 16]);
        let offset = usize::from_str_radix(words.next()?, 8).ok()?;
        for pair in row.as_chunks_mut::<2>().0 {
            pair.copy_from_slice(&u16::from_str_radix(words.next()?, 16).ok()?.to_be_bytes());
        }
        // A small inode ends after 128 bytes.
        let end = if offset < 128 { 128 } else { raw.len() };
        raw[offset.min(end)..end]
            .as_chunks_mut::<16>()
            .0
            .iter_mut()
            .for_each(|rest| rest.copy_from_slice(&row));
    }
    Some(raw)
}
