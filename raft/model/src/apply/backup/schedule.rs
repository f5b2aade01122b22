//! Schedules: their settings, their runs, and the work that follows a run.

use std::collections::BTreeMap;

use super::repository::MINUTES_OF_DAY;
use super::run::omit;
use crate::apply::context::{Cx, check_expected, invalid, not_found, wrong_state};
use crate::command::{BackupRequest, ScheduleCause};
use crate::records::backup::{
    Date, Item, KEEP_MAX, NAMED_VMS_MAX, Retention, Retry, Run, SCHEDULES_MAX, Save, Schedule,
    ScheduleSettings, TIMES_MAX, Task,
};
use crate::records::operation::{OperationResult, Work};
use crate::rules::backups::{drill_candidate, gives_way, running_run, runs};
use crate::values::id::{OperationId, RepositoryId, Revision};
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::{codes, limits};

/// The delay before a failed run is repeated. It doubles up to sixteen times this value.
const RETRY_MS: u64 = 15 * 60_000;
/// With more index files, a prune is worthwhile even if it frees nothing.
const INDEXES_MANY: usize = 200;
/// A drill that is due a little after a run does not wait for the next run.
const DRILL_TOLERANCE_MS: u64 = 12 * 3_600_000;

impl Cx<'_> {
    pub(super) fn put_schedule(
        &mut self,
        name: &str,
        repository: RepositoryId,
        settings: &ScheduleSettings,
        replace: bool,
    ) -> Result<Outcome, Reason> {
        limits::name("name", name)?;
        self.check_writable(repository)?;
        check_settings(settings)?;
        if let Some(project) = settings.project.as_ref().filter(|project| !self.state.has_project(project)) {
            return Err(not_found(Kind::Project, project));
        }
        let (schedules, settings) = (&self.state.vault.schedules, settings.clone());
        let (schedule, what) = match schedules.get(name) {
            Some(_) if !replace => {
                return Err(Reason::NameTaken { kind: Kind::BackupSchedule, name: name.to_owned() });
            }
            Some(old) if old.repository == repository => {
                let names =
                    old.names.clone().into_iter().filter(|(_, vm)| settings.vms.contains(vm)).collect();
                (Schedule { settings, names, revision: self.revision, ..old.clone() }, "replaced")
            }
            None if schedules.len() >= SCHEDULES_MAX => {
                return Err(Reason::Limit { message: codes::too_many_backup_schedules(&SCHEDULES_MAX) });
            }
            old => {
                let schedule = Schedule {
                    name: name.to_owned(),
                    repository,
                    settings,
                    last_slot: self.at,
                    doubts_clock: false,
                    last_run: None,
                    completed_at: None,
                    retry: None,
                    drilled_at: None,
                    names: Default::default(),
                    created_at: self.at,
                    revision: self.revision,
                };
                (schedule, if old.is_some() { "replaced" } else { "created" })
            }
        };
        let vms = schedule.settings.vms.clone();
        self.state.vault.schedules.insert(name.to_owned(), schedule);
        vms.into_iter().for_each(|vm| self.follow_in_schedules(vm));
        self.event(Kind::BackupSchedule, name, name, what, "");
        Ok(Outcome::BackupSchedule(name.to_owned()))
    }

    pub(super) fn unchanged_schedule(
        &self,
        name: &str,
        expected: Option<Revision>,
    ) -> Result<&Schedule, Reason> {
        let schedule =
            self.state.vault.schedules.get(name).ok_or_else(|| not_found(Kind::BackupSchedule, name))?;
        check_expected(expected, schedule.revision)?;
        Ok(schedule)
    }

    pub(super) fn delete_schedule(
        &mut self,
        name: &str,
        expected: Option<Revision>,
    ) -> Result<Outcome, Reason> {
        let repository = self.unchanged_schedule(name, expected)?.repository;
        self.state.vault.schedules.remove(name);
        // No later run would clear them.
        if self.state.vault.schedules_of(repository).next().is_none() {
            self.repository_mut(repository).problems.backup = None;
            self.clear_vm_failures(repository);
        }
        self.event(Kind::BackupSchedule, name, name, "deleted", "");
        Ok(Outcome::BackupSchedule(name.to_owned()))
    }

    pub(super) fn run_schedule(
        &mut self,
        name: &str,
        cause: ScheduleCause,
        date: Date,
    ) -> Result<Outcome, Reason> {
        let schedule =
            self.state.vault.schedules.get(name).ok_or_else(|| not_found(Kind::BackupSchedule, name))?;
        let mut schedule = schedule.clone();
        self.check_writable(schedule.repository)?;
        let running = running_run(self.state, &schedule);
        let is_slot = matches!(cause, ScheduleCause::Slot(_));
        if let Some(running) = running.filter(|run| !(is_slot && gives_way(run, self.at))) {
            return Err(wrong_state(codes::backup_schedule_running(&name, &running.id)));
        }
        let running = running.map(|operation| operation.id);
        let mut save = match (cause, schedule.retry.take()) {
            (ScheduleCause::Slot(slot), _) if schedule.last_slot < slot && slot <= self.at => {
                schedule.last_slot = slot;
                self.save_of_all(Some(&schedule.settings))
            }
            (ScheduleCause::Request, _) => self.save_of_all(Some(&schedule.settings)),
            (ScheduleCause::Retry, Some(retry)) if retry.at <= self.at => {
                Save { earlier_failures: retry.failures, ..super::run::save_of(retry.vms, true) }
            }
            (ScheduleCause::Slot(_) | ScheduleCause::Retry, _) => return Err(Reason::StaleReport),
        };
        if let Some(id) = running {
            self.take_over_run(id, &mut schedule, &mut save);
        }
        save.date = (!std::mem::take(&mut schedule.doubts_clock)).then_some(date);
        save.max_pause_s = schedule.settings.max_pause_s;
        let run = run_of(&schedule, cause == ScheduleCause::Request, Task::Save(save));
        let id = self.begin_backup_run(run, None);
        self.state.vault.schedules.insert(name.to_owned(), Schedule { last_run: Some(id), ..schedule });
        Ok(Outcome::Operation(id))
    }

    /// Ends a run that is still at work. Its remaining VMs come last in `next`, and keep the data that they have uploaded.
    fn take_over_run(&mut self, id: OperationId, schedule: &mut Schedule, next: &mut Save) {
        let Some(mut run) = self.state.operations[&id].backup_run().cloned() else { return };
        let Task::Save(mut save) = run.task.clone() else { return };
        let mut remaining: Vec<Item> = std::mem::take(&mut save.pending).into_iter().collect();
        if run.turn.is_some() {
            remaining.rotate_left(1);
        }
        for item in &remaining {
            let volume =
                self.name_of_saved_volume(&save, item.vm).map(|it| codes::omitted_unsaved_volume(&it));
            let omission = volume.or(item.vm.map(|vm| codes::omitted_unfinished_vm(&self.name_of_saved(vm))));
            omit(&mut save, omission.unwrap_or_else(codes::omitted_state_for_store), true);
        }
        let places: BTreeMap<_, usize> = remaining.iter().filter_map(|item| item.vm).zip(1..).collect();
        let mut pending: Vec<Item> = next.pending.iter().copied().collect();
        pending.sort_by_key(|item| item.vm.and_then(|vm| places.get(&vm)));
        next.pending = pending.into();
        self.check_after(schedule, run.is_requested, &save);
        run.task = Task::Save(save);
        self.change_operation(id).work = Work::Backup(Box::new(run));
        self.end_backup_run(id, OperationResult::Failed { reason: String::new() });
    }

    /// The schedule of a run, unless it was deleted or moved to another repository.
    fn schedule_of(&self, run: &Run) -> Option<Schedule> {
        self.state
            .vault
            .schedules
            .get(run.schedule.as_ref()?)
            .filter(|it| it.repository == run.repository)
            .cloned()
    }

    /// Plans a retry if the run has left work, and a check if it has reached the store.
    pub(super) fn after_scheduled_save(&mut self, run: &Run, save: &Save) {
        let Some(mut schedule) = self.schedule_of(run) else { return };
        if !save.failed.is_empty() || !save.has_saved_state {
            let at = self.at.after_ms(RETRY_MS << save.earlier_failures.min(4));
            let failures = save.earlier_failures.saturating_add(1);
            schedule.retry = Some(Retry { vms: save.failed.iter().copied().collect(), at, failures });
        }
        self.check_after(&mut schedule, run.is_requested, save);
        self.state.vault.schedules.insert(schedule.name.clone(), schedule);
    }

    fn check_after(&mut self, schedule: &mut Schedule, is_requested: bool, save: &Save) {
        if save.has_saved_state {
            schedule.completed_at = Some(self.at);
            if save.earlier_failures == 0 || save.saved_vms > 0 || save.saved_volumes > 0 {
                let check = Task::Check { read_bytes: schedule.settings.check_bytes, suspect: None };
                self.follow_up(run_of(schedule, is_requested, check), None);
            }
        }
    }

    /// Applies the retention, and begins the prune and the drill that are due.
    pub(super) fn after_scheduled_check(&mut self, run: &Run) {
        let Some(mut schedule) = self.schedule_of(run) else { return };
        self.expire_backups(&schedule);
        self.forget_misdated_drills();
        let it = self.repository_mut(run.repository);
        let has_problem = it.problems.check.is_some() || it.problems.prune.is_some();
        let has_work =
            !it.forgotten.is_empty() || !it.damaged_packs.is_empty() || it.indexes.len() > INDEXES_MANY;
        if (has_problem || has_work) && !it.problems.is_ahead {
            self.follow_up(run_of(&schedule, run.is_requested, Task::Prune), None);
        }
        let every_ms = u64::from(schedule.settings.drill_every_s) * 1_000;
        let is_due = every_ms > 0
            && schedule.drilled_at.is_none_or(|at| self.at.since_ms(at) + DRILL_TOLERANCE_MS >= every_ms);
        let Some(backup) = drill_candidate(self.state, &schedule).filter(|_| is_due).map(|backup| backup.id)
        else {
            return;
        };
        if let Ok((task, project)) = self.requested_task(run.repository, &BackupRequest::Drill { backup }) {
            self.follow_up(run_of(&schedule, run.is_requested, task), project);
            schedule.drilled_at = Some(self.at);
            self.state.vault.schedules.insert(schedule.name.clone(), schedule);
        }
    }

    /// Begins `run`, unless such work of its schedule is already waiting.
    fn follow_up(&mut self, run: Run, project: Option<String>) {
        let is_same = |other: &Run| other.task.kind() == run.task.kind() && other.schedule == run.schedule;
        if !runs(self.state, run.repository).any(|(_, other)| is_same(other))
            && self.check_writable(run.repository).is_ok()
        {
            self.begin_backup_run(Run { is_cluster_wide: project.is_none(), ..run }, project);
        }
    }
}

