//! Applies the retention of a schedule. It follows a check that has passed, so that only verified backups replace older ones.

use std::collections::{BTreeMap, BTreeSet};

use crate::apply::context::Cx;
use crate::records::backup::{Backup, NO_DRILL_TAG, RemovalCause, Retention, Schedule};
use crate::rules::backups::{in_use, is_backup_of, lineage, volumes};
use crate::rules::disk_series::last_backups;
use crate::rules::holds::incompleteness;
use crate::rules::retention::expired;
use crate::state::replicated::State;
use crate::values::id::{DiskId, VmId};
use crate::values::secret::Digest;
use crate::values::version::Feature;

impl Cx<'_> {
    pub(super) fn expire_backups(&mut self, schedule: &Schedule) {
        let vault = &self.state.vault;
        let problems = &vault.repositories[&schedule.repository].problems;
        let has_damage = vault.in_repository(schedule.repository).any(|it| it.damage.is_some());
        if self.supports(Feature::BackupSeries)
            && (problems.check.is_some() || problems.is_ahead || has_damage)
        {
            return;
        }
        for id in doomed(self.state, schedule, self.supports(Feature::BackupSeries)) {
            self.remove_backup(schedule.repository, id, RemovalCause::Expired);
        }
        self.release_due_backups(schedule.repository, false);
        self.drop_unused_series();
    }
}

/// The backups of deleted VMs are in no series, and stay.
fn doomed(state: &State, schedule: &Schedule, follows_disks: bool) -> Vec<Digest> {
    let mut by_vm: BTreeMap<Option<VmId>, Vec<&Backup>> = BTreeMap::new();
    let all = state.vault.in_repository(schedule.repository);
    let scheduled: Vec<&Backup> =
        all.filter(|it| it.content.schedule.as_ref() == Some(&schedule.name)).collect();
    for backup in scheduled.iter().filter(|it| it.content.volume.is_none()) {
        by_vm.entry(backup.vm()).or_default().push(backup);
    }
    let keep = schedule.settings.keep;
    let mut ids = expired(by_vm.remove(&None).unwrap_or_default(), keep);
    // The backups of a VM that lacks a part must not replace those that have it.
    for vm in state
        .vms
        .values()
        .filter(|vm| by_vm.contains_key(&Some(vm.id)) && incompleteness(state, vm).is_none())
    {
        let series = lineage(state, vm.id).filter_map(|id| by_vm.get(&Some(id))).flatten().copied();
        let mut series: Vec<_> = series.filter(|backup| is_backup_of(state, backup, vm)).collect();
        // A client can name a predecessor twice.
        series.sort_by_key(|backup| backup.id);
        series.dedup_by_key(|backup| backup.id);
        // Without further drills, nothing would ever replace this backup.
        let is_drilled = schedule.settings.drill_every_s > 0 && !vm.metadata.tags.contains(NO_DRILL_TAG);
        let proved = state.vault.results.get(&vm.id).and_then(|it| it.proved_backup).filter(|_| is_drilled);
        let last = if follows_disks { last_backups(state, vm, &series) } else { Default::default() };
        ids.extend(expired(series, keep).into_iter().filter(|id| Some(*id) != proved && !last.contains(id)));
    }
    ids.extend(doomed_of_volumes(state, &scheduled, keep));
    let in_use = in_use(state);
    ids.retain(|id| !in_use.contains(&id.to_string()));
    ids
}

/// The backups of a VM also take the places of a volume that it has got. The backups of a deleted volume stay.
fn doomed_of_volumes(state: &State, scheduled: &[&Backup], keep: Retention) -> Vec<Digest> {
    let is_present =
        |it: &Backup| state.volumes.values().any(|volume| volumes::position_in(state, volume, it).is_some());
    let own = || scheduled.iter().filter_map(|it| Some((*it, it.content.volume.as_ref()?.series)));
    let present: BTreeSet<DiskId> =
        own().filter(|(it, _)| is_present(it)).map(|(_, series)| series).collect();
    let doomed: BTreeSet<Digest> = present
        .iter()
        .flat_map(|series| {
            expired(scheduled.iter().copied().filter(|it| it.content.series.contains(series)).collect(), keep)
        })
        .collect();
    own().map(|(it, _)| it.id).filter(|id| doomed.contains(id)).collect()
}
