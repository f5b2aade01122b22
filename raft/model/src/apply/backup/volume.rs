//! Detached volumes: their place in a run, and their restore.

use super::run::omit;
use crate::apply::context::{Cx, not_found, wrong_state};
use crate::command::CreateLocalVolume;
use crate::records::backup::{Item, Run, Save, SavedVolume, Series, VolumeRestore};
use crate::records::volume::Volume;
use crate::rules::backups::volumes::{is_detached, is_vacant, needs_backup, of_item, restore_in, vm_with};
use crate::rules::names::qualified_name;
use crate::values::id::{DiskId, RepositoryId, VmId, VolumeId};
use crate::values::reply::{Kind, Reason};
use crate::values::version::Feature;
use crate::values::{codes, limits};

impl Cx<'_> {
    /// Adds the detached volumes of `project`, or of all projects, before the cluster state.
    pub(super) fn queue_volumes(&self, save: &mut Save, project: Option<&String>) {
        for volume in self.volumes_in(project).filter(|it| needs_backup(self.state, it)) {
            if save.volumes.insert(volume.id).is_none() {
                let place = save.pending.iter().position(|it| it.vm.is_none()).unwrap_or(save.pending.len());
                save.pending.insert(place, Item { vm: Some(VmId(volume.id.0)), deferrals: 0 });
            }
        }
    }

    /// Names the detached volumes that no backup is meant to have.
    pub(super) fn omit_excluded_volumes(&self, save: &mut Save, project: Option<&String>) {
        for volume in self.volumes_in(project).filter(|it| is_detached(self.state, it)) {
            let name = qualified_name(&volume.project, &volume.name);
            if !volume.is_local() {
                omit(save, codes::omitted_shared_volume(&name), false);
            } else if volume.no_backup {
                omit(save, codes::omitted_excluded_volume(&name), false);
            }
        }
    }

    fn volumes_in(&self, project: Option<&String>) -> impl Iterator<Item = &Volume> {
        self.state.volumes.values().filter(move |it| project.is_none_or(|only| *only == it.project))
    }

    /// Before a run of everything saves the cluster state, it adds the volumes that were detached since it began.
    pub(super) fn queue_late_volumes(&self, run: &Run, save: &mut Save) {
        let settings =
            run.schedule.as_ref().map(|name| Some(&self.state.vault.schedules.get(name)?.settings));
        if self.supports(Feature::DetachedBackups)
            && save.earlier_failures == 0
            && save.pending.front().is_some_and(|it| it.vm.is_none())
            && settings.is_none_or(|it| it.is_some_and(|it| it.vms.is_empty()))
        {
            self.queue_volumes(save, settings.flatten().and_then(|it| it.project.as_ref()));
        }
    }

    /// A volume that was attached since the run began is saved with its VM.
    pub(super) fn follow_attachment(&self, save: &mut Save, item: Item) -> Item {
        let volume = item.vm.and_then(|id| of_item(self.state, id));
        let Some(vm) = volume.and_then(|it| vm_with(self.state, it)) else { return item };
        save.pending.retain(|other| other.vm != Some(vm.id));
        Item { vm: Some(vm.id), deferrals: 0 }
    }

    /// The name of the volume that `item` stands for.
    pub(super) fn name_of_saved_volume(&self, save: &Save, item: Option<VmId>) -> Option<String> {
        let known = of_item(self.state, item?).map(|it| qualified_name(&it.project, &it.name));
        known.or(item.filter(|id| save.volumes.contains(&VolumeId(id.0))).map(|id| id.to_string()))
    }

    pub(super) fn record_volume_failure(&mut self, repository: RepositoryId, item: VmId, cause: &str) {
        let existing = self.state.volumes.clone();
        let failures = &mut self.repository_mut(repository).problems.volumes;
        failures.insert(VolumeId(item.0), limits::clip(cause));
        *failures = failures.clone().into_iter().filter(|(id, _)| existing.contains_key(id)).collect();
    }

    pub(super) fn check_new_volume_restore(
        &self,
        repository: RepositoryId,
        restore: &VolumeRestore,
    ) -> Result<(), Reason> {
        if !self.state.vault.catalog.contains_key(&(repository, restore.backup)) {
            return Err(not_found(Kind::Backup, restore.backup));
        }
        let SavedVolume { project, name, .. } = &restore.volume;
        let is_same = |it: &VolumeRestore| (&it.volume.project, &it.volume.name) == (project, name);
        let mut running = self.state.operations.values().filter(|it| it.is_running());
        match running.find(|it| restore_in(it).is_some_and(is_same)) {
            Some(other) => Err(wrong_state(codes::volume_restore_running(name, &other.id))),
            None => self.check_restored_volume(&restore.volume).map(drop),
        }
    }

    /// Returns the size that the project gains.
    fn check_restored_volume(&self, volume: &SavedVolume) -> Result<u64, Reason> {
        let SavedVolume { id, name, project, size_gib, node, .. } = volume;
        self.check_project(project)?;
        limits::name("name", name)?;
        limits::volume_size(*size_gib)?;
        let size_of = |it: &Volume| self.state.disk_of_volume(it.id).map_or(0, |disk| disk.size_gib);
        let more_gib = match self.state.volumes_of(project).find(|it| it.name == *name) {
            None => *size_gib,
            Some(it) if it.id == *id && is_vacant(self.state, it) && size_of(it) <= *size_gib => {
                size_gib - size_of(it)
            }
            Some(_) => return Err(Reason::NameTaken { kind: Kind::Volume, name: name.clone() }),
        };
        if more_gib > 0 {
            self.check_disk_quota(project, more_gib)?;
        }
        self.check_node_space(*node, *size_gib)?;
        Ok(more_gib)
    }

    /// Records the file that a restore has completed.
    pub(super) fn record_restored_volume(&mut self, saved: &SavedVolume) -> Result<(), Reason> {
        let more_gib = self.check_restored_volume(saved)?;
        let SavedVolume { id, ref name, ref project, size_gib, node, .. } = *saved;
        if self.state.volumes_of(project).any(|it| it.id == id) {
            self.charge_project(project, more_gib);
            self.state.disks.get_mut(&DiskId::from(id)).expect("the volume is local").size_gib = size_gib;
            self.move_volume(id, node)?;
        } else {
            let new = CreateLocalVolume { id, name: name.clone(), size_gib, no_backup: false };
            self.create_volume_in(project, &new, node)?;
        }
        let volume = self.state.volumes.get_mut(&id).expect("the volume has just been stored");
        volume.kept_serial = None;
        (volume.file.confirmed_gib, volume.file.lacks_data) = (size_gib, false);
        self.keep_serial(id, &saved.serial);
        self.state.vault.series.insert(id.into(), Series { id: saved.series, is_restored: true });
        self.separate_series(id);
        self.event(Kind::Volume, id, name, "restored", "");
        Ok(())
    }
}
