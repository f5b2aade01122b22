//! The end of a backup. A prune deletes only the snapshots that have come this way.
//!
//! ```text
//! catalogue ── expires, or is deleted ──► removed ── its grace period ends ──► forgotten ── prune ──► (none)
//!     ▲                                      │
//!     └────────────── Undelete ──────────────┘
//! ```

use crate::apply::context::{Cx, not_found, wrong_state};
use crate::records::backup::{RemovalCause, Removed, Run, Save, Task};
use crate::rules::backups::runs;
use crate::values::codes;
use crate::values::id::{RepositoryId, Timestamp, VmId};
use crate::values::message::Message;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::secret::Digest;
use crate::values::version::Feature;

impl Cx<'_> {
    pub(super) fn forget_on_request(
        &mut self,
        repository: RepositoryId,
        id: Digest,
        force: bool,
    ) -> Result<Outcome, Reason> {
        self.check_writable(repository)?;
        let (vault, short_id) = (&mut self.state.vault, &id.to_string()[..8]);
        if let Some(backup) = vault.catalog.get(&(repository, id)) {
            let vm = backup.vm();
            if !force
                && vault
                    .newest_intact(repository, backup.content.item())
                    .is_some_and(|newest| newest.id == id)
            {
                return Err(wrong_state(codes::backup_is_newest(&backup.short_id())));
            }
            self.remove_backup(repository, id, RemovalCause::Deleted);
            self.recount_backups(vm);
            return Ok(Outcome::Nothing);
        }
        if let Some(removed) = vault.removed.get_mut(&(repository, id)) {
            removed.cause = RemovalCause::Deleted;
        } else {
            let it = self.repository_mut(repository);
            if !it.unlisted.contains(&id) {
                return Err(not_found(Kind::Backup, id));
            }
            if !force {
                return Err(wrong_state(codes::backup_unlisted(&short_id, &it.name)));
            }
            it.unlisted.remove(&id);
            it.forgotten.insert(id);
        }
        self.event(Kind::Backup, id, short_id, "deleted", "");
        Ok(Outcome::Nothing)
    }

    /// Begins the grace period of a backup. Earlier rules have none.
    pub(super) fn remove_backup(&mut self, repository: RepositoryId, id: Digest, cause: RemovalCause) {
        let Some(backup) = self.state.vault.catalog.remove(&(repository, id)) else { return };
        if self.supports(Feature::BackupSeries) {
            let removed =
                Removed { backup: (*backup).clone(), cause, since: self.at, removed_in: self.revision };
            self.state.vault.removed.insert((repository, id), removed);
        } else {
            self.repository_mut(repository).forgotten.insert(id);
        }
        let what = if cause == RemovalCause::Expired { "expired" } else { "deleted" };
        self.event(Kind::Backup, id, &backup.short_id(), what, "");
    }

    pub(super) fn undelete_backup(
        &mut self,
        repository: RepositoryId,
        id: Digest,
    ) -> Result<Outcome, Reason> {
        let removed = self.state.vault.removed.remove(&(repository, id));
        let mut backup = removed.ok_or_else(|| not_found(Kind::Backup, id))?.backup.clone();
        // Otherwise it would expire again in the next run.
        backup.content.schedule = None;
        self.event(Kind::Backup, id, &backup.short_id(), "undeleted", "");
        let vm = backup.vm();
        self.state.vault.catalog.insert((repository, id), backup);
        self.recount_backups(vm);
        Ok(Outcome::Nothing)
    }

    /// Gives the next prune the backups whose grace period is over. A prune that `is_requested` also gets the deleted ones.
    pub(super) fn release_due_backups(&mut self, id: RepositoryId, is_requested: bool) {
        let (repository, now) = (self.state.vault.repositories[&id].clone(), self.at);
        // After a failed check, an expired backup may be the only good one.
        let is_healthy = repository.problems.check.is_none();
        let is_due = |it: &Removed| {
            is_requested && it.cause == RemovalCause::Deleted
                || is_healthy && it.grace_ends_at(&repository) <= now
        };
        if !repository.problems.is_ahead {
            self.release_backups(id, &is_due, &Message::default());
        }
    }

    /// Begins a prune for a backup that has found the store full. Returns whether the backup should try again after it.
    pub(super) fn make_space(&mut self, run: &Run, save: &mut Save, vm: Option<VmId>) -> bool {
        let (id, repository) = (run.repository, self.state.vault.repositories[&run.repository].clone());
        let problems = &repository.problems;
        if problems.is_ahead {
            return false;
        }
        // An upload can be repeated, so it gives way before any grace period. Its prune may still be waiting for the window.
        if self.supports(Feature::FullStores) && (repository.has_other_upload(vm) || problems.needs_space) {
            self.repository_mut(id).release_uploads(|of| Some(of) != vm);
            self.prune_for_space(run);
            return true;
        }
        let oldest = self.state.vault.removed_from(id).map(|it| it.removed_in).min();
        // The listed backups may have been damaged or repaired since the last check, so only a new one can end a grace period.
        if save.full_at.is_none() && (oldest.is_some() || problems.check.is_some()) {
            save.full_at = Some(self.at);
            let read_bytes =
                self.state.vault.schedules_of(id).map(|it| it.settings.check_bytes).max().unwrap_or(0);
            self.begin_for_space(run, Task::Check { read_bytes, suspect: None });
            self.prune_for_space(run);
            return true;
        }
        let is_verified = problems.check.is_none() && repository.checked_at >= save.full_at;
        let can_free = !repository.forgotten.is_empty() || oldest.is_some() && is_verified;
        // One prune still removes the packs of this attempt, so that smaller VMs fit.
        if !can_free && !save.failed.is_empty() {
            return false;
        }
        // While prunes fail, giving up further backups would free nothing.
        let is_worthwhile = can_free && problems.prune.is_none();
        if repository.forgotten.is_empty() && is_worthwhile {
            save.released_backups +=
                self.release_backups(id, &|it| Some(it.removed_in) == oldest, &codes::backup_gave_way());
        }
        self.prune_for_space(run);
        is_worthwhile
    }

    /// Frees the space of a backup that does not fit, before the next one begins.
    pub(super) fn give_up_upload(&mut self, run: &Run, vm: Option<VmId>) {
        if !self.supports(Feature::FullStores) {
            return;
        }
        let repository = self.repository_mut(run.repository);
        repository.release_uploads(|of| Some(of) == vm);
        if !repository.problems.is_ahead {
            self.prune_for_space(run);
        }
    }

    fn prune_for_space(&mut self, backup: &Run) {
        self.repository_mut(backup.repository).problems.needs_space = true;
        let serves = |it: &Run| it.task == Task::Prune && (it.is_requested || !backup.is_requested);
        if !runs(self.state, backup.repository).any(|(_, it)| serves(it)) {
            self.begin_for_space(backup, Task::Prune);
        }
    }

    fn begin_for_space(&mut self, backup: &Run, task: Task) {
        self.begin_backup_run(Run { task, turn: None, is_cluster_wide: true, ..backup.clone() }, None);
    }

    fn release_backups(&mut self, id: RepositoryId, is_due: &dyn Fn(&Removed) -> bool, why: &Message) -> u32 {
        let due = self.state.vault.removed_from(id).filter(|it| is_due(it));
        let due: Vec<_> = due.map(|it| (it.backup.id, it.backup.short_id())).collect();
        for (backup, name) in &due {
            self.state.vault.removed.remove(&(id, *backup));
            self.repository_mut(id).forgotten.insert(*backup);
            self.event(Kind::Backup, backup, name, "purged", why.clone());
        }
        due.len() as u32
    }

    /// Moves the beginning of every grace period.
    pub(in crate::apply) fn move_grace_periods(&mut self, moved: impl Fn(Timestamp) -> Timestamp) {
        let step = |(key, it): (&_, &Removed)| (*key, Removed { since: moved(it.since), ..it.clone() });
        self.state.vault.removed = self.state.vault.removed.iter().map(step).collect();
    }

    /// Removes records without permitting the deletion of their snapshots.
    pub(super) fn drop_records(&mut self, repository: RepositoryId, backups: &[Digest]) {
        let mut vms = Vec::new();
        for id in backups {
            vms.extend(self.state.vault.catalog.remove(&(repository, *id)).and_then(|backup| backup.vm()));
            self.state.vault.removed.remove(&(repository, *id));
        }
        self.recount_backups(vms);
    }
}
