//! `holm backup restore`: has the cluster choose a backup and restore it.

use holm_api::Vm;
use holm_api::backups::{BackupChoiceQuery, RestoreBackup};

use super::{choose, restore_all};
use crate::args::backups::Restore;
use crate::client::path;
use crate::commands::Context;
use crate::commands::vm::restore::from_repository;
use crate::error::Error;

pub async fn run(cx: &Context, typed: &Restore) -> Result<(), Error> {
    let Some(word) = &typed.backup else { return Box::pin(restore_all::run(cx, typed)).await };
    let Restore { replace_disk, stop, off, salvage, .. } = *typed;
    let query = BackupChoiceQuery { repository: typed.repository.clone(), salvage, replace_disk };
    let mut backup = choose::request(cx, word, query).await?;
    let is_id = word.len() >= 8
        && backup.id.starts_with(&word.rsplit(':').next().unwrap_or(word).to_ascii_lowercase());
    let mut name = typed.name.clone();
    // A VM that was renamed since the backup, or restored in another project, is still the one that the user means.
    if !is_id && let Some(vm) = cx.client.find::<Vm>(&path::of("vms", word, "")?).await? {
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
    Box::pin(from_repository(cx, &backup, &options, typed.wait)).await
}
