//! Records the results of checks and scans.

use std::collections::BTreeMap;

use crate::apply::context::Cx;
use crate::command::Checked;
use crate::records::backup::{BACKUPS_MAX, Backup, Protection, Run, SavedVms};
use crate::values::id::{RepositoryId, WriterId};
use crate::values::limits::clip;
use crate::values::reply::{Kind, Reason};
use crate::values::secret::Digest;

impl Cx<'_> {
    pub(super) fn record_survey(
        &mut self,
        id: RepositoryId,
        unlisted: &[Digest],
        last_sequence: u64,
        is_ahead: bool,
    ) {
        let unlisted = unlisted.iter().copied().filter(|backup| !self.has_record(id, *backup)).collect();
        let repository = self.repository_mut(id);
        repository.unlisted = unlisted;
        repository.last_sequence = repository.last_sequence.max(last_sequence);
        if is_ahead && !std::mem::replace(&mut repository.problems.is_ahead, true) {
            // The disks may have gone back with the log, and must not displace the backups of their later contents.
            for disk in self.state.disks.keys().copied().collect::<Vec<_>>() {
                self.begin_series(disk, true);
            }
        }
    }

    pub(super) fn record_scan(
        &mut self,
        id: RepositoryId,
        writer: Option<WriterId>,
        indexes: &[Digest],
        pruned: &[Digest],
    ) {
        self.drop_records(id, pruned);
        let repository = self.repository_mut(id);
        repository.problems.is_ahead = false;
        if writer.is_some() {
            (repository.writer, repository.problems) = (writer, Default::default());
            repository.indexes = indexes.iter().map(|index| (*index, None)).collect();
            let name = repository.name.clone();
            self.event(Kind::Repository, id, &name, "taken-over", "");
        }
    }

    fn has_record(&self, id: RepositoryId, backup: Digest) -> bool {
        let vault = &self.state.vault;
        vault.catalog.contains_key(&(id, backup))
            || vault.removed.contains_key(&(id, backup))
            || vault.repositories[&id].forgotten.contains(&backup)
    }

    pub(super) fn record_check(&mut self, run: &Run, checked: &Checked) {
        let (id, at) = (run.repository, self.at);
        let repository = self.repository_mut(id);
        repository.damaged_packs = checked.damaged_packs.iter().copied().collect();
        (repository.check_cursor, repository.checked_at) = (checked.cursor, Some(at));
        repository.problems.check = checked.problem.as_deref().map(clip);
        repository.problems.is_unreadable = false;
        repository.unchecked.clear();
        repository.protection = checked.protection.or(repository.protection);
        repository.expects_protection |= checked.protection == Some(Protection::Protected);
        repository.stored_bytes = Some(checked.stored_bytes);
        let damaged: BTreeMap<Digest, &String> =
            checked.damaged_backups.iter().map(|(id, why)| (*id, why)).collect();
        let changed = |backup: &Backup| {
            let damage = damaged.get(&backup.id).map(|why| clip(why));
            (damage != backup.damage).then(|| Backup { damage, ..backup.clone() })
        };
        for backup in
            self.state.vault.removed_from(id).filter_map(|it| changed(&it.backup)).collect::<Vec<_>>()
        {
            let removed = self.state.vault.removed.get_mut(&(id, backup.id)).expect("it was just listed");
            removed.backup = backup;
        }
        let mut vms = Vec::new();
        for backup in self.state.vault.in_repository(id).filter_map(changed).collect::<Vec<_>>() {
            vms.extend(backup.vm());
            let what = if backup.damage.is_some() { "damaged" } else { "repaired" };
            self.event(Kind::Backup, backup.id, &backup.short_id(), what, "");
            self.state.vault.catalog.insert((id, backup.id), backup);
        }
        self.recount_backups(vms);
    }

    pub(super) fn add_found(
        &mut self,
        run: &Run,
        backups: &[Backup],
        saved_vms: Option<&SavedVms>,
    ) -> Result<(), Reason> {
        // A full catalogue must not prevent the recovery of a site.
        self.check_catalog_fits(backups.len(), 4 * BACKUPS_MAX)?;
        for backup in backups {
            let repository = self.repository_mut(run.repository);
            repository.last_sequence = repository.last_sequence.max(backup.sequence);
            repository.unlisted.remove(&backup.id);
            let key = (run.repository, backup.id);
            if !self.has_record(run.repository, backup.id) {
                self.state.vault.catalog.insert(key, Backup { repository: run.repository, ..backup.clone() });
            }
        }
        let repository = self.repository_mut(run.repository);
        if let Some(newer) = saved_vms.filter(|found| found.sequence > repository.saved_vms.sequence) {
            repository.saved_vms = newer.clone();
        }
        self.recount_backups(backups.iter().filter_map(Backup::vm));
        Ok(())
    }
}
