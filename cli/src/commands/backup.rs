//! `holm backup …`

mod choose;
mod extract;
pub mod recover;
pub(super) mod repository;
mod restore;
mod restore_all;
mod schedule;

use std::time::Duration;

use futures::FutureExt;
use holm_api::backups::{
    Backup, BackupListQuery, BackupStatus, CheckRepository, CreateBackup, DeleteBackupQuery, InheritBackups,
};
use holm_api::{Deleted, Operation};
use hyper::Method;
use serde::Serialize;

use super::Context;
use super::operation::wait::until_succeeded;
use super::vm::power::seconds;
use crate::args::Format;
use crate::args::backups::{Delete, List, OnRepository, Verb};
use crate::args::value::Wait;
use crate::client::path;
use crate::error::Error;
use crate::output;
use crate::output::record::name_among_all;
use crate::output::record::operation::{accepted, summary};

pub async fn run(cx: &Context, verb: Verb) -> Result<(), Error> {
    match verb {
        Verb::Repository(verb) => repository::run(cx, verb).boxed_local().await,
        Verb::Schedule(verb) => schedule::run(cx, verb).boxed_local().await,
        Verb::Create(typed) => {
            let max_pause_s = typed.max_pause.map(|time| seconds("--max-pause", time)).transpose()?;
            let body = CreateBackup {
                repository: typed.target.repository,
                vms: typed.vms,
                all: typed.all,
                max_pause_s,
            };
            begin(cx, "/v1/backups", &body, typed.target.wait).await
        }
        Verb::List(typed) => list(cx, typed).await,
        Verb::Show { backup } => {
            cx.output.one(&cx.client.get::<Backup>(&path::of("backups", &backup, "")?).await?)
        }
        Verb::Status(typed) => {
            cx.list_of_project::<BackupStatus>("/v1/backup-status", &typed, |of| (&of.project, &mut of.name))
                .await
        }
        Verb::Restore(typed) => restore::run(cx, &typed).boxed_local().await,
        Verb::Extract(typed) => extract::run(cx, &typed).boxed_local().await,
        Verb::Drill(typed) => {
            let backup = choose::backup(cx, &typed.backup, typed.target.repository.as_deref()).await?;
            begin(cx, &path::of("backups", &backup.reference(), "/drill")?, &(), typed.target.wait).await
        }
        Verb::Check(typed) => {
            on_repository(
                cx,
                &typed.target,
                "/check",
                &CheckRepository { read_bytes: typed.read, read_all: typed.read_all },
            )
            .await
        }
        Verb::Prune(typed) => on_repository(cx, &typed, "/prune", &()).await,
        Verb::Delete(typed) => delete(cx, &typed).await,
        Verb::Undelete { backup } => {
            let target = path::of("backups", &backup, "/undelete")?;
            let it: Backup = cx.client.write(Method::POST, &target, &(), "holm backup list").await?;
            output::warn(
                it.damage.as_ref().map(|damage| format!("the backup is damaged: {damage}")).as_slice(),
            );
            cx.output.done(&it, &format!("backup {} is back, and stays until you delete it", it.short_id()))
        }
        Verb::Inherit { backup, vm } => {
            let (target, body) = (path::of("backups", &backup, "/inherit")?, InheritBackups { vm });
            let it: Backup = cx.client.write(Method::POST, &target, &body, "holm backup list").await?;
            cx.output.done(&it, &format!("VM {} continues the history of backup {}", body.vm, it.short_id()))
        }
        Verb::Recover(_) => unreachable!("handled without a cluster"),
    }
}

async fn list(cx: &Context, List { vm, repository, all_projects, deleted }: List) -> Result<(), Error> {
    let query = BackupListQuery { vm, repository, all_projects, deleted, ..BackupListQuery::default() };
    let mut backups: Vec<Backup> = cx.client.list("/v1/backups", &query).await?;
    for backup in backups.iter_mut().filter(|_| all_projects && cx.output.format == Format::Table) {
        for name in backup.vm.iter_mut().chain(&mut backup.volume) {
            *name = name_among_all(backup.project.as_deref().unwrap_or_default(), name);
        }
    }
    cx.output.list(&backups)
}

async fn delete(cx: &Context, typed: &Delete) -> Result<(), Error> {
    let target = path::with_query(
        &path::of("backups", &typed.backup, "")?,
        &DeleteBackupQuery { force: typed.force },
        &[],
    );
    let deleted: Deleted = cx.client.write(Method::DELETE, &target, &(), "holm backup list").await?;
    cx.output.done(
        &deleted,
        &format!("backup {} deleted. To free its space now, run `holm backup prune`", typed.backup),
    )
}

async fn on_repository(
    cx: &Context,
    typed: &OnRepository,
    action: &str,
    body: &impl Serialize,
) -> Result<(), Error> {
    let name = choose::repository(cx, typed.repository.as_deref()).await?;
    begin(cx, &path::of("backup-repositories", &name, action)?, body, typed.wait).await
}

/// Begins an operation, and prints its result.
async fn begin(cx: &Context, target: &str, body: &impl Serialize, wait: Wait) -> Result<(), Error> {
    let begun: Operation = cx.client.write(Method::POST, target, body, "holm operation list").await?;
    let Some(limit) = wait.up_to(Duration::MAX) else { return cx.output.done(&begun, &accepted(&begun)) };
    let done = until_succeeded(cx, begun, limit).boxed_local().await?;
    cx.output.done(&done, &summary(&done))
}

/// The time zone that the user typed, or else that of this machine.
pub fn time_zone(typed: Option<&String>) -> Option<String> {
    let variable = || {
        std::env::var("TZ")
            .ok()
            .map(|zone| zone.trim_start_matches(':').to_owned())
            .filter(|zone| !zone.is_empty())
    };
    let link = || std::fs::read_link("/etc/localtime").ok().map(|path| path.display().to_string());
    let name = |zone: String| zone.rsplit_once("zoneinfo/").map_or(zone.clone(), |(_, name)| name.to_owned());
    typed.cloned().or_else(|| variable().or_else(link).map(name).filter(|zone| !zone.starts_with('/')))
}
