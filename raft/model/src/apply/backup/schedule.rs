//! Schedules: their settings, their runs, and the work that follows a run.

use super::repository::MINUTES_OF_DAY;
use crate::apply::context::{Cx, check_expected, invalid, not_found, wrong_state};
use crate::command::{BackupRequest, ScheduleCause};
use crate::records::backup::{
    Date, KEEP_MAX, NAMED_VMS_MAX, Retention, Retry, Run, SCHEDULES_MAX, Save, Schedule, ScheduleSettings,
    TIMES_MAX, Task,
};
use crate::rules::backups::{drill_candidate, lineage, runs};
use crate::rules::retention::expired;
use crate::values::id::{RepositoryId, Revision, VmId};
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
                (Schedule { settings, revision: self.revision, ..old.clone() }, "replaced")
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
                    created_at: self.at,
                    revision: self.revision,
                };
                (schedule, if old.is_some() { "replaced" } else { "created" })
            }
        };
        self.state.vault.schedules.insert(name.to_owned(), schedule);
        self.event(Kind::BackupSchedule, name, name, what, "");
        Ok(Outcome::BackupSchedule(name.to_owned()))
    }

    pub(super) fn delete_schedule(
        &mut self,
        name: &str,
        expected: Option<Revision>,
    ) -> Result<Outcome, Reason> {
        let schedule =
            self.state.vault.schedules.get(name).ok_or_else(|| not_found(Kind::BackupSchedule, name))?;
        check_expected(expected, schedule.revision)?;
        self.state.vault.schedules.remove(name);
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
        self.check_may_begin(schedule.repository, true)?;
        if let Some(running) =
            schedule.last_run.filter(|id| self.state.operations.get(id).is_some_and(|it| it.is_running()))
        {
            return Err(wrong_state(codes::backup_schedule_running(&name, &running)));
        }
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
        save.date = Some(date).filter(|_| !std::mem::take(&mut schedule.doubts_clock));
        save.max_pause_s = schedule.settings.max_pause_s;
        let run = run_of(&schedule, cause == ScheduleCause::Request, Task::Save(save));
        let id = self.begin_backup_run(run, None);
        self.state.vault.schedules.insert(name.to_owned(), Schedule { last_run: Some(id), ..schedule });
        Ok(Outcome::Operation(id))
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

    /// Applies the retention of the run's schedule to one VM, or to the cluster state.
    pub(super) fn expire_backups(&mut self, run: &Run, vm: Option<VmId>) {
        let Some(schedule) = self.schedule_of(run) else { return };
        let vms: Vec<Option<VmId>> = vm.map_or(vec![None], |vm| lineage(self.state, vm).map(Some).collect());
        let backups = self.state.vault.in_repository(run.repository);
        let series =
            backups.filter(|it| it.content.schedule == run.schedule && vms.contains(&it.vm())).collect();
        for id in expired(series, schedule.settings.keep) {
            self.forget_backup(run.repository, id, "expired");
        }
    }

    /// Plans a retry if the run has left work, and a check if it has reached the store.
    pub(super) fn after_scheduled_save(&mut self, run: &Run, save: &Save) {
        let Some(mut schedule) = self.schedule_of(run) else { return };
        if !save.failed.is_empty() || !save.has_saved_state {
            let at = self.at.after_ms(RETRY_MS << save.earlier_failures.min(4));
            let failures = save.earlier_failures.saturating_add(1);
            schedule.retry = Some(Retry { vms: save.failed.iter().copied().collect(), at, failures });
        }
        if save.has_saved_state {
            schedule.completed_at = Some(self.at);
            if save.earlier_failures == 0 || save.saved_vms > 0 {
                let check = Task::Check { read_bytes: schedule.settings.check_bytes, suspect: None };
                self.follow_up(run_of(&schedule, run.is_requested, check));
            }
        }
        self.state.vault.schedules.insert(schedule.name.clone(), schedule);
    }

    /// Begins the prune and the drill that are due.
    pub(super) fn after_scheduled_check(&mut self, run: &Run) {
        let Some(mut schedule) = self.schedule_of(run) else { return };
        let it = self.repository_mut(run.repository);
        let has_problem = it.problems.check.is_some() || it.problems.prune.is_some();
        if has_problem
            || !it.forgotten.is_empty()
            || !it.damaged_packs.is_empty()
            || it.indexes.len() > INDEXES_MANY
        {
            self.follow_up(run_of(&schedule, run.is_requested, Task::Prune));
        }
        let every_ms = u64::from(schedule.settings.drill_every_s) * 1_000;
        let is_due = every_ms > 0
            && schedule.drilled_at.is_none_or(|at| self.at.since_ms(at) + DRILL_TOLERANCE_MS >= every_ms);
        let Some(backup) = drill_candidate(self.state, &schedule).filter(|_| is_due).map(|backup| backup.id)
        else {
            return;
        };
        if let Ok((task, _)) = self.requested_task(run.repository, &BackupRequest::Drill { backup }) {
            self.follow_up(run_of(&schedule, run.is_requested, task));
            schedule.drilled_at = Some(self.at);
            self.state.vault.schedules.insert(schedule.name.clone(), schedule);
        }
    }

    /// Begins `run`, unless work of its kind is already waiting.
    fn follow_up(&mut self, run: Run) {
        let is_waiting =
            runs(self.state, run.repository).any(|(_, other)| other.task.kind() == run.task.kind());
        if !is_waiting && self.check_may_begin(run.repository, true).is_ok() {
            self.begin_backup_run(run, None);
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
