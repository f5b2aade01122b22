//! The files of a guest in a backup.

use serde::{Deserialize, Serialize};
use utoipa::IntoParams;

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
}
