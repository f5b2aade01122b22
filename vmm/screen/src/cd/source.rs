//! The data of one command on its way to the guest. At most two reads of the image are buffered.

use std::ops::Range;

use serde::{Deserialize, Serialize};

use super::disc::Disc;
use super::{MAX_TRANSFER_BYTES, Read};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Source {
    buffer: Vec<u8>,
    taken_bytes: usize,
    /// The bytes of the disc that follow the buffer, if the command reads the disc.
    unread: Option<Range<u64>>,
}

impl Source {
    pub fn response(buffer: Vec<u8>) -> Self {
        Self { buffer, ..Self::default() }
    }

    pub fn image(range: Range<u64>) -> Self {
        Self { unread: Some(range), ..Self::default() }
    }

    pub fn is_image(&self) -> bool {
        self.unread.is_some()
    }

    /// Returns fewer than `len` bytes only at the end, and `None` if a read must complete first.
    pub fn take(&mut self, len: usize) -> Option<Vec<u8>> {
        let ready = &self.buffer[self.taken_bytes..];
        if ready.len() < len && self.next_range().is_some() {
            return None;
        }
        let data = ready[..len.min(ready.len())].to_vec();
        self.taken_bytes += data.len();
        Some(data)
    }

    pub fn wanted_read(&self, id: u64, disc: Disc) -> Option<Read> {
        let range = self.next_range()?;
        let len = (range.end.min(disc.size_bytes) - range.start) as usize;
        (self.buffer.len() - self.taken_bytes < MAX_TRANSFER_BYTES).then_some(Read {
            id,
            offset: range.start,
            len,
        })
    }

    /// Appends the wanted read, and fills an incomplete last block with zeros.
    pub fn supply(&mut self, mut data: Vec<u8>) {
        let (Some(range), Some(unread)) = (self.next_range(), &mut self.unread) else { return };
        unread.start = range.end;
        data.resize((range.end - range.start) as usize, 0);
        self.buffer = [&self.buffer[self.taken_bytes..], &data].concat();
        self.taken_bytes = 0;
    }

    fn next_range(&self) -> Option<Range<u64>> {
        let unread = self.unread.as_ref().filter(|unread| !unread.is_empty())?;
        Some(unread.start..unread.end.min(unread.start + MAX_TRANSFER_BYTES as u64))
    }
}
