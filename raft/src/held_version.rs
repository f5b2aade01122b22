//! The highest cluster version that this process admits to knowing.
//!
//! A release on trial can be replaced by the old one at any moment, so the cluster must stay readable for that one. The limit
//! concerns the programs of the host rather than one member, and so belongs to the process.

use std::sync::atomic::{AtomicU32, Ordering};

static LIMIT: AtomicU32 = AtomicU32::new(u32::MAX);

/// Makes this process refuse cluster versions above `limit`, as an older release would. None lifts the limit.
pub fn hold_version(limit: Option<u32>) {
    LIMIT.store(limit.unwrap_or(u32::MAX), Ordering::SeqCst);
}

pub(crate) fn limited(known: u32) -> u32 {
    known.min(LIMIT.load(Ordering::SeqCst))
}
