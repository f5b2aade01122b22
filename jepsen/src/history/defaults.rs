//! The steps of the `defaults` test.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

/// A kind of command. None has an option that discards data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Kind {
    Create,
    AddVolume,
    Restart,
    Snapshot,
    RestoreSnapshot,
    Clone,
    Rebuild,
    Delete,
    Undelete,
    UndoReplacement,
    RestoreBackup,
    Migrate,
    Maintenance,
    Rebalance,
}

impl Kind {
    pub const ALL: [Self; 14] = [
        Self::Create,
        Self::AddVolume,
        Self::Restart,
        Self::Snapshot,
        Self::RestoreSnapshot,
        Self::Clone,
        Self::Rebuild,
        Self::Delete,
        Self::Undelete,
        Self::UndoReplacement,
        Self::RestoreBackup,
        Self::Migrate,
        Self::Maintenance,
        Self::Rebalance,
    ];
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Step {
    pub kind: Kind,
    pub is_nearly_full: bool,
    /// The command lines, each with the error output if it did not exit with 0.
    pub commands: Vec<(String, Option<String>)>,
    /// The number of markers that the guests have written so far. The first one is 1.
    pub written: u64,
    /// The markers in the disks, the snapshots and the trash afterwards.
    pub found: BTreeSet<u64>,
}

impl Step {
    pub fn has_succeeded(&self) -> bool {
        self.commands.iter().all(|(_, error)| error.is_none())
    }

    pub fn missing(&self) -> Vec<u64> {
        (1..=self.written).filter(|marker| !self.found.contains(marker)).collect()
    }
}
