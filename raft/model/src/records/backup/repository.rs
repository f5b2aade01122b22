//! A repository: its place, its key, and the files in it that the log has accepted.

use imbl::{OrdMap, OrdSet};
use serde::{Deserialize, Serialize};

use crate::values::defaults::is_default;
use crate::values::id::{RepositoryId, Revision, Timestamp, VmId, VolumeId, WriterId};
use crate::values::secret::{Digest, Secret};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Repository {
    pub id: RepositoryId,
    pub name: String,
    pub location: Location,
    /// The master key, which also proves that a store holds this repository.
    pub key: Secret,
    /// The key file that the passphrase of the recovery sheet opens.
    pub key_file: Digest,
    /// None while the cluster may only read.
    pub writer: Option<WriterId>,
    pub limits: Limits,
    /// The result of the latest test. None for a directory.
    pub protection: Option<Protection>,
    /// Whether it was protected, and no administrator has accepted anything less since.
    pub expects_protection: bool,
    /// Each turn takes the next number.
    pub last_sequence: u64,
    /// The index files that a backup may rely on. Those of an unfinished backup name its VM, and a prune keeps their data.
    pub indexes: OrdMap<Digest, Option<VmId>>,
    /// The snapshots that the next prune removes.
    pub forgotten: OrdSet<Digest>,
    /// The packs that a backup must not rely on.
    pub damaged_packs: OrdSet<Digest>,
    /// The next check reads the packs after this one.
    pub check_cursor: Option<Digest>,
    pub saved_vms: SavedVms,
    /// The size of all packs at the latest check or prune.
    pub stored_bytes: Option<u64>,
    pub checked_at: Option<Timestamp>,
    pub pruned_at: Option<Timestamp>,
    pub problems: Problems,
    pub created_at: Timestamp,
    /// The latest change of the settings.
    pub revision: Revision,
    /// None for the default.
    #[serde(default, skip_serializing_if = "is_default")]
    pub chosen_grace_s: Option<u32>,
    /// Whether somebody has entered the passphrase of `key_file` again.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_sheet_confirmed: bool,
    /// Whether the store outlives the loss of the site, according to an administrator. A move to another store clears it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub off_site: Option<bool>,
    /// The numbers and times of the recent turns that may have written a snapshot without reporting it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub open_turns: OrdMap<u64, Timestamp>,
    /// The snapshots that were seen in the store, and have no record. A prune keeps their data.
    #[serde(default, skip_serializing_if = "is_default")]
    pub unlisted: OrdSet<Digest>,
    /// The new index files and snapshots. The next check begins with their data.
    #[serde(default, skip_serializing_if = "is_default")]
    pub unchecked: OrdSet<Digest>,
    /// Set if a thief has the key. A scan then accepts only these further snapshots.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trusted_after_theft: Option<OrdSet<Digest>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Location {
    /// The same path on every node.
    Directory(String),
    Bucket(Bucket),
}

/// A folder in an S3-compatible store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bucket {
    /// `BUCKET/PREFIX`.
    pub path: String,
    pub endpoint: String,
    pub region: String,
    pub access_key: Secret,
    pub secret_key: Secret,
    /// The certificates to trust instead of those of the host, in PEM.
    pub authorities: Option<String>,
    /// Whether to read the oldest version of each object, even if it was deleted.
    pub reads_earlier_versions: bool,
}

/// The use of the link to a repository.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Limits {
    pub bytes_per_s: Option<u64>,
    /// The time of day for scheduled work.
    pub window: Option<TimeWindow>,
}

/// It includes midnight if `to_minute` is before `from_minute`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimeWindow {
    pub from_minute: u16,
    pub to_minute: u16,
    pub time_zone: String,
}

/// Whether the credentials of a bucket can destroy its data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(as = BackupProtection))]
#[serde(rename_all = "kebab-case")]
pub enum Protection {
    Protected,
    NotVersioned,
    CanDeleteVersions,
}

/// The VMs, and the volumes under their UUIDs, that existed at the latest backup of the cluster state.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedVms {
    pub sequence: u64,
    pub ids: OrdSet<VmId>,
}

/// The latest failure of each activity. Its next success clears it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Problems {
    pub backup: Option<String>,
    pub check: Option<String>,
    pub prune: Option<String>,
    /// Whether the latest check could not read the store, so that the state of its backups is unknown.
    pub is_unreadable: bool,
    /// Whether the store shows work that the log has lost. Nothing is deleted until a scan has succeeded.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_ahead: bool,
    /// Whether a backup has found the store full. A prune then goes first.
    #[serde(default, skip_serializing_if = "is_default")]
    pub needs_space: bool,
    /// Why the latest backup of each detached volume failed.
    #[serde(default, skip_serializing_if = "is_default")]
    pub volumes: OrdMap<VolumeId, String>,
}

impl Repository {
    /// Whether prunes keep the unfinished backup of a VM other than `vm`.
    pub fn has_other_upload(&self, vm: Option<VmId>) -> bool {
        self.indexes.values().any(|of| of.is_some() && *of != vm)
    }

    /// From now on, prunes keep only the parts of these VMs' uploads that a snapshot needs.
    pub(crate) fn release_uploads(&mut self, is_chosen: impl Fn(VmId) -> bool) {
        self.indexes =
            self.indexes.iter().map(|(index, of)| (*index, of.filter(|vm| !is_chosen(*vm)))).collect();
    }

    /// How long an expired or deleted backup can be brought back.
    pub fn grace_s(&self) -> u32 {
        self.chosen_grace_s.unwrap_or(super::GRACE_S_DEFAULT)
    }
}

impl Location {
    /// The place as users type it.
    pub fn place(&self) -> String {
        match self {
            Self::Directory(path) => path.clone(),
            Self::Bucket(bucket) => format!("s3://{}", bucket.path),
        }
    }

    pub fn endpoint(&self) -> Option<&str> {
        if let Self::Bucket(bucket) = self { Some(&bucket.endpoint) } else { None }
    }

    pub fn reads_earlier_versions(&self) -> bool {
        matches!(self, Self::Bucket(bucket) if bucket.reads_earlier_versions)
    }
}

impl TimeWindow {
    pub fn contains(&self, minute: u16) -> bool {
        match self.from_minute < self.to_minute {
            true => (self.from_minute..self.to_minute).contains(&minute),
            false => minute >= self.from_minute || minute < self.to_minute,
        }
    }
}