fn run_of(schedule: &Schedule, is_requested: bool, task: Task) -> Run {
    let (repository, schedule) = (schedule.repository, Some(schedule.name.clone()));
    Run {
        repository,
        schedule,
        is_requested,
        is_cluster_wide: true,
        task,
        turn: None,
        summary: String::new(),
    }
}

fn check_settings(settings: &ScheduleSettings) -> Result<(), Reason> {
    let ScheduleSettings { at_minutes, time_zone, vms, keep, .. } = settings;
    if !(1..=TIMES_MAX).contains(&at_minutes.len())
        || at_minutes.iter().any(|minute| *minute >= MINUTES_OF_DAY)
    {
        return Err(invalid("at", codes::backup_times(&TIMES_MAX)));
    }
    limits::text("time_zone", time_zone, limits::NAME_MAX)?;
    if vms.len() > NAMED_VMS_MAX {
        return Err(invalid("vms", codes::too_many_entries(&vms.len(), &NAMED_VMS_MAX)));
    }
    let Retention { last, daily, weekly, monthly } = *keep;
    match [last, daily, weekly, monthly].into_iter().max() {
        Some(1..=KEEP_MAX) => Ok(()),
        _ => Err(invalid("keep", codes::backup_retention(&KEEP_MAX))),
    }
}
