//! `holm backup schedule …`

use holm_api::backups::{
    BackupRepository, BackupSchedule, CreateBackupSchedule, PatchBackupSchedule, Retention,
};
use holm_api::{Deleted, ListQuery, Operation};
use hyper::Method;

use super::{begin, time_zone};
use crate::args::backups::schedule::{Create, Set, Verb};
use crate::client::path;
use crate::commands::Context;
use crate::commands::vm::power::seconds;
use crate::error::Error;
use crate::output;
use crate::output::record::backups::{hours, kept, scope, times};
use crate::output::record::operation::summary;

const COLLECTION: &str = "backup-schedules";
const LOOK: &str = "holm backup schedule list";

pub async fn run(cx: &Context, verb: Verb) -> Result<(), Error> {
    match verb {
        Verb::Create(typed) => create(cx, *typed).await,
        Verb::Set(typed) => set(cx, *typed).await,
        Verb::List => cx
            .output
            .list(&cx.client.list::<BackupSchedule>("/v1/backup-schedules", &ListQuery::default()).await?),
        Verb::Show { schedule } => show(cx, &schedule).await,
        Verb::Run { schedule, wait } => {
            begin(cx, &path::of(COLLECTION, &schedule, "/run")?, &(), wait).await?;
            if let Err(error) = Box::pin(warn_of_problems(cx, &schedule)).await {
                output::note(&format!("warning: cannot read the state of the repository: {error}"));
            }
            Ok(())
        }
        Verb::Delete { schedule } => {
            let deleted: Deleted =
                cx.client.write(Method::DELETE, &path::of(COLLECTION, &schedule, "")?, &(), LOOK).await?;
            cx.output.done(
                &deleted,
                &format!("schedule {schedule} deleted. Its backups stay until you delete them"),
            )
        }
    }
}

async fn create(cx: &Context, typed: Create) -> Result<(), Error> {
    let numbers = [typed.keep_last, typed.keep_daily, typed.keep_weekly, typed.keep_monthly];
    let [last, daily, weekly, monthly] = numbers.map(Option::unwrap_or_default);
    let drill_every_s = typed.drill_every.map(|time| seconds("--drill-every", time)).transpose()?;
    let body = CreateBackupSchedule {
        name: typed.name,
        repository: typed.repository,
        at: typed.at,
        time_zone: time_zone(typed.time_zone.as_ref()),
        project: typed.only_project,
        vms: typed.vms,
        keep: numbers.iter().any(Option::is_some).then_some(Retention { last, daily, weekly, monthly }),
        max_pause_s: typed.max_pause.map(|time| seconds("--max-pause", time)).transpose()?,
        check_bytes: typed.check_read,
        drill_every_s: drill_every_s.or(typed.no_drills.then_some(0)),
        replace: typed.replace,
    };
    let old: Option<BackupSchedule> = match body.replace {
        true => cx.client.find(&path::of(COLLECTION, &body.name, "")?).await?,
        false => None,
    };
    old.iter()
        .filter(|_| body.keep.is_some())
        .try_for_each(|old| refuse_omitted_number(numbers, old.keep))?;
    let it: BackupSchedule = cx.client.write(Method::POST, "/v1/backup-schedules", &body, LOOK).await?;
    report(cx, it, old).await
}

async fn set(cx: &Context, typed: Set) -> Result<(), Error> {
    let drill_every_s = typed.drill_every.map(|time| seconds("--drill-every", time)).transpose()?;
    let body = PatchBackupSchedule {
        repository: typed.repository,
        at: Some(typed.at).filter(|times| !times.is_empty()),
        time_zone: typed.time_zone,
        vms: Some(typed.vms).filter(|vms| typed.all_vms || typed.only_project.is_some() || !vms.is_empty()),
        project: typed.only_project.or(typed.all_vms.then(String::new)),
        keep_last: typed.keep_last,
        keep_daily: typed.keep_daily,
        keep_weekly: typed.keep_weekly,
        keep_monthly: typed.keep_monthly,
        max_pause_s: typed.max_pause.map(|time| seconds("--max-pause", time)).transpose()?,
        check_bytes: typed.check_read,
        drill_every_s: drill_every_s.or(typed.no_drills.then_some(0)),
    };
    if body == PatchBackupSchedule::default() {
        return Err(Error::usage("no setting was given", "add an option, for example `--at 03:00`"));
    }
    let target = path::of(COLLECTION, &typed.name, "")?;
    let old = cx.client.find(&target).await?;
    report(cx, cx.client.write(Method::PATCH, &target, &body, LOOK).await?, old).await
}

async fn report(cx: &Context, it: BackupSchedule, old: Option<BackupSchedule>) -> Result<(), Error> {
    output::warn(&it.warnings);
    let before = old.filter(|old| it.keep.keeps_less_than(old.keep)).map(|old| kept(old.keep));
    let before = before.map(|old| format!(" It kept {old}, so the other backups expire in its next run."));
    let repository: BackupRepository =
        cx.client.get(&path::of("backup-repositories", &it.repository, "")?).await?;
    let window = repository
        .window
        .as_ref()
        .map(|_| format!(" It works only within the repository's window, {}.", hours(&repository)));
    let (name, at, keep, vms, window) =
        (&it.name, times(&it), kept(it.keep), scope(&it), window.unwrap_or_default());
    let before = before.unwrap_or_default();
    cx.output.done(
        &it,
        &format!("schedule {name} runs at {at}, and keeps {keep}.{before} VMs: {vms}.{window} To run it now, use `holm backup schedule run {name}`"),
    )
}

/// A run succeeds even while the repository's checks fail.
async fn warn_of_problems(cx: &Context, schedule: &str) -> Result<(), Error> {
    let it: BackupSchedule = cx.client.get(&path::of(COLLECTION, schedule, "")?).await?;
    let repository: BackupRepository =
        cx.client.get(&path::of("backup-repositories", &it.repository, "")?).await?;
    output::warn(&repository.problems);
    Ok(())
}

/// An omitted option stands for 0, which would let the backups expire that the replaced schedule has kept with it.
fn refuse_omitted_number(typed: [Option<u32>; 4], old: Retention) -> Result<(), Error> {
    let options =
        [("last", old.last), ("daily", old.daily), ("weekly", old.weekly), ("monthly", old.monthly)];
    match options.into_iter().zip(typed).find(|((_, kept), typed)| *kept > 0 && typed.is_none()) {
        Some(((option, kept), _)) => Err(Error::Failed {
            detail: format!("the schedule has --keep-{option} {kept}, and these backups would expire"),
            hint: Some(format!(
                "add `--keep-{option} {kept}` to keep them, or `--keep-{option} 0` to give them up"
            )),
        }),
        None => Ok(()),
    }
}

async fn show(cx: &Context, name: &str) -> Result<(), Error> {
    let schedule: BackupSchedule = cx.client.get(&path::of(COLLECTION, name, "")?).await?;
    cx.output.one(&schedule)?;
    if let Some(id) = schedule.last_run
        && let Some(run) = cx.client.find::<Operation>(&path::of("operations", &id.to_string(), "")?).await?
    {
        cx.output.tell(&summary(&run));
    }
    Ok(())
}
