//! What the work on a repository needs from the cluster's log.

use std::collections::BTreeSet;

use crate::error::Result;
use crate::id::Id;

/// The log's records of one repository, at the beginning of a turn.
#[derive(Clone, Debug, Default)]
pub struct Records {
    /// Empty while the cluster may only read.
    pub writer: String,
    /// The index files that a backup may rely on.
    pub indexes: BTreeSet<Id>,
    /// Those of them that belong to backups which will continue.
    pub unfinished: BTreeSet<Id>,
    pub backups: BTreeSet<Id>,
    /// The backups in their grace period.
    pub removed: BTreeSet<Id>,
    /// The only snapshots that a prune may delete.
    pub forgotten: BTreeSet<Id>,
    /// The snapshots without a record that an earlier turn has seen.
    pub unlisted: BTreeSet<Id>,
    /// The sequence numbers and times of the turns that may have written a snapshot without reporting it.
    pub open_turns: BTreeSet<(u64, u64)>,
    /// Whether an earlier turn has found the store ahead of the log.
    pub is_ahead: bool,
    /// The index files and snapshots that were written since the latest check.
    pub unchecked: BTreeSet<Id>,
    /// The files that a check has found damaged.
    pub damaged: BTreeSet<Id>,
}

impl Records {
    /// Whether the log has a backup with this snapshot that can be restored or brought back.
    pub fn keeps(&self, id: &Id) -> bool {
        self.backups.contains(id) || self.removed.contains(id)
    }

    pub fn contains(&self, id: &Id) -> bool {
        self.keeps(id) || self.forgotten.contains(id)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    ReadingIndex,
    Saving,
    Checking,
    Pruning,
}

/// Both calls end the work by returning [`Error::Stopped`](crate::Error::Stopped).
pub trait Log {
    /// Changes the accepted index files. It must fail unless the caller still has its turn.
    fn accept(&self, added: &[Id], removed: &[Id]) -> Result<()>;

    fn progress(&self, step: Step, done_bytes: u64, total_bytes: u64) -> Result<()>;
}
