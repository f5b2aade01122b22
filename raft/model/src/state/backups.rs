//! The repositories, schedules and backups of a cluster.

use imbl::OrdMap;
use serde::{Deserialize, Serialize};

use crate::records::backup::{Backup, Repository, Schedule, VmResults};
use crate::state::table::Table;
use crate::values::id::{OperationId, RepositoryId, VmId};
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
}

impl Backups {
    pub fn find_repository(&self, name_or_id: &str) -> Option<&Repository> {
        self.repositories.values().find(|it| it.name == name_or_id || name_or_id.parse() == Ok(it.id))
    }

    /// The backups in one repository, in no useful order.
    pub fn in_repository(&self, id: RepositoryId) -> impl Iterator<Item = &Backup> {
        self.catalog.range((id, Digest([0; 32]))..=(id, Digest([u8::MAX; 32]))).map(|(_, backup)| backup)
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
