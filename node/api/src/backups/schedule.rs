//! Schedules of backups.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use uuid::Uuid;

use super::Retention;
use crate::time::Timestamp;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BackupSchedule {
    /// The same as the name.
    pub id: String,
    pub name: String,
    pub repository: String,
    /// Times of day, as `HH:MM`.
    pub at: Vec<String>,
    pub time_zone: String,
    /// Null for all projects.
    pub project: Option<String>,
    /// Empty for all VMs.
    pub vms: Vec<String>,
    pub keep: Retention,
    pub max_pause_s: u32,
    pub check_bytes: u64,
    pub drill_every_s: u32,
    /// In the past while a run is due. Null while the repository is read-only.
    pub next_run_at: Option<Timestamp>,
    /// The id of the latest run's operation.
    pub last_run: Option<Uuid>,
    /// The end of the latest run that saved the cluster state.
    pub completed_at: Option<Timestamp>,
    /// When the work that failed in the latest run is repeated.
    pub retry_at: Option<Timestamp>,
    /// Long pauses that the schedule is expected to cause.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    pub created_at: Timestamp,
    pub revision: u64,
}

/// Body of `POST /v1/backup-schedules`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateBackupSchedule {
    pub name: String,
    /// You can omit it if the cluster writes to only one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repository: Option<String>,
    /// Between 1 and 24 times of day, as `HH:MM`.
    pub at: Vec<String>,
    /// For example `Europe/Berlin`. The default is `UTC`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,
    /// Limits the schedule to the VMs of one project.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub project: Option<String>,
    /// Limits the schedule to these VMs.
    #[serde(default)]
    pub vms: Vec<String>,
    /// The default is 14 daily and 6 monthly backups. It states the whole retention, so a number that it omits is 0. With
    /// `replace`, it is required if the schedule keeps more than the default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keep: Option<Retention>,
    /// The longest pause of a guest, in seconds. The default is 60.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_pause_s: Option<u32>,
    /// How much data the check after each run reads. The default is 256 MiB.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub check_bytes: Option<u64>,
    /// The time between two drills. The default is seven days, and 0 turns drills off.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drill_every_s: Option<u32>,
    /// Replaces the settings of an existing schedule with this name.
    #[serde(default)]
    pub replace: bool,
}

/// Body of `PATCH /v1/backup-schedules/{schedule}`. A setting that you omit keeps its value.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct PatchBackupSchedule {
    /// The backups in the former repository stay there.
    pub repository: Option<String>,
    /// Between 1 and 24 times of day, as `HH:MM`.
    pub at: Option<Vec<String>>,
    pub time_zone: Option<String>,
    /// Empty for all projects.
    pub project: Option<String>,
    /// Replaces the list. Empty for all VMs.
    pub vms: Option<Vec<String>>,
    pub keep_last: Option<u32>,
    pub keep_daily: Option<u32>,
    pub keep_weekly: Option<u32>,
    pub keep_monthly: Option<u32>,
    pub max_pause_s: Option<u32>,
    pub check_bytes: Option<u64>,
    /// 0 turns drills off.
    pub drill_every_s: Option<u32>,
}
