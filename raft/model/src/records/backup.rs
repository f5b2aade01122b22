//! Backups that the cluster makes itself: repositories, schedules, their operations, and the catalogue of backups.
//!
//! The log decides which files of a repository count. See `node/backups/restic/README.md` for the protocol.

mod loss;
mod removed;
mod repository;
mod run;
mod schedule;
mod volume;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

pub use self::loss::{Loss, SITE_RESTORES_MAX, SiteEnd, SiteOperator, SiteRestore, SiteVm, SiteVmState};
pub use self::removed::{GRACE_S_DEFAULT, GRACE_S_MAX, RemovalCause, Removed};
pub use self::repository::{
    Bucket, Limits, Location, Problems, Protection, Repository, SavedVms, TimeWindow,
};
pub use self::run::{Drill, Item, Omission, Run, Save, Task, Turn};
pub use self::schedule::{Retention, Retry, Schedule, ScheduleSettings};
pub use self::volume::{SavedVolume, VOLUME_PREFIX, VolumeRestore};
use crate::values::id::{ClusterId, DiskId, RepositoryId, Timestamp, VmId};
use crate::values::secret::Digest;

pub const REPOSITORIES_MAX: usize = 16;
pub const SCHEDULES_MAX: usize = 64;
/// Most backups in all repositories together. Schedules and scans may exceed it.
pub const BACKUPS_MAX: usize = 50_000;
/// Most running operations on one repository.
pub const RUNS_MAX: usize = 100;
/// Most omissions that one operation names.
pub const OMISSIONS_MAX: usize = 500;
/// Most VMs that a schedule or a request names.
pub const NAMED_VMS_MAX: usize = 1_000;
/// Most times of day of one schedule.
pub const TIMES_MAX: usize = 24;
pub const KEEP_MAX: u32 = 1_000;
pub const RATE_BYTES_PER_S_MIN: u64 = 1 << 10;
/// Longest list of certificate authorities, in bytes. The list of a whole distribution fits.
pub const AUTHORITIES_MAX: usize = 512 << 10;
pub const DAY_MS: u64 = 86_400_000;
/// Schedules do not drill a VM with this tag.
pub const NO_DRILL_TAG: &str = "no-drill";

/// One backup in a repository. All its data was in the store when it got this record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Backup {
    /// The id of the restic snapshot.
    pub id: Digest,
    pub repository: RepositoryId,
    /// Orders the backups of a repository without a clock.
    pub sequence: u64,
    pub content: Content,
    /// Why the latest check found that it cannot be restored.
    pub damage: Option<String>,
}

/// The description of a backup. Its snapshot holds a copy in JSON, so fields can only be added, with defaults.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Content {
    /// The cluster that made it.
    pub cluster: Option<ClusterId>,
    /// None for the cluster state, and for a detached volume.
    pub vm: Option<SavedVm>,
    /// None for a backup on request, which retention never removes.
    pub schedule: Option<String>,
    pub taken_at: Timestamp,
    /// None if the clock was in doubt.
    pub date: Option<Date>,
    /// The data in all files, without their zeros.
    pub data_bytes: u64,
    pub read_bytes: u64,
    pub uploaded_bytes: u64,
    /// A disk keeps its chunk size when it grows. Otherwise all its data would be uploaded again.
    pub chunk_bytes: BTreeMap<DiskId, u32>,
    /// The parts that the backup does not include.
    pub left_out: Vec<String>,
    /// Whether the guest's agent had frozen its file systems.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_frozen: bool,
    /// Why a guest with an agent was not frozen.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub freeze_problem: Option<String>,
    /// For how long the guest stood still. None for a VM that was off, and without `Feature::Pauses`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub paused_ms: Option<u64>,
    /// The [series](crate::disk_series) of the root disk, the volumes and the images. Empty before cluster version 8.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub series: Vec<DiskId>,
    /// Set for a backup of one detached volume. It needs `Feature::DetachedBackups`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub volume: Option<Box<SavedVolume>>,
}

impl Content {
    /// The [`Item`] that it has saved.
    pub fn item(&self) -> Option<VmId> {
        self.vm.as_ref().map(|vm| vm.id).or(self.volume.as_ref().map(|volume| VmId(volume.id.0)))
    }

    /// None for the cluster state.
    pub fn project(&self) -> Option<&str> {
        self.vm.as_ref().map(|vm| vm.project.as_str()).or(self.volume.as_ref().map(|it| it.project.as_str()))
    }
}

/// The [series](crate::disk_series) of a disk that has been replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Series {
    pub id: DiskId,
    /// False if the disk is known to have been made from the VM's image, unless a [`Retirement::Rebuilt`] explains that.
    pub is_restored: bool,
}

/// Why a user has given up a root disk. Without this record, a disk that is gone may have been lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Retirement {
    /// `image` is the series of the image that the VM had until then.
    Rebuilt { image: Option<DiskId> },
    /// The VM got the disks of an earlier VM with its name.
    Displaced,
}

/// A VM as it was named in a backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedVm {
    pub id: VmId,
    pub name: String,
    pub project: String,
}

/// A date in the time zone of a schedule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Date {
    /// Days since 1 January 1970.
    pub day: u32,
    /// Months since January 1970.
    pub month: u32,
}

/// The recent results of one VM.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct VmResults {
    /// Why its latest backup to each repository failed.
    pub failures: BTreeMap<RepositoryId, String>,
    pub drill_attempted_at: Option<Timestamp>,
    pub drill_passed_at: Option<Timestamp>,
    /// The backup of that drill.
    pub proved_backup: Option<Digest>,
    /// Why its latest drill failed.
    pub drill_failure: Option<String>,
}

impl Backup {
    pub fn vm(&self) -> Option<VmId> {
        self.content.vm.as_ref().map(|vm| vm.id)
    }

    /// The first digits of the id, as restic shows them.
    pub fn short_id(&self) -> String {
        self.id.to_string()[..8].to_owned()
    }
}
