//! How much the tables of an image may refer to. In a sound image no two entries share their bytes, so all
//! of them together refer to no more than the file has. A table that names the same bytes again and again
//! would otherwise make a small file cost hours.

use super::{Format, Refusal};

/// Fewest bytes that a packed cluster takes.
const PACKED_BYTES: u64 = 8;

pub(super) struct Budget {
    format: Format,
    left_bytes: u64,
}

impl Budget {
    /// The budget of an image of `image_bytes`.
    pub fn new(format: Format, image_bytes: u64) -> Self {
        // The last cluster may be longer than the file: formats count in clusters.
        Self { format, left_bytes: image_bytes.saturating_add(super::assemble::BLOCK_BYTES) }
    }

    /// Counts a table entry that refers to `bytes` of the file.
    pub fn take(&mut self, bytes: u64) -> Result<(), Refusal> {
        let why = "its tables refer to more data than the file contains";
        let left = self.left_bytes.checked_sub(bytes);
        self.left_bytes = left.ok_or_else(|| Refusal::damaged(format!("{} disk", self.format), why))?;
        Ok(())
    }

    /// Counts a table entry that refers to a packed cluster, whose length is only known in sectors, which
    /// clusters share.
    pub fn take_packed(&mut self) -> Result<(), Refusal> {
        self.take(PACKED_BYTES)
    }
}
