//! What the log, its readers and the storage thread share.

use parking_lot::Mutex;

use super::cache::Cache;
use super::marks::Marks;
use super::stall::BusySince;
use crate::types::{LogId, Vote};

/// State shared by the log, its readers and the storage thread.
#[derive(Default)]
pub(super) struct Shared {
    pub(super) cache: Mutex<Cache>,
    /// The last durable vote.
    pub(super) vote: Mutex<Option<Vote>>,
    pub(super) purged: Mutex<Option<LogId>>,
    /// Last entry of the log as written, durable or not.
    pub(super) last: Mutex<Option<LogId>>,
    pub(super) committed: Mutex<Option<LogId>>,
    pub(super) busy: BusySince,
}

impl Shared {
    pub(super) fn new(marks: Marks) -> Self {
        Self {
            cache: Mutex::default(),
            vote: Mutex::new(marks.vote),
            purged: Mutex::new(marks.purged),
            last: Mutex::new(marks.last),
            committed: Mutex::new(marks.committed),
            busy: BusySince::default(),
        }
    }
}
