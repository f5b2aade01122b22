//! Counts the progress of a copy of disks, which a cancellation ends with an error.

use std::sync::atomic::Ordering;

use super::Error;
pub use crate::progress::{CancelOnDrop, Progress};

impl Progress {
    /// Counts `bytes` as done, or fails with [`Error::Cancelled`].
    pub(super) fn advance(&self, bytes: u64) -> Result<(), Error> {
        if self.is_cancelled() {
            return Err(Error::Cancelled);
        }
        self.done_bytes.fetch_add(bytes, Ordering::Relaxed);
        Ok(())
    }
}
