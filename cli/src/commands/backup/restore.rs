//! `holm backup restore`: has the cluster choose a backup and restore it.

use holm_api::backups::{Backup, BackupChoiceQuery, RestoreBackup};
use holm_api::{Operation, Vm};
use hyper::Method;

use super::{choose, restore_all};
use crate::args::backups::Restore;
use crate::client::path;
use crate::commands::Context;
use crate::commands::operation::wait::until_succeeded_within;
use crate::commands::vm::restore::from_repository;
use crate::error::Error;
use crate::output::record::operation::{accepted, summary};

pub async fn run(cx: &Context, typed: &Restore) -> Result<(), Error> {
    let Some(word) = &typed.backup else { return Box::pin(restore_all::run(cx, typed)).await };
    let Restore { replace_disk, stop, off, salvage, .. } = *typed;
    let query = BackupChoiceQuery { repository: typed.repository.clone(), salvage, replace_disk };
    let mut backup = choose::request(cx, word, query).await?;
    let is_id = word.len() >= 8
        && backup.id.starts_with(&word.rsplit(':').next().unwrap_or(word).to_ascii_lowercase());
    let mut name = typed.name.clone();
    // A VM that was renamed since the backup, or restored in another project, is still the one that the user means.
    if !is_id
        && backup.volume.is_none()
        && let Some(vm) = cx.client.find::<Vm>(&path::of("vms", word, "")?).await?
    {
        (name, backup.project) = (name.or(Some(vm.name)), Some(vm.project));
    }
    let (node, only_disks) = (typed.node.clone(), typed.only_disks.clone());
    let options = RestoreBackup {
        name,
        replace_disk,
        only_disks,
        stop,
        node,
        off,
        salvage,
        ..RestoreBackup::default()
    };
    if backup.volume.is_some() {
        return Box::pin(volume(cx, &backup, options, typed)).await;
    }
    Box::pin(from_repository(cx, &backup, &options, typed.wait)).await
}

async fn volume(cx: &Context, backup: &Backup, options: RestoreBackup, typed: &Restore) -> Result<(), Error> {
    let project = if cx.is_project_chosen { Some(cx.project.clone()) } else { backup.project.clone() };
    let (target, body) =
        (path::of("backups", &backup.reference(), "/restore")?, RestoreBackup { project, ..options });
    let begun: Operation = cx.client.write(Method::POST, &target, &body, "holm operation list").await?;
    let Some(limit) = typed.wait.limit() else { return cx.output.done(&begun, &accepted(&begun)) };
    let done =
        Box::pin(until_succeeded_within(cx, begun, |wait, limit| wait.stalled_after(limit), limit)).await?;
    cx.output.done(&done, &summary(&done))
}
