//! Creates, changes, deletes and runs schedules.

use holm_api::backups::{CreateBackupSchedule, PatchBackupSchedule};
use holm_model::State;
use holm_model::access::AccessRole;
use holm_model::backup::{Retention, Schedule, ScheduleSettings};
use holm_model::command::{BackupChange, ScheduleCause};
use holm_model::reply::Kind;
use holm_node_base::app::App;

use super::catalog::{find_local_vm, max_pause_s};
use super::{CHECK_BYTES, calendar, choose_repository, command, render};
use crate::{Accepted, Basis, Failure, Intent, Result, checked_name, perform};

pub const KEEP: Retention = Retention { last: 0, daily: 14, weekly: 0, monthly: 6 };
pub const DRILL_EVERY_S: u32 = 7 * 86_400;
const DRILL_EVERY_S_MIN: u32 = 3_600;
const CHECK_BYTES_MIN: u64 = 1 << 20;

pub async fn create(app: &App, intent: &Intent, body: &CreateBackupSchedule) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    checked_name(&body.name)?;

    let created = perform(&app.raft, intent, Basis::Fresh, |state| {
        let settings = settings(state, intent, body)?;
        let present = state.vault.schedules.get(&body.name).filter(|_| body.replace && body.keep.is_none());
        if present.is_some_and(|it| KEEP.keeps_less_than(it.settings.keep)) {
            let detail =
                format!("schedule `{}` keeps more backups than the default, which would expire", body.name);
            return Err(Failure::new(holm_api::Code::WrongState, detail).hint(format!(
                "state how many backups to keep, or change only some settings with `holm backup schedule set {}`",
                body.name
            )));
        }
        let repository = choose_repository(state, body.repository.as_deref())?.id;
        Ok(command(BackupChange::PutSchedule {
            name: body.name.clone(),
            repository,
            settings,
            replace: body.replace,
        }))
    });
    created.await.map_err(|failure| match failure.code {
        holm_api::Code::NameTaken => failure.hint(
            "change the schedule with `holm backup schedule set`, or repeat the command with --replace",
        ),
        _ => failure,
    })
}

pub async fn update(app: &App, intent: &Intent, name: &str, patch: &PatchBackupSchedule) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    perform(&app.raft, intent, Basis::Fresh, |state| {
        let present = find(state, name)?;
        let body = patched(state, present, patch.clone());
        Ok(command(BackupChange::ChangeSchedule {
            repository: choose_repository(state, body.repository.as_deref())?.id,
            settings: settings(state, intent, &body)?,
            expected: intent.expected.unwrap_or(present.revision),
            name: body.name,
        }))
    })
    .await
}

fn patched(state: &State, present: &Schedule, patch: PatchBackupSchedule) -> CreateBackupSchedule {
    let old = render::schedule(state, present);
    CreateBackupSchedule {
        name: old.name,
        repository: patch.repository.or(Some(old.repository)),
        at: patch.at.unwrap_or(old.at),
        time_zone: patch.time_zone.or(Some(old.time_zone)),
        project: patch.project.or(old.project).filter(|name| !name.is_empty()),
        vms: patch.vms.unwrap_or_else(|| present.settings.vms.iter().map(ToString::to_string).collect()),
        keep: Some(Retention {
            last: patch.keep_last.unwrap_or(old.keep.last),
            daily: patch.keep_daily.unwrap_or(old.keep.daily),
            weekly: patch.keep_weekly.unwrap_or(old.keep.weekly),
            monthly: patch.keep_monthly.unwrap_or(old.keep.monthly),
        }),
        max_pause_s: patch.max_pause_s.or(Some(old.max_pause_s)),
        check_bytes: patch.check_bytes.or(Some(old.check_bytes)),
        drill_every_s: patch.drill_every_s.or(Some(old.drill_every_s)),
        replace: true,
    }
}

fn settings(state: &State, intent: &Intent, body: &CreateBackupSchedule) -> Result<ScheduleSettings> {
    // A number without its unit gives such values.
    if body.drill_every_s.is_some_and(|time| (1..DRILL_EVERY_S_MIN).contains(&time)) {
        return Err(Failure::invalid("drill_every_s", "must be at least an hour"));
    }
    if body.check_bytes.is_some_and(|bytes| bytes < CHECK_BYTES_MIN) {
        return Err(Failure::invalid("check_bytes", "must be at least 1 MiB"));
    }
    if let Some(name) = body.project.as_ref().filter(|name| !state.has_project(name)) {
        return Err(Failure::unknown_reference("project", Kind::Project, name));
    }
    let project =
        body.project.as_ref().map_or_else(|| intent.project.clone(), |name| intent.project.of_record(name));
    // A schedule keeps the id of a deleted VM, and a changed schedule may do so too.
    let present = state.vault.schedules.get(&body.name).filter(|_| body.replace);
    let find_vm = |name: &String| {
        let known = present.and_then(|it| it.settings.vms.iter().find(|id| id.to_string() == *name));
        known.map_or_else(|| find_local_vm(state, &project, name), |id| Ok(*id))
    };
    Ok(ScheduleSettings {
        at_minutes: body.at.iter().map(|time| calendar::parse_minute("at", time)).collect::<Result<_>>()?,
        time_zone: calendar::checked_zone(body.time_zone.as_deref())?,
        project: body.project.clone(),
        vms: body.vms.iter().map(find_vm).collect::<Result<_>>()?,
        keep: body.keep.unwrap_or(KEEP),
        max_pause_s: max_pause_s(body.max_pause_s)?,
        check_bytes: body.check_bytes.unwrap_or(CHECK_BYTES),
        drill_every_s: body.drill_every_s.unwrap_or(DRILL_EVERY_S),
    })
}

pub fn find<'a>(state: &'a State, name: &str) -> Result<&'a Schedule> {
    state.vault.schedules.get(name).ok_or_else(|| Failure::not_found(Kind::BackupSchedule, name))
}

pub async fn delete(app: &App, intent: &Intent, name: &str) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    perform(&app.raft, intent, Basis::Names, |state| {
        Ok(command(BackupChange::DeleteSchedule {
            name: find(state, name)?.name.clone(),
            expected: intent.expected,
        }))
    })
    .await
}

/// Begins a run now. It counts for the retention, and does not replace the next planned run.
pub async fn run(app: &App, intent: &Intent, name: &str) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    perform(&app.raft, intent, Basis::Names, |state| {
        let date = calendar::date(app.raft.now(), &find(state, name)?.settings.time_zone);
        Ok(command(BackupChange::RunSchedule { name: name.to_owned(), cause: ScheduleCause::Request, date }))
    })
    .await
}
