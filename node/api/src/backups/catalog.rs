//! The backups in the repositories, and the requests that make and read them.

pub use holm_model::backup::VOLUME_PREFIX;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use uuid::Uuid;

use super::RemovalCause;
use crate::query::{Consistency, ListQuery, list_query};
use crate::time::Timestamp;

/// Followed by [`Backup::reference`], it is the `place` of a restore from a repository.
pub const PLACE_PREFIX: &str = "backup:";

/// One backup of a VM, of a detached volume, or of the cluster state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Backup {
    /// The id of the restic snapshot.
    pub id: String,
    pub repository: String,
    /// Orders the backups of one repository, whatever the clocks showed.
    pub sequence: u64,
    /// The VM's name at that time. Null for a volume and for the cluster state.
    pub vm: Option<String>,
    pub vm_id: Option<Uuid>,
    /// The name of the detached volume at that time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub volume: Option<String>,
    pub project: Option<String>,
    /// Whether the VM or the volume no longer existed at the latest backup of the cluster state.
    pub vm_was_deleted: bool,
    /// Null for a backup on request, which stays until you delete it.
    pub schedule: Option<String>,
    pub taken_at: Timestamp,
    /// The data in the disks and images, without zeros.
    pub data_bytes: u64,
    pub read_bytes: u64,
    pub uploaded_bytes: u64,
    pub left_out: Vec<String>,
    /// Whether the guest's agent had frozen its file systems.
    #[serde(default)]
    pub frozen: bool,
    /// Why a guest with an agent was not frozen.
    #[serde(default)]
    pub freeze_problem: Option<String>,
    /// Why the latest check found that it cannot be restored.
    pub damage: Option<String>,
    /// Whether the latest check could not read the repository, so that the state of the backup is unknown.
    pub store_unreadable: bool,
    /// Whether it is the last backup of a disk that its VM no longer has, or that backups now leave out. It then stays
    /// until you delete it.
    #[serde(default)]
    pub last_of_disk: bool,
    /// Null unless the backup has expired or was deleted.
    #[serde(default)]
    pub removal: Option<BackupRemoval>,
}

/// The grace period of a backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BackupRemoval {
    pub cause: RemovalCause,
    /// The period ends earlier if the store is full. For a deleted backup, a requested prune also ends it.
    pub recoverable_until: Timestamp,
}

impl Backup {
    pub fn short_id(&self) -> &str {
        self.id.get(..8).unwrap_or(&self.id)
    }

    /// The name in paths that is unique even if two repositories show this snapshot.
    pub fn reference(&self) -> String {
        format!("{}:{}", self.repository, self.id)
    }
}

/// Query of `GET /v1/backups/{backup}/choice`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct BackupChoiceQuery {
    /// Uses only the backups in this repository.
    pub repository: Option<String>,
    /// Also accepts a damaged backup.
    pub salvage: bool,
    /// Refuses a name that could stand for the data of two VMs, or of a lost disk and its replacement.
    pub replace_disk: bool,
}

/// The backup that a name or an id stands for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BackupChoice {
    pub backup: Backup,
    /// They name the other backups that you may want instead.
    pub warnings: Vec<String>,
}

/// The state of the backups of one VM.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BackupStatus {
    pub id: Uuid,
    pub name: String,
    pub project: String,
    /// The schedules that cover the VM.
    pub schedules: Vec<String>,
    /// The latest backup that is neither damaged nor deleted. It includes backups by `holm vm backup`.
    pub last_backup_at: Option<Timestamp>,
    /// The latest drill that the VM passed.
    pub last_drill_at: Option<Timestamp>,
    /// The failure of its latest backup and its latest drill, each with the next step.
    pub problems: Vec<String>,
    /// The id of the newest backup of a root disk that the VM may have lost, or of an earlier VM with its name.
    #[serde(default)]
    pub lost_disk_backup: Option<String>,
}

list_query! {
    /// Query of `GET /v1/backups`.
    pub struct BackupListQuery {
        /// Lists the backups of all projects, and those of the cluster state.
        #[serde(skip_serializing_if = "std::ops::Not::not")]
        pub all_projects: bool,
        /// Lists instead the expired and deleted backups that can be brought back. A token that is limited to a project sees none.
        #[serde(skip_serializing_if = "std::ops::Not::not")]
        pub deleted: bool,
        /// The name or id of a VM, which may have been deleted. For a detached volume, write `volume:NAME`.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub vm: Option<String>,
        #[serde(skip_serializing_if = "Option::is_none")]
        pub repository: Option<String>,
    }
}

/// Body of `POST /v1/backups`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateBackup {
    /// You can omit it if the cluster writes to only one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repository: Option<String>,
    /// Names or ids of VMs and of detached volumes. Write `volume:NAME` if a VM has the same name.
    #[serde(default)]
    pub vms: Vec<String>,
    /// Instead of `vms`, backs up the VMs and detached volumes of all projects, and the cluster state. It needs an administrator.
    #[serde(default)]
    pub all: bool,
    /// The longest pause of a guest, in seconds. The default is 60.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_pause_s: Option<u32>,
}

/// Body of `POST /v1/backups/{backup}/inherit`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct InheritBackups {
    /// Name or id of the VM that has replaced the VM of the backup.
    pub vm: String,
}

/// Query of `DELETE /v1/backups/{backup}`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct DeleteBackupQuery {
    /// Allows deleting the newest intact backup of a VM.
    pub force: bool,
}
