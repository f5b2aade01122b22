//! What the work on a repository needs from the cluster's log.

use std::collections::BTreeSet;

use crate::error::Result;
use crate::id::Id;

/// The log's records of one repository, at the beginning of a turn.
#[derive(Clone, Debug, Default)]
pub struct Records {
    /// The log has a record of every finished backup that names this writer.
    pub writer: String,
    /// The index files that a backup may rely on.
    pub indexes: BTreeSet<Id>,
    /// Those of them that belong to backups which will continue.
    pub unfinished: BTreeSet<Id>,
    pub backups: BTreeSet<Id>,
    pub forgotten: BTreeSet<Id>,
    /// The files that a check has found damaged.
    pub damaged: BTreeSet<Id>,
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
