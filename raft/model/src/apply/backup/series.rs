//! Records when the [series](crate::disk_series) of a disk changes.

use std::collections::BTreeSet;

use uuid::Uuid;

use crate::apply::context::Cx;
use crate::records::backup::Series;
use crate::records::operation::Operation;
use crate::records::vm::{Restore, Vm};
use crate::rules::disk_series::continued_by;
use crate::rules::lost_disks::is_of_new_disk;
use crate::values::id::{DiskId, VmId, VolumeId};

impl Cx<'_> {
    /// Records that the contents of a disk no longer descend from those in its backups.
    pub(in crate::apply) fn begin_series(&mut self, disk: DiskId, is_restored: bool) {
        if self.knows(9) {
            // A log that was put back from a copy uses its revisions again.
            let seed = Uuid::from_u128(disk.0.as_u128() ^ u128::from(self.at.0));
            let id = DiskId(Operation::id_for(seed, self.revision).0);
            let vault = &mut self.state.vault;
            vault.series.insert(disk, Series { id, is_restored });
            if let Some(loss) = vault.lost.get_mut(&VmId(disk.0)) {
                let catalog = &vault.catalog;
                loss.new_series.retain(|old| catalog.values().any(|it| it.content.series.contains(old)));
                loss.new_series.insert(id);
            }
        }
    }

    /// Gives each restored disk the series of its source, if that is the whole and newest backup of it. Any other disk begins
    /// a new series, so that it does not displace a backup with data that it lacks. This also ends the wait of a lost VM.
    pub(in crate::apply) fn continue_series(&mut self, vm: &Vm, Restore { request, losses, .. }: &Restore) {
        if !self.knows(9) {
            return;
        }
        let state = &*self.state;
        let digest = request.disk_sha256.as_ref().or(request.volumes.first().map(|volume| &volume.sha256));
        let find = |id| state.vault.repositories.keys().find_map(|of| state.vault.catalog.get(&(*of, id)));
        let source = digest.and_then(|text| text.parse().ok()).and_then(find).filter(|_| losses.is_empty());
        let ends_loss = losses.is_empty() && source.is_none_or(|it| !is_of_new_disk(state, vm, it));
        let saved = source.map(|backup| continued_by(state, backup, vm)).unwrap_or_default();
        let volume =
            |saved| state.volume_for_restore(vm, saved, &request.volumes).map(|it| DiskId::from(it.id));
        let root = (request.disk_sha256.is_some() || vm.spec.size.disk_gib == 0).then(|| vm.id.into());
        let disks: Vec<Option<DiskId>> =
            std::iter::once(root).chain(request.volumes.iter().map(volume)).collect();
        for disk in disks.iter().skip(1).flatten() {
            self.end_volume_loss(VolumeId(disk.0));
        }
        for (at, disk) in disks.into_iter().enumerate() {
            match (disk, saved.get(at).copied().flatten()) {
                (Some(disk), Some(id)) => {
                    _ = self.state.vault.series.insert(disk, Series { id, is_restored: true })
                }
                (Some(disk), None) => self.begin_series(disk, true),
                (None, _) => {}
            }
        }
        if ends_loss {
            self.end_loss(vm.id);
        }
        self.drop_unused_series();
    }

    /// A deleted VM with backups keeps its series, because it can return from the trash.
    pub(super) fn forget_series(&mut self, vm: VmId) {
        let vault = &mut self.state.vault;
        if vault.series.contains_key(&DiskId::from(vm))
            && vault.catalog.values().all(|it| it.vm() != Some(vm))
        {
            vault.series.remove(&DiskId::from(vm));
        }
    }

    pub(super) fn drop_unused_series(&mut self) {
        let state = &*self.state;
        let saved: BTreeSet<DiskId> =
            state.vault.catalog.values().flat_map(|it| it.content.chunk_bytes.keys().copied()).collect();
        let is_used = |disk: &DiskId| {
            state.disks.contains_key(disk) || state.vms.contains_key(&VmId(disk.0)) || saved.contains(disk)
        };
        for disk in state.vault.series.keys().copied().filter(|disk| !is_used(disk)).collect::<Vec<_>>() {
            self.state.vault.series.remove(&disk);
        }
    }
}
