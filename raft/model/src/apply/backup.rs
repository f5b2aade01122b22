//! The backups that the cluster makes itself.

mod coverage;
mod expiry;
mod findings;
mod loss;
mod removal;
mod repository;
mod run;
mod schedule;
mod series;
mod site;
mod succession;
mod turn;
mod volume;

pub(super) use self::repository::check_limits;
use crate::apply::context::{Cx, check_expected, not_found};
use crate::command::{BackupChange, DeleteVolume};
use crate::records::backup::{Backup, Drill, Protection, Repository, SiteEnd, VmResults};
use crate::records::operation::OperationResult;
use crate::records::vm::Vm;
use crate::rules::backups::{is_backup_of, is_misdated, runs};
use crate::values::id::{RepositoryId, Timestamp, VmId};
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::version::Feature;

/// A smaller step of the clock cannot skip a day.
const DOUBTFUL_STEP_BACK_MS: i64 = 3_600_000;
/// The clock also steps forward after all nodes were off, which many sites are every night or weekend.
const DOUBTFUL_STEP_FORWARD_MS: i64 = 14 * 86_400_000;

impl Cx<'_> {
    pub(super) fn change_backups(&mut self, change: &BackupChange) -> Result<Outcome, Reason> {
        match change {
            BackupChange::CreateRepository(new) => self.create_repository(new),
            BackupChange::UpdateRepository {
                id,
                location,
                key_file,
                limits,
                protection,
                expected,
                off_site,
            } => {
                let mut repository = self.repository(*id)?.clone();
                check_expected(*expected, repository.revision)?;
                let old = &repository.location;
                let stays = location
                    .as_ref()
                    .is_none_or(|new| new.place() == old.place() && new.endpoint() == old.endpoint());
                repository.off_site = off_site.or(repository.off_site.filter(|_| stays));
                repository.location = location.clone().unwrap_or(repository.location);
                repository.key_file = key_file.unwrap_or(repository.key_file);
                repository.is_sheet_confirmed |= key_file.is_some() && self.supports(Feature::BackupSeries);
                repository.limits = limits.clone().unwrap_or(repository.limits);
                if let Some(accepted) = *protection {
                    repository.protection = Some(accepted);
                    repository.expects_protection = accepted == Protection::Protected;
                }
                self.put_repository(repository, "changed")
            }
            BackupChange::DeleteRepository { id, expected } => self.delete_repository(*id, *expected),
            BackupChange::PutSchedule { name, repository, settings, replace } => {
                self.put_schedule(name, *repository, settings, *replace)
            }
            BackupChange::ChangeSchedule { name, repository, settings, expected } => {
                self.unchanged_schedule(name, Some(*expected))?;
                self.put_schedule(name, *repository, settings, true)
            }
            BackupChange::DeleteSchedule { name, expected } => self.delete_schedule(name, *expected),
            BackupChange::RunSchedule { name, cause, date } => self.run_schedule(name, *cause, *date),
            BackupChange::BeginRun { repository, request } => self.begin_requested_run(*repository, request),
            BackupChange::Forget { repository, backup, force } => {
                self.forget_on_request(*repository, *backup, *force)
            }
            BackupChange::Undelete { repository, backup } => self.undelete_backup(*repository, *backup),
            BackupChange::SetGrace { id, grace_s, expected } => {
                let repository = self.repository(*id)?.clone();
                check_expected(*expected, repository.revision)?;
                self.put_repository(Repository { chosen_grace_s: Some(*grace_s), ..repository }, "changed")
            }
            &BackupChange::IssueSheet { id, key_file } => {
                self.check_writable(id)?;
                let repository =
                    Repository { key_file, is_sheet_confirmed: false, ..self.repository(id)?.clone() };
                self.put_repository(repository, "sheet-issued")
            }
            BackupChange::AcceptLoss { vm, expected } => self.accept_loss(*vm, *expected),
            &BackupChange::Inherit { vm, repository, backup } => {
                self.inherit_on_request(vm, (repository, backup))
            }
            BackupChange::RestoreSite(change) => self.change_site_restore(change),
            BackupChange::BeginTurn { operation, node } => self.begin_backup_turn(*operation, *node),
            BackupChange::ReportTurn { operation, sequence, report } => {
                self.report_backup_turn(*operation, *sequence, report)
            }
        }
    }

    /// A VM that was off has not paused, so it keeps its last pause.
    pub(super) fn record_pause(&mut self, vm: VmId, paused_ms: u64) {
        if self.supports(Feature::Pauses) && self.state.vms.get(&vm).is_some_and(Vm::is_on) {
            self.state.vault.paused_ms.insert(vm, paused_ms);
        }
    }

    /// Removes the results of a deleted VM, whose backups stay. The volumes of a drill go with its VM.
    pub(super) fn forget_backup_results(&mut self, vm: &Vm) {
        self.state.vault.results.remove(&vm.id);
        self.state.vault.exported_at.remove(&vm.id);
        self.state.vault.paused_ms.remove(&vm.id);
        self.end_loss(vm.id);
        self.forget_series(vm.id);
        if self.state.vault.drill_vms.remove(&vm.id).is_none() {
            return;
        }
        for &id in &vm.spec.volumes {
            if self
                .state
                .volumes
                .get(&id)
                .is_some_and(|volume| volume.name.starts_with(&Drill::name_of(vm.id)))
            {
                // A refusal leaves the volume to whoever uses it.
                let _ = self.purge_volume(&DeleteVolume { id, expected: None });
            }
        }
    }

    /// Lets the backups from which a VM was restored count as its latest one.
    pub(super) fn inherit_backups(&mut self, vm: &Vm) {
        let own = self.state.vault.catalog.values().filter(|it| is_backup_of(self.state, it, vm));
        let own = own
            .filter(|it| it.damage.is_none() || !self.supports(Feature::BackupSeries))
            .filter(|it| self.has_known_age(it));
        if let Some(at) = own.map(|it| it.content.taken_at.min(self.at)).max()
            && self.state.vms.contains_key(&vm.id)
        {
            self.state.backups.entry(vm.id).or_insert(at);
        }
    }

    fn has_known_age(&self, backup: &Backup) -> bool {
        !self.supports(Feature::BackupDates) || !is_misdated(backup.content.taken_at, self.at)
    }

    /// A VM whose drill is dated in the future would never get its turn again.
    fn forget_misdated_drills(&mut self) {
        if !self.supports(Feature::BackupDates) {
            return;
        }
        let now = self.at;
        let results = self.state.vault.results.iter();
        let misdated = results.filter(|(_, it)| it.drill_attempted_at.is_some_and(|at| is_misdated(at, now)));
        for vm in misdated.map(|(vm, _)| *vm).collect::<Vec<_>>() {
            self.change_results(vm, |it| it.drill_attempted_at = None);
        }
    }

    /// Keeps the schedules running after the clock has moved by `by_ms`, to `now`.
    pub(super) fn step_backup_clock(&mut self, now: Timestamp, by_ms: i64) {
        self.move_grace_periods(|at| Timestamp(at.0.saturating_add_signed(by_ms)));
        let vault = &mut self.state.vault;
        vault.exported_at = vault.exported_at.iter().map(|(vm, at)| (*vm, now.min(*at))).collect();
        for mut schedule in self.state.vault.schedules.values().cloned().collect::<Vec<_>>() {
            schedule.doubts_clock |= by_ms <= -DOUBTFUL_STEP_BACK_MS || by_ms >= DOUBTFUL_STEP_FORWARD_MS;
            let retry = schedule.retry.as_mut().map(|retry| &mut retry.at);
            let times = [&mut schedule.last_slot, &mut schedule.created_at].into_iter().chain(retry);
            times
                .chain(&mut schedule.completed_at)
                .chain(&mut schedule.drilled_at)
                .for_each(|at| *at = now.min(*at));
            self.state.vault.schedules.insert(schedule.name.clone(), schedule);
        }
        for id in self.repository_ids() {
            let repository = self.repository_mut(id);
            repository.checked_at = repository.checked_at.map(|at| now.min(at));
        }
    }

    /// Lost entries may have recorded backups and prunes, and the former cluster may still be writing.
    pub(super) fn stop_writing_backups(&mut self) {
        for id in self.repository_ids() {
            self.repository_mut(id).writer = None;
            self.end_runs_of(id, &OperationResult::Recovered);
        }
        if let Some(site) = self.state.vault.running_site_restore().cloned() {
            self.end_site_restore(site, SiteEnd::Recovered);
        }
        self.step_backup_clock(self.at, 0);
    }

    fn end_runs_of(&mut self, repository: RepositoryId, result: &OperationResult) {
        for id in runs(self.state, repository).map(|(operation, _)| operation.id).collect::<Vec<_>>() {
            self.end_backup_run(id, result.clone());
        }
    }

    fn repository_ids(&self) -> Vec<RepositoryId> {
        self.state.vault.repositories.keys().copied().collect()
    }

    fn repository(&self, id: RepositoryId) -> Result<&Repository, Reason> {
        self.state.vault.repositories.get(&id).ok_or_else(|| not_found(Kind::Repository, id))
    }

    fn repository_mut(&mut self, id: RepositoryId) -> &mut Repository {
        self.state
            .vault
            .repositories
            .get_mut(&id)
            .expect("schedules and running operations have a repository")
    }

    /// Clears the failures of single VMs and volumes in a repository.
    fn clear_vm_failures(&mut self, repository: RepositoryId) {
        if let Some(it) = self.state.vault.repositories.get_mut(&repository) {
            it.problems.volumes.clear();
        }
        for vm in self.state.vault.results.keys().copied().collect::<Vec<_>>() {
            self.change_results(vm, |results| drop(results.failures.remove(&repository)));
        }
    }

    /// Changes the results of a VM, if it still exists.
    fn change_results(&mut self, vm: VmId, change: impl FnOnce(&mut VmResults)) {
        let mut results = self.state.vault.results.remove(&vm).map(|it| (*it).clone()).unwrap_or_default();
        change(&mut results);
        if self.state.vms.contains_key(&vm) && results != VmResults::default() {
            self.state.vault.results.insert(vm, results);
        }
    }
}
