//! A backup that has expired or was deleted, and can still be brought back.

use serde::{Deserialize, Serialize};

use super::{Backup, Repository};
use crate::values::id::{Revision, Timestamp};

pub const GRACE_S_DEFAULT: u32 = 7 * 86_400;
pub const GRACE_S_MAX: u32 = 365 * 86_400;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Removed {
    pub backup: Backup,
    pub cause: RemovalCause,
    /// The beginning of the grace period. It moves with each step of the clock.
    pub since: Timestamp,
    /// Orders the removals without a clock.
    pub removed_in: Revision,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(as = BackupRemovalCause))]
#[serde(rename_all = "kebab-case")]
pub enum RemovalCause {
    Expired,
    Deleted,
}

impl Removed {
    pub fn grace_ends_at(&self, repository: &Repository) -> Timestamp {
        self.since.after_ms(u64::from(repository.grace_s()) * 1_000)
    }
}
