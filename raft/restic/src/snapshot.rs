//! Snapshot files. Each is one backup.

use serde::{Deserialize, Serialize};

use crate::error::Result;
use crate::id::Id;
use crate::repository::{Folder, Repository};

/// The tag of a snapshot of the cluster state, and its file.
pub const STATE_TAG: &str = "cluster-state";
pub const STATE_FILE: &str = "cluster.state";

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
    /// The entry for the cluster's catalogue.
    pub description: serde_json::Value,
}

impl Repository {
    pub fn snapshot(&self, id: Id) -> Result<Snapshot> {
        self.load_json(Folder::Snapshots, id)
    }
}
