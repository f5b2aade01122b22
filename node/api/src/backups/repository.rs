//! Backup repositories. No response contains their passphrase, key or credentials.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use uuid::Uuid;

use super::Protection;
use crate::time::Timestamp;

/// The fewest characters of the passphrase of a new repository or recovery sheet.
pub const PASSPHRASE_MIN: usize = 12;

/// A repository in restic's format.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BackupRepository {
    pub id: Uuid,
    pub name: String,
    /// A directory, or `s3://BUCKET/FOLDER`.
    pub location: String,
    pub endpoint: Option<String>,
    pub region: Option<String>,
    /// Whether the cluster only reads it, until an administrator takes it over.
    pub read_only: bool,
    pub earlier_versions: bool,
    pub bandwidth_bytes_per_s: Option<u64>,
    pub window: Option<BackupWindow>,
    /// Whether the credentials can destroy data, as of the latest test. Null if that was not tested.
    pub protection: Option<Protection>,
    pub backups: u64,
    pub damaged_backups: u64,
    /// The expired and deleted backups that can still be brought back.
    #[serde(default)]
    pub deleted_backups: u64,
    /// The backups that are in the store but not in the cluster's list. A scan adds them.
    #[serde(default)]
    pub unlisted_backups: u64,
    /// How long an expired or deleted backup can be brought back.
    #[serde(default)]
    pub grace_s: u32,
    /// Whether a passphrase was tested after the latest recovery sheet was issued.
    #[serde(default)]
    pub sheet_confirmed: bool,
    /// Whether the store would outlive the loss of this site. Null until an administrator has stated it for this location.
    #[serde(default)]
    pub off_site: Option<bool>,
    /// As of the latest check or prune.
    pub stored_bytes: Option<u64>,
    pub checked_at: Option<Timestamp>,
    pub pruned_at: Option<Timestamp>,
    /// The failed and overdue work on the repository, each with the next step.
    pub problems: Vec<String>,
    /// Those of `problems` that name a time zone which the responding node lacks. They raise no alert.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub time_zone_problems: Vec<String>,
    /// Risks that do not block any work, such as an unconfirmed recovery sheet.
    #[serde(default)]
    pub warnings: Vec<String>,
    /// One message for each node that cannot use the repository or was not tested. Only the responses to a creation and to a
    /// test fill this list.
    #[serde(default)]
    pub node_problems: Vec<String>,
    pub created_at: Timestamp,
    pub revision: u64,
}

/// The time of day in which scheduled work may use the link.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct BackupWindow {
    /// As `HH:MM`.
    pub from: String,
    pub to: String,
    /// For example `Europe/Berlin`. The default is `UTC`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,
}

/// The address and the credentials of an S3-compatible store.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct S3Settings {
    /// For example `https://s3.example.org`.
    pub endpoint: String,
    /// The default is `us-east-1`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<String>,
    pub access_key_id: String,
    pub secret_access_key: String,
    /// The certificate authorities to trust instead of those of the nodes, in PEM.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca_bundle: Option<String>,
}

/// Body of `POST /v1/backup-repositories`.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateBackupRepository {
    pub name: String,
    /// `s3://BUCKET/FOLDER`, or the absolute path of a directory that all nodes share.
    pub location: String,
    /// At least 12 characters for a new repository. The cluster does not store it, and you need it after the loss of the site.
    pub passphrase: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub s3: Option<S3Settings>,
    /// Opens an existing repository, read-only. Scan it afterwards to list its backups.
    #[serde(default)]
    pub existing: bool,
    /// With `existing`, also reads the objects that were deleted or overwritten in a versioned bucket.
    #[serde(default)]
    pub earlier_versions: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bandwidth_bytes_per_s: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub window: Option<BackupWindow>,
    /// Whether the store would outlive the loss of this site. This needs cluster version 9.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub off_site: Option<bool>,
}

/// Body of `PATCH /v1/backup-repositories/{repository}`. Absent fields stay as they are.
#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct PatchBackupRepository {
    /// The place to which you have moved the repository's files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub location: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub s3: Option<S3Settings>,
    /// Tests a passphrase, which confirms the recovery sheet. Checks then watch the key file that it opens.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub passphrase: Option<String>,
    /// 0 removes the limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bandwidth_bytes_per_s: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub window: Option<BackupWindow>,
    pub remove_window: bool,
    /// How long an expired or deleted backup can be brought back, from 0 to 365 days.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub grace_s: Option<u32>,
    /// Whether the store would outlive the loss of this site. A new location or endpoint clears the earlier answer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub off_site: Option<bool>,
}

/// Body of `POST /v1/backup-repositories/{repository}/recovery-sheet`.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct IssueRecoverySheet {
    /// The new passphrase, with at least 12 characters. The cluster does not store it.
    pub passphrase: String,
    /// Removes the key files of all other passphrases. This does not change the master key that encrypts the backups.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub revoke_earlier: bool,
}

/// Body of `POST /v1/backup-repositories/{repository}/check`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CheckRepository {
    /// How much data to read again. The default is 256 MiB.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub read_bytes: Option<u64>,
    /// Reads all data.
    #[serde(default)]
    pub read_all: bool,
}
