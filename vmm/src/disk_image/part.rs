//! A part of a file: an image, or one inside an archive. Reads never leave the part.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::os::unix::fs::FileExt;
use std::sync::Arc;

use super::{Format, Refusal};

/// Bytes `start..start + len` of a file.
#[derive(Clone, Debug)]
pub(super) struct Part {
    file: Arc<File>,
    start: u64,
    len: u64,
}

impl Part {
    /// The whole file.
    pub fn whole(file: File) -> io::Result<Self> {
        let len = file.metadata()?.len();
        Ok(Self { file: Arc::new(file), start: 0, len })
    }

    /// A part of this part; cut where this one ends.
    pub fn part(&self, at: u64, len: u64) -> Self {
        let at = at.min(self.len);
        Self { file: Arc::clone(&self.file), start: self.start + at, len: len.min(self.len - at) }
    }

    pub fn len(&self) -> u64 {
        self.len
    }

    /// Whether the part is the file from its first to its last byte.
    pub fn is_whole_file(&self) -> bool {
        self.start == 0 && self.file.metadata().is_ok_and(|meta| meta.len() == self.len)
    }

    /// Up to `len` bytes at `at`; fewer where the part ends.
    pub fn up_to(&self, at: u64, len: usize) -> Result<Vec<u8>, Refusal> {
        let len = self.len.saturating_sub(at).min(len as u64) as usize;
        let mut bytes = vec![0; len];
        self.file.read_exact_at(&mut bytes, self.start + at).map_err(Refusal::io("cannot read the image"))?;
        Ok(bytes)
    }

    /// Fills `bytes` from `at` on. The error names `format` if the part ends earlier.
    pub fn read(&self, format: Format, bytes: &mut [u8], at: u64) -> Result<(), Refusal> {
        let end = at.checked_add(bytes.len() as u64).filter(|end| *end <= self.len);
        if end.is_none() {
            return Err(self.cut_short(format, at.saturating_add(bytes.len() as u64)));
        }
        self.file.read_exact_at(bytes, self.start + at).map_err(Refusal::io("cannot read the image"))
    }

    /// The refusal of an image that refers to more bytes than there are.
    pub fn cut_short(&self, format: Format, needed_bytes: u64) -> Refusal {
        Refusal::CutShort { what: format!("{format} disk"), needed_bytes, got_bytes: self.len }
    }

    /// Reads `len` bytes at `at`.
    pub fn bytes(&self, format: Format, at: u64, len: usize) -> Result<Vec<u8>, Refusal> {
        // The length, which a header claims, is checked before memory is allocated for it.
        self.read(format, &mut [], at.saturating_add(len as u64))?;
        let mut bytes = vec![0; len];
        self.read(format, &mut bytes, at)?;
        Ok(bytes)
    }

    /// A reader of the part, from its first byte on.
    pub fn reader(&self) -> Reader {
        Reader { part: self.clone(), at: 0 }
    }
}

/// Reads a part from beginning to end.
pub(super) struct Reader {
    part: Part,
    at: u64,
}

impl Read for Reader {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        let len = self.part.len.saturating_sub(self.at).min(bytes.len() as u64) as usize;
        let read = self.part.file.read_at(&mut bytes[..len], self.part.start + self.at)?;
        self.at += read as u64;
        Ok(read)
    }
}

impl Seek for Reader {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        let at = match to {
            SeekFrom::Start(at) => Some(at),
            SeekFrom::End(by) => self.part.len.checked_add_signed(by),
            SeekFrom::Current(by) => self.at.checked_add_signed(by),
        };
        self.at = at.ok_or(io::ErrorKind::InvalidInput)?;
        Ok(self.at)
    }
}

/// Reads numbers in headers. Callers read a header whole, so each number lies within it.
pub(super) mod number {
    fn array<const N: usize>(bytes: &[u8], at: usize) -> [u8; N] {
        bytes[at..at + N].try_into().expect("the range has this length")
    }

    pub fn be32(bytes: &[u8], at: usize) -> u32 {
        u32::from_be_bytes(array(bytes, at))
    }

    pub fn be64(bytes: &[u8], at: usize) -> u64 {
        u64::from_be_bytes(array(bytes, at))
    }

    pub fn le16(bytes: &[u8], at: usize) -> u16 {
        u16::from_le_bytes(array(bytes, at))
    }

    pub fn le32(bytes: &[u8], at: usize) -> u32 {
        u32::from_le_bytes(array(bytes, at))
    }

    pub fn le64(bytes: &[u8], at: usize) -> u64 {
        u64::from_le_bytes(array(bytes, at))
    }
}
