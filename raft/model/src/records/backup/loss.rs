//! The VMs that have lost their disks, and the restore of all of them. From cluster version 8.

use std::collections::BTreeSet;

use imbl::OrdMap;
use serde::{Deserialize, Serialize};

use super::VOLUME_PREFIX;
use crate::values::id::{DiskId, OperationId, RepositoryId, Revision, Timestamp, VmId};
use crate::values::secret::Digest;

/// Number of site restores that the state keeps.
pub const SITE_RESTORES_MAX: usize = 8;

/// A VM has this record from the loss of its disks until it gets them back, or a user gives them up.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Loss {
    pub at: Timestamp,
    /// False if the VM had no disk. A start then ends the record.
    pub had_data: bool,
    /// Whether the VM has other data now, which a restore would replace.
    pub has_new_disk: bool,
    /// The [series](crate::disk_series) that began after the loss. Their backups do not contain the lost data.
    pub new_series: BTreeSet<DiskId>,
    /// The entry that recorded the loss. It needs `Feature::AwaitedLosses`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revision: Option<Revision>,
}

/// The restore of every VM that is lost or missing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteRestore {
    pub id: OperationId,
    pub actor: String,
    /// The only repository to use.
    pub repository: Option<RepositoryId>,
    pub off: bool,
    /// A restored cluster lacks the records of later backups, so these scans come first.
    pub scans: Vec<OperationId>,
    /// By qualified name.
    pub vms: OrdMap<String, SiteVm>,
    pub began: Revision,
    pub started_at: Timestamp,
    pub end: Option<(Timestamp, SiteEnd)>,
    pub revision: Revision,
    /// None for an administrator. It needs `Feature::OperatorRestores`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operator: Option<SiteOperator>,
}

/// The rights of an operator who has begun a site restore.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteOperator {
    /// None for all projects.
    pub project: Option<String>,
}

impl SiteRestore {
    /// The only project that it restores.
    pub fn project(&self) -> Option<&str> {
        self.operator.as_ref()?.project.as_deref()
    }

    pub fn covers(&self, project: &str) -> bool {
        self.project().is_none_or(|only| only == project)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SiteEnd {
    /// Every VM has its result. The VMs with these names still lack their data.
    Finished {
        awaiting: BTreeSet<String>,
    },
    Failed {
        reason: String,
    },
    Cancelled {
        by: String,
    },
    /// The cluster was recovered from a state in which the restore was running.
    Recovered,
}

/// The part of one VM in a site restore. The texts come from the leader.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteVm {
    pub project: String,
    /// That of a detached volume begins with [`VOLUME_PREFIX`].
    pub name: String,
    /// None while the VM has no record.
    pub vm: Option<VmId>,
    pub backup: Option<(RepositoryId, Digest)>,
    pub operation: Option<OperationId>,
    pub state: SiteVmState,
    pub messages: Vec<String>,
}

impl SiteVm {
    /// The name of the detached volume, if the entry is about one.
    pub fn volume(&self) -> Option<&str> {
        self.name.strip_prefix(VOLUME_PREFIX)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SiteVmState {
    Pending,
    Restoring,
    Restored,
    /// The VM awaits no data, but has a backup that its user may want, or has no disk and must be started.
    Skipped,
    NewDisk,
    NoBackup,
    Failed,
}

impl SiteVmState {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Pending => "pending",
            Self::Restoring => "restoring",
            Self::Restored => "restored",
            Self::Skipped => "skipped",
            Self::NewDisk => "new_disk",
            Self::NoBackup => "no_backup",
            Self::Failed => "failed",
        }
    }

    pub fn is_final(self) -> bool {
        !matches!(self, Self::Pending | Self::Restoring)
    }

    pub fn lacks_data(self) -> bool {
        !matches!(self, Self::Restored | Self::Skipped)
    }
}
