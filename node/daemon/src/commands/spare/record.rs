//! The file in which a spare keeps its code and an unfinished adoption.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use holm_raft::Identity;
use holm_trust::pairing::PairingCode;
use holm_vmm::durable::{self, Sync};
use serde::{Deserialize, Serialize};

/// In the data directory. The unit starts only while this file exists.
pub const RECORD: &str = "spare.json";

#[derive(Serialize, Deserialize)]
pub struct Record {
    pub code: String,
    /// The adoption that is in progress. The cluster may already have removed the dead node, so a restart continues it.
    #[serde(default)]
    pub order: Option<Order>,
}

/// The order to join, and the release that the connection has installed.
#[derive(Clone, Serialize, Deserialize)]
pub struct Order {
    pub arguments: Vec<String>,
    pub input: String,
    pub keys: Vec<String>,
    pub release: Option<String>,
    /// Whether the input is for `holmd adopt`.
    #[serde(default)]
    pub is_from_top: bool,
}

pub fn has_node(data_dir: &Path) -> bool {
    Identity::exists(data_dir) && !holm_raft::join::is_under_way(data_dir)
}

pub fn save(data_dir: &Path, code: &PairingCode, order: Option<Order>) -> Result<()> {
    let (path, bytes): (PathBuf, _) =
        (data_dir.join(RECORD), serde_json::to_vec(&Record { code: code.to_string(), order })?);
    fs::create_dir_all(data_dir)
        .and_then(|()| durable::replace(&path, &bytes, 0o600, Sync::Yes))
        .with_context(|| format!("cannot write {}. Run this command as root", path.display()))
}
