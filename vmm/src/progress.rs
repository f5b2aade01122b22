//! The progress of a copy, and its cancellation.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// The bytes that the current pass over the disks has read, and their total. Each pass starts again at zero.
#[derive(Debug, Default)]
pub struct Progress {
    pub done_bytes: AtomicU64,
    pub total_bytes: AtomicU64,
    is_cancelled: AtomicBool,
}

/// Cancels the copies that report to a [`Progress`] when it is dropped.
#[must_use]
pub struct CancelOnDrop(Option<Arc<Progress>>);

impl Progress {
    /// The bytes done and the total, which is never smaller.
    pub fn bytes(&self) -> (u64, u64) {
        let total_bytes = self.total_bytes.load(Ordering::Relaxed);
        (self.done_bytes.load(Ordering::Relaxed).min(total_bytes), total_bytes)
    }

    /// A guard for a future that awaits a blocking copy. Without it, the copy continues after the future is dropped.
    pub fn cancel_on_drop(self: &Arc<Self>) -> CancelOnDrop {
        CancelOnDrop(Some(Arc::clone(self)))
    }

    pub(crate) fn begin_pass(&self, total_bytes: u64) {
        self.done_bytes.store(0, Ordering::Relaxed);
        self.total_bytes.store(total_bytes, Ordering::Relaxed);
    }

    pub(crate) fn is_cancelled(&self) -> bool {
        self.is_cancelled.load(Ordering::Relaxed)
    }
}

impl CancelOnDrop {
    /// Ends the guard without cancelling, so that the progress can be used again.
    pub fn disarm(mut self) {
        self.0 = None;
    }
}

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        if let Some(progress) = &self.0 {
            progress.is_cancelled.store(true, Ordering::Relaxed);
        }
    }
}
