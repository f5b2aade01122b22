//! The part of a node's set-up that its replacement needs. The node reports it, because a dead machine cannot be asked.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// It contains no passwords.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeProfile {
    /// The values in TOML by their dotted keys, for the settings that are valid on any machine and differ from their defaults.
    pub settings: BTreeMap<String, String>,
    /// A sentence for each setting that another machine cannot take over.
    pub left_out: Vec<String>,
    pub storage: StorageLayout,
}

/// Where a node stores VM disks and images.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum StorageLayout {
    /// On the file system of the data directory.
    #[default]
    DataDir,
    /// On XFS that Holm has created on a disk or partition.
    Device,
    /// On XFS that Holm has created in a file of this many bytes.
    File(u64),
    /// On a file system that the administrator has mounted.
    OwnMount,
}
