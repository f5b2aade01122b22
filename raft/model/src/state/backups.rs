//! The repositories, schedules and backups of a cluster.

use imbl::OrdMap;
use serde::{Deserialize, Serialize};

use crate::records::backup::{
    Backup, Loss, Removed, Repository, Retirement, Schedule, Series, SiteRestore, VmResults,
};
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
    /// The VMs that await their restore.
    #[serde(default, skip_serializing_if = "is_default")]
    pub lost: Table<VmId, Loss>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub site_restores: Table<OperationId, SiteRestore>,
    /// By the series of the root disk. It needs `Feature::RetiredDisks`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub retired: OrdMap<DiskId, Retirement>,
    /// The latest successor of each VM that was replaced by one without its root disk. It needs `Feature::Successions`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub replaced: OrdMap<VmId, VmId>,
    /// For how long each guest last stood still for a snapshot or a backup. It needs `Feature::Pauses`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub paused_ms: OrdMap<VmId, u64>,
}

impl Backups {
    /// At most one runs at a time.
    pub fn running_site_restore(&self) -> Option<&SiteRestore> {
        self.site_restores.values().find(|it| it.end.is_none())
    }

    /// Whether a later backup of the cluster state no longer lists the VM or the volume of `backup`.
    pub fn was_deleted(&self, backup: &Backup) -> bool {
        let saved = &self.repositories[&backup.repository].saved_vms;
        backup.content.item().is_some_and(|vm| backup.sequence < saved.sequence && !saved.ids.contains(&vm))
    }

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

    /// The newest intact backup of a VM, of a detached volume, or of the cluster state.
    pub fn newest_intact(&self, repository: RepositoryId, vm: Option<VmId>) -> Option<&Backup> {
        let intact =
            self.in_repository(repository).filter(|it| it.content.item() == vm && it.damage.is_none());
        intact.max_by_key(|it| it.sequence)
    }

    pub fn schedules_of(&self, repository: RepositoryId) -> impl Iterator<Item = &Schedule> {
        self.schedules.values().filter(move |schedule| schedule.repository == repository)
    }
}
