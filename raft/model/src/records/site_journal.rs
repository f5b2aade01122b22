//! The changes that a rollout has made in this cluster. The leader opens an entry before each step, and closes it with the
//! observed result. `holm_site_file::reverse` writes and reads the entries. From cluster version 8.

use std::collections::BTreeSet;

use imbl::OrdMap;
use serde::{Deserialize, Serialize};

use crate::records::site::Owned;
use crate::values::id::{ImageId, Revision};
use crate::values::secret::Secret;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Journal {
    /// The file's ownership before the rollout.
    pub owned: OrdMap<String, Owned>,
    /// By keys such as `vms/db`.
    pub entries: OrdMap<String, JournalEntry>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub takeover: Option<Takeover>,
}

/// The records that the rollout has taken over from the earlier name of its file. [`Journal::owned`] includes them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Takeover {
    pub from: String,
    pub keys: BTreeSet<String>,
}

/// The changes under one name. A replaced VM has both an earlier and a created record.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct JournalEntry {
    pub earlier: Option<EarlierRecord>,
    pub created: Option<CreatedRecord>,
    /// A step that may or may not have been made.
    pub open: Option<OpenStep>,
}

/// A record that existed before the rollout. `before` and `after` differ only by the rollout's own changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EarlierRecord {
    pub id: String,
    pub before: Secret,
    pub after: Secret,
    pub was_on: bool,
    pub is_deleted: bool,
    /// The root disk that the rollout has removed or replaced, if it had data.
    pub disk: Option<EarlierDisk>,
}

/// Identifies an item of the trash before it exists: the VM's first one with this image after this revision.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EarlierDisk {
    pub image: ImageId,
    pub since: Revision,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreatedRecord {
    pub id: String,
    /// Whether the rollout itself has protected the VM.
    pub is_protected: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OpenStep {
    /// With the wanted record.
    Create(Secret),
    /// With the API's names of the fields that the step can change.
    Update(BTreeSet<String>),
    Delete,
}

impl Journal {
    pub fn new(owned: &OrdMap<String, Owned>) -> Self {
        Self { owned: owned.clone(), ..Self::default() }
    }
}
