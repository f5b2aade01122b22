//! Lost VMs, and the restore of a whole site.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use uuid::Uuid;

use crate::time::Timestamp;

/// The disks that a VM has lost with its node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LostDisks {
    pub since: Timestamp,
    /// Whether the VM was started without its data. A restore then needs `replace_disk`.
    pub has_new_disk: bool,
    /// The id of the backup to restore. Null if no repository has one.
    pub backup: Option<String>,
    /// A description with the next step.
    pub message: String,
}

/// Body of `POST /v1/site-restores`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct RestoreSite {
    /// Uses only the backups in this repository.
    pub repository: Option<String>,
    /// Leaves the VMs off.
    pub off: bool,
}

/// The results of a site restore so far.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SiteRestore {
    /// The id of its operation.
    pub id: Uuid,
    /// It omits the VMs that have their disks.
    pub vms: Vec<SiteRestoreVm>,
    /// The same for detached volumes, whose `id` is null.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub volumes: Vec<SiteRestoreVm>,
}

/// The result of a site restore for one VM.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SiteRestoreVm {
    /// Null while the VM has no record.
    pub id: Option<Uuid>,
    pub project: String,
    pub name: String,
    /// `pending`, `restoring`, `restored`, `skipped`, `new_disk`, `no_backup` or `failed`.
    pub state: String,
    /// The id of the chosen backup.
    pub backup: Option<String>,
    /// The operation that restores this VM.
    pub operation: Option<Uuid>,
    /// The warnings, and the reason and next step if the VM was not restored.
    pub messages: Vec<String>,
}
