//! The repositories, schedules and backups of a cluster.

use imbl::OrdMap;
use serde::{Deserialize, Serialize};

use crate::records::backup::{Backup, Removed, Repository, Schedule, Series, VmResults};
use crate::state::table::Table;
use crate::values::defaults::is_default;
use crate::values::id::{DiskId, OperationId, RepositoryId, Timestamp, VmId};
use crate::values::secret::Digest;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Backups {
    pub repositories: Table<RepositoryId, Repository>,
    pub schedules: Table<String, Schedule>,
    pub catalog: Table<(RepositoryId, Digest), Backup>,
    /// Only for VMs that exist.
    pub results: Table<VmId, VmResults>,
    /// The temporary VMs of drills, from before their creation until their deletion.
    pub drill_vms: OrdMap<VmId, OperationId>,
    /// The backups in their grace period.
    #[serde(default, skip_serializing_if = "is_default")]
    pub removed: Table<(RepositoryId, Digest), Removed>,
    /// The [series](crate::disk_series) of each disk for which that is not its own id.
    #[serde(default, skip_serializing_if = "is_default")]
    pub series: OrdMap<DiskId, Series>,
    /// When a client last downloaded a backup of each VM.
    #[serde(default, skip_serializing_if = "is_default")]
    pub exported_at: OrdMap<VmId, Timestamp>,
}

impl Backups {
    pub fn find_repository(&self, name_or_id: &str) -> Option<&Repository> {
        self.repositories.values().find(|it| it.name == name_or_id || name_or_id.parse() == Ok(it.id))
    }

    /// The backups in one repository, in no useful order.
    pub fn in_repository(&self, id: RepositoryId) -> impl Iterator<Item = &Backup> {
        self.catalog.range((id, Digest([0; 32]))..=(id, Digest([u8::MAX; 32]))).map(|(_, backup)| backup)
    }

    /// The backups of one repository that are in their grace period.
    pub fn removed_from(&self, id: RepositoryId) -> impl Iterator<Item = &Removed> {
        self.removed.range((id, Digest([0; 32]))..=(id, Digest([u8::MAX; 32]))).map(|(_, removed)| removed)
    }

    /// The newest intact backup of a VM, or of the cluster state.
    pub fn newest_intact(&self, repository: RepositoryId, vm: Option<VmId>) -> Option<&Backup> {
        let intact = self.in_repository(repository).filter(|it| it.vm() == vm && it.damage.is_none());
        intact.max_by_key(|it| it.sequence)
    }

    pub fn schedules_of(&self, repository: RepositoryId) -> impl Iterator<Item = &Schedule> {
        self.schedules.values().filter(move |schedule| schedule.repository == repository)
    }
}
