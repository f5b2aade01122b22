//! Snapshot files. Each is one backup.

use std::time::SystemTime;

use serde::{Deserialize, Serialize};

use crate::error::Result;
use crate::id::Id;
use crate::repository::{Folder, Repository};

/// The tag of a snapshot of the cluster state, and its file.
pub const STATE_TAG: &str = "cluster-state";
pub const STATE_FILE: &str = "cluster.state";
/// The beginning of the tag with the sequence number. `restic copy` keeps tags, and drops [`Snapshot::holm`].
pub const SEQUENCE_TAG: &str = "sequence=";
/// The folder of a snapshot whose files a restore can do without.
pub const IMAGES: &str = "images";

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Snapshot {
    /// In RFC 3339.
    pub time: String,
    pub tree: Id,
    #[serde(default)]
    pub paths: Vec<String>,
    #[serde(default)]
    pub hostname: String,
    #[serde(default)]
    pub tags: Vec<String>,
    /// restic ignores this field, and its own snapshots lack it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub holm: Option<Origin>,
}

/// The turn that wrote a snapshot.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Origin {
    pub writer: String,
    pub sequence: u64,
    /// When the turn began. It tells turns apart if the log was put back and uses a number again.
    #[serde(default)]
    pub began_ms: u64,
    /// The entry for the cluster's catalogue.
    pub description: serde_json::Value,
}

impl Snapshot {
    /// None for the snapshots of other programs, and for copies of those of Holm 0.4.0.
    pub fn sequence(&self) -> Option<u64> {
        let tagged = || self.tags.iter().find_map(|tag| tag.strip_prefix(SEQUENCE_TAG)?.parse().ok());
        self.holm.as_ref().map(|origin| origin.sequence).or_else(tagged)
    }

    /// None unless the time is in UTC, as in Holm's snapshots and their copies.
    pub fn taken_at(&self) -> Option<SystemTime> {
        humantime::parse_rfc3339(&self.time).ok()
    }
}

impl Repository {
    pub fn snapshot(&self, id: Id) -> Result<Snapshot> {
        self.load_json(Folder::Snapshots, id)
    }
}
