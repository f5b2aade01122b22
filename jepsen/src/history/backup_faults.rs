//! The history of faults that hit scheduled backups. Each fault has an episode on a cluster of its own.

use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum BackupFault {
    /// Listings omit a pack that a direct request still finds.
    ShortListing,
    PackAway,
    SnapshotAway,
    ChangedByte,
    /// An older copy of the node's data directory is put back.
    RewoundNode,
    /// The VM loses its disk, and gets a new one from its image.
    RecreatedDisk,
}

impl BackupFault {
    pub const ALL: [Self; 6] = [
        Self::ShortListing,
        Self::PackAway,
        Self::SnapshotAway,
        Self::ChangedByte,
        Self::RewoundNode,
        Self::RecreatedDisk,
    ];
}

/// The runs of one schedule before, during and after a fault.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Episode {
    pub fault: BackupFault,
    pub keep_last: usize,
    pub took_hold: bool,
    /// Oldest first.
    pub backups: Vec<Witnessed>,
    /// The errors of the commands that may fail because of the fault.
    pub refusals: Vec<String>,
    /// Why the episode ended early.
    pub failure: Option<String>,
}

/// One backup, with fingerprints that the tester has taken from the disk files.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Witnessed {
    pub id: String,
    /// How often the disk had been recreated.
    pub disk: u32,
    pub saved: u64,
    /// The result of a restore at the end of the episode.
    pub restored: Option<Result<u64, String>>,
}
