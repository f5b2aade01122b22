//! A schedule of backups.

use std::collections::BTreeSet;

use imbl::OrdMap;
use serde::{Deserialize, Serialize};

use crate::values::defaults::is_default;
use crate::values::id::{OperationId, RepositoryId, Revision, Timestamp, VmId};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Schedule {
    pub name: String,
    pub repository: RepositoryId,
    pub settings: ScheduleSettings,
    /// The planned time of the latest run. A later planned time that has passed is due, however long ago that was.
    pub last_slot: Timestamp,
    /// Whether the clock has jumped since the latest run. The next backups then get no date.
    pub doubts_clock: bool,
    pub last_run: Option<OperationId>,
    /// The end of the latest run that saved the cluster state.
    pub completed_at: Option<Timestamp>,
    pub retry: Option<Retry>,
    /// The beginning of the latest drill.
    pub drilled_at: Option<Timestamp>,
    pub created_at: Timestamp,
    /// The latest change of the settings.
    pub revision: Revision,
    /// The present and former names of the VMs in the settings, with their projects. A VM that takes such a name is covered too.
    #[serde(default, skip_serializing_if = "is_default")]
    pub names: OrdMap<String, VmId>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScheduleSettings {
    /// Minutes after midnight.
    pub at_minutes: BTreeSet<u16>,
    pub time_zone: String,
    /// Limits the schedule to the VMs of one project.
    pub project: Option<String>,
    /// Limits the schedule to these VMs, unless it is empty.
    pub vms: BTreeSet<VmId>,
    pub keep: Retention,
    pub max_pause_s: u32,
    /// How much data the check after each run reads.
    pub check_bytes: u64,
    /// 0 turns drills off.
    pub drill_every_s: u32,
}

/// How many backups of each VM are kept. A backup can count for several of the numbers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(as = BackupRetention))]
#[serde(default, deny_unknown_fields)]
pub struct Retention {
    /// The newest backups.
    pub last: u32,
    /// The newest backup of each of the latest days that have one.
    pub daily: u32,
    /// The same for weeks, which begin on Monday.
    pub weekly: u32,
    pub monthly: u32,
}

impl Retention {
    pub fn keeps_less_than(self, old: Self) -> bool {
        self.last < old.last
            || self.daily < old.daily
            || self.weekly < old.weekly
            || self.monthly < old.monthly
    }
}

/// The work that the latest run did not finish.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retry {
    pub vms: Vec<VmId>,
    pub at: Timestamp,
    /// The failed runs in a row.
    pub failures: u32,
}
