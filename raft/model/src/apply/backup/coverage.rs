//! Keeps a schedule with the VMs that its user means, and the time of each VM's latest backup that can be restored.

use std::collections::{BTreeMap, BTreeSet};

use crate::apply::context::Cx;
use crate::records::backup::{Backup, NAMED_VMS_MAX, Schedule};
use crate::records::vm::{Vm, VmStatus};
use crate::rules::backups::{is_backup_of, lineage};
use crate::rules::names::qualified_name;
use crate::values::id::VmId;
use crate::values::version::Feature;

impl Cx<'_> {
    /// Follows a change of the VM `id`, which is already stored.
    pub(in crate::apply) fn follow_in_backups(&mut self, id: VmId, before: Option<&Vm>) {
        if !self.supports(Feature::BackupSeries) {
            return;
        }
        let vm = &self.state.vms[&id];
        let has_lost_root =
            before.is_some_and(|it| it.root.exists) && !vm.root.exists && vm.status != VmStatus::Deleting;
        if before.is_none_or(|before| before.name != vm.name || before.origin != vm.origin) {
            self.follow_in_schedules(id);
        }
        if has_lost_root {
            self.begin_series(id.into(), false);
        }
        self.follow_loss(id);
    }

    /// Adds the VM to each schedule that names it, or names a VM that it was restored from.
    pub(super) fn follow_in_schedules(&mut self, id: VmId) {
        let state = &*self.state;
        let Some(vm) = state.vms.get(&id).filter(|_| self.supports(Feature::BackupSeries)) else { return };
        let follow = |schedule: &Schedule| {
            let name = qualified_name(&vm.project, &vm.name);
            let mut former: Vec<VmId> =
                lineage(state, id).filter(|it| schedule.settings.vms.contains(it)).collect();
            former.extend(schedule.names.get(&name));
            let mut schedule = (!former.is_empty()).then(|| schedule.clone())?;
            let is_gone = |it: &VmId| state.vms.get(it).is_none_or(|vm| vm.status == VmStatus::Deleting);
            schedule.settings.vms.retain(|it| !former.contains(it) || !is_gone(it));
            schedule.settings.vms.insert(id);
            if schedule.names.len() >= 2 * NAMED_VMS_MAX {
                schedule.names = schedule
                    .names
                    .into_iter()
                    .filter(|(_, it)| *it != id && schedule.settings.vms.contains(it))
                    .collect();
            }
            schedule.names.insert(name, id);
            Some(schedule)
        };
        for schedule in state.vault.schedules.values().filter_map(follow).collect::<Vec<_>>() {
            self.state.vault.schedules.insert(schedule.name.clone(), schedule);
        }
    }

    /// Finds the latest backups again of the VMs whose backups have `changed`.
    pub(super) fn recount_backups(&mut self, changed: impl IntoIterator<Item = VmId>) {
        let mut intact: BTreeMap<VmId, Vec<&Backup>> = BTreeMap::new();
        let changed: BTreeSet<VmId> = changed.into_iter().collect();
        if !self.supports(Feature::BackupSeries) || changed.is_empty() {
            return;
        }
        let state = &*self.state;
        for backup in state.vault.catalog.values().filter(|it| it.damage.is_none()) {
            if let Some(vm) = backup.vm() {
                intact.entry(vm).or_default().push(backup);
            }
        }
        let mut times = state.backups.clone();
        for vm in state.vms.values().filter(|vm| lineage(state, vm.id).any(|id| changed.contains(&id))) {
            let own = || {
                lineage(state, vm.id)
                    .filter_map(|id| intact.get(&id))
                    .flatten()
                    .filter(|it| is_backup_of(state, it, vm))
            };
            let newest = |of: &_| {
                own().filter(|it| it.repository == *of && self.has_known_age(it)).max_by_key(|it| it.sequence)
            };
            let saved = state.vault.repositories.keys().filter_map(newest).map(|it| it.content.taken_at);
            match saved.chain(state.vault.exported_at.get(&vm.id).copied()).max() {
                Some(at) => times.insert(vm.id, at.min(self.at)),
                // Only backups of unknown age remain, so the recorded time keeps ageing.
                None if own().any(|it| !self.has_known_age(it)) => continue,
                None => times.remove(&vm.id),
            };
        }
        self.state.backups = times;
    }

    /// Gives an upgraded cluster the records of version 8.
    pub(in crate::apply) fn record_existing_backups(&mut self) {
        let mut newest = BTreeMap::new();
        for (vm, at) in
            self.state.vault.catalog.values().filter_map(|it| Some((it.vm()?, it.content.taken_at)))
        {
            newest.insert(vm, newest.get(&vm).map_or(at, |other| at.max(*other)));
        }
        let vms: Vec<VmId> = self.state.vms.keys().copied().collect();
        for &id in &vms {
            let saved = lineage(self.state, id).filter_map(|it| newest.get(&it)).max();
            if let Some(at) = self.state.backups.get(&id).filter(|at| Some(*at) > saved) {
                self.state.vault.exported_at.insert(id, *at);
            }
            let vm = &self.state.vms[&id];
            // Earlier rules kept no record of a replaced disk, but each replacement changed the VM.
            if saved.is_some_and(|at| !vm.root.exists || vm.updated_at >= *at) && vm.spec.size.disk_gib > 0 {
                self.begin_series(id.into(), vm.root.exists);
            }
            self.follow_in_schedules(id);
        }
        self.record_existing_losses();
        self.recount_backups(vms);
    }
}
