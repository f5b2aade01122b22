//! The files of a guest in a backup.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::Timestamp;

/// The response header with the number of the partition that was read. 0 is a disk without partitions.
pub const PARTITION_HEADER: &str = "holm-partition";
/// The response header that describes all partitions, as in `1 (ext4, 9.9 GiB); 15 (FAT, 124.0 MiB)`.
pub const PARTITIONS_HEADER: &str = "holm-partitions";

/// Query of `GET /v1/backups/{backup}/file`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct BackupFileQuery {
    /// The absolute path within a file system of the disk.
    pub path: String,
    /// Reads this local volume instead of the root disk.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub volume: Option<String>,
    /// Reads this partition instead of the largest one that has the path.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub partition: Option<u32>,
    /// `json` lists sizes and dates. `tar` returns a directory as an archive.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[param(value_type = Option<String>)]
    pub format: Option<BackupFileFormat>,
}

/// An alternative to the plain content of a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum BackupFileFormat {
    Json,
    Tar,
}

/// The entries of a directory in a backup, or a single file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BackupFiles {
    /// The partition that was read. 0 is a disk without partitions.
    pub partition: u32,
    /// Whether the path leads to a directory.
    pub is_directory: bool,
    /// In the order of their names.
    pub items: Vec<BackupFile>,
}

/// An entry of a directory in a backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BackupFile {
    /// A name that is not UTF-8 is escaped. Get such a file in an archive of its directory.
    pub name: String,
    pub kind: BackupFileKind,
    pub size_bytes: u64,
    pub modified_at: Timestamp,
}

/// `other` is a device, a pipe or a socket.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum BackupFileKind {
    File,
    Directory,
    Symlink,
    Other,
}
