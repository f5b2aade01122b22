//! Records when the [series](crate::disk_series) of a disk changes.

use std::collections::BTreeSet;

use uuid::Uuid;

use crate::apply::context::Cx;
use crate::records::backup::{Backup, Retirement, Series};
use crate::records::operation::Operation;
use crate::records::vm::{Restore, Vm};
use crate::records::volume::Volume;
use crate::rules::backups::{is_backup_of, newest};
use crate::rules::disk_series::{continued_by, in_backup, lost_root, of_disk, of_root_image};
use crate::rules::lost_disks::{awaits_restore, is_of_new_disk};
use crate::values::id::{DiskId, VmId, VolumeId};
use crate::values::version::Feature;

impl Cx<'_> {
    /// Records that the contents of a disk no longer descend from those in its backups.
    pub(in crate::apply) fn begin_series(&mut self, disk: DiskId, is_restored: bool) {
        if self.supports(Feature::BackupSeries) {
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

    /// Records that a rebuild replaces the root disk of `vm`, which still has its former image. Returns false if the VM may have
    /// lost this disk or an earlier one.
    pub(in crate::apply) fn retire_root(&mut self, vm: &Vm) -> bool {
        let has_disk = vm.root.exists && !vm.root.is_missing && !awaits_restore(self.state, vm);
        if !self.supports(Feature::RetiredDisks) || !has_disk {
            return false;
        }
        self.drop_unused_retirements();
        let (root, image) = (of_disk(self.state, vm.id.into()), of_root_image(self.state, vm));
        self.state.vault.retired.insert(root, Retirement::Rebuilt { image });
        lost_root(self.state, vm).is_none()
    }

    /// The root disks in the backups of `vm`, if the restore of `source` makes it the successor of another VM.
    fn displaced_by(&self, source: &Backup, vm: &Vm) -> Vec<DiskId> {
        let state = &*self.state;
        let before = state.vms.get(&vm.id).filter(|before| {
            self.supports(Feature::RetiredDisks)
                && !is_backup_of(state, source, before)
                && is_backup_of(state, source, vm)
        });
        let own =
            state.vault.catalog.values().filter(|it| before.is_some_and(|vm| is_backup_of(state, it, vm)));
        own.filter_map(|it| in_backup(it).first().copied())
            .filter(|root| !in_backup(source).contains(root))
            .collect()
    }

    fn drop_unused_retirements(&mut self) {
        let vault = &mut self.state.vault;
        let backups = vault.catalog.values().chain(vault.removed.values().map(|it| &it.backup));
        let roots: BTreeSet<DiskId> = backups.filter_map(|it| in_backup(it).first().copied()).collect();
        vault.retired =
            std::mem::take(&mut vault.retired).into_iter().filter(|(root, _)| roots.contains(root)).collect();
    }

    /// Gives each restored disk the series of its source, if that is the whole and newest backup of it. Any other disk begins
    /// a new series, so that it does not displace a backup with data that it lacks. This also ends the wait of a lost VM.
    pub(in crate::apply) fn continue_series(&mut self, vm: &Vm, Restore { request, losses, .. }: &Restore) {
        if !self.supports(Feature::BackupSeries) {
            return;
        }
        let state = &*self.state;
        let digest = request.disk_sha256.as_ref().or(request.volumes.first().map(|volume| &volume.sha256));
        let find = |id| state.vault.repositories.keys().find_map(|of| state.vault.catalog.get(&(*of, id)));
        let source = digest.and_then(|text| text.parse().ok()).and_then(find).filter(|_| losses.is_empty());
        let skips_root =
            request.positions.is_some() && request.disk_sha256.is_none() && vm.spec.size.disk_gib > 0;
        let ends_loss =
            !skips_root && losses.is_empty() && source.is_none_or(|it| !is_of_new_disk(state, vm, it));
        let saved = source.map(|backup| continued_by(state, backup, vm)).unwrap_or_default();
        let volume =
            |saved| state.volume_for_restore(vm, saved, &request.volumes).map(|it| DiskId::from(it.id));
        let root = (request.disk_sha256.is_some() || vm.spec.size.disk_gib == 0).then(|| vm.id.into());
        let disks: Vec<Option<DiskId>> =
            std::iter::once(root).chain(request.volumes.iter().map(volume)).collect();
        let displaced = source.map(|backup| self.displaced_by(backup, vm)).unwrap_or_default();
        for root in displaced {
            self.state.vault.retired.insert(root, Retirement::Displaced);
        }
        for disk in disks.iter().skip(1).flatten() {
            self.end_volume_loss(VolumeId(disk.0));
        }
        for (at, disk) in disks.into_iter().enumerate() {
            let position = at.checked_sub(1).map_or(0, |at| request.position(at) + 1);
            match (disk, saved.get(position).copied().flatten()) {
                (Some(disk), Some(id)) => {
                    self.state.vault.retired.remove(&id);
                    self.state.vault.series.insert(disk, Series { id, is_restored: true });
                }
                (Some(disk), None) => self.begin_series(disk, true),
                (None, _) => {}
            }
        }
        vm.spec.volumes.iter().for_each(|id| self.separate_series(*id));
        if ends_loss {
            self.end_loss(vm.id);
        }
        self.drop_unused_series();
    }

    /// Two volumes with data must not share a series, or the backups of one would replace those of the other. It stays with the
    /// volume that was saved last.
    pub(in crate::apply) fn separate_series(&mut self, id: VolumeId) {
        let (state, series) = (&*self.state, of_disk(self.state, id.into()));
        let shares =
            |it: &&Volume| !it.is_lost() && !it.file.is_deleting && of_disk(state, it.id.into()) == series;
        let mut volumes = Vec::from_iter(state.volumes.values().filter(shares));
        if volumes.len() < 2 || !self.supports(Feature::DetachedBackups) {
            return;
        }
        let last =
            newest(state, state.vault.catalog.values().filter(|it| it.content.series.contains(&series)));
        let is_saved = |it: &Volume| {
            last.is_some_and(|last| last.content.chunk_bytes.contains_key(&DiskId::from(it.id)))
        };
        volumes.sort_by_key(|it| (!is_saved(it), it.created_at));
        for other in Vec::from_iter(volumes[1..].iter().map(|it| it.id)) {
            self.begin_series(other.into(), true);
        }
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
