//! `holm vm restore`: chooses a backup in a folder, sends its record, its images and its disks, and waits.
//!
//! The cluster plans and completes the restore. It also recognises a repeated request, and continues the same operation.

mod abandon;
mod choose;
mod disk;
mod follow;
mod images;
mod old_cluster;
mod source;

use std::path::Path;
use std::time::Instant;

use holm_api::backups::{Backup, PLACE_PREFIX, RestoreBackup};
use holm_api::restores::{CreateRestore, RestorePlan, RestoreUpload};
use holm_api::{Code, Operation, Vm};
use hyper::Method;

use self::choose::Destination;
use self::source::Source;
use crate::args::value::BoundedWait;
use crate::args::vm_backup::Restore;
use crate::client::path;
use crate::commands::Context;
use crate::commands::vm::backup::catalog::Entry;
use crate::error::Error;
use crate::output::{self, Output};

const LOOK: &str = "holm operation list";

pub async fn run(cx: &Context, typed: &Restore) -> Result<(), Error> {
    if let Some(vm) = &typed.abandon {
        return Box::pin(abandon::run(cx, vm)).await;
    }
    let from = typed.from.as_deref().expect("the parser requires a backup without --abandon");
    let Restore { replace_disk, off, from_vm, .. } = *typed;
    let (name, node, only_disks) = (typed.name.clone(), typed.node.clone(), typed.only_disks.clone());
    let options =
        RestoreBackup { name, node, replace_disk, only_disks, off, from_vm, ..RestoreBackup::default() };
    if let Some(reference) = from.strip_prefix(PLACE_PREFIX).filter(|_| !Path::new(from).exists()) {
        let backup: Backup = cx.client.get(&path::of("backups", reference, "")?).await?;
        return Box::pin(from_repository(cx, &backup, &options, typed.wait)).await;
    }
    let source = Source::open(cx, from, typed.passphrase_file.clone()).await?;
    let cx = &in_project(cx, &source.newest().project);
    Box::pin(from_files(cx, typed, &source, options)).await.map_err(|error| explained(cx, error))
}

/// Has the cluster restore a backup of one of its repositories.
pub async fn from_repository(
    cx: &Context,
    backup: &Backup,
    options: &RestoreBackup,
    wait: BoundedWait,
) -> Result<(), Error> {
    let (cx, started) = (&in_project(cx, backup.project.as_ref().unwrap_or(&cx.project)), Instant::now());
    let target = path::of("backups", &backup.reference(), "/restore")?;
    let begun = cx.client.for_store().write(Method::POST, &target, options, LOOK).await;
    let operation: Operation = begun.map_err(|error| explained(cx, error))?;
    let followed = Box::pin(async {
        follow::announce(&operation);
        let Some(limit) = wait.limit() else { return follow::report_begun(cx, &operation).await };
        Box::pin(follow::until_placed(cx, &operation, limit)).await?;
        let vm = Box::pin(follow::until_done(cx, &operation, limit)).await?;
        follow::report(cx, &vm, follow::taken_at(&operation), started)
    });
    follow::unless_interrupted(cx, &operation, followed).await
}

async fn from_files(
    cx: &Context,
    typed: &Restore,
    source: &Source,
    mut options: RestoreBackup,
) -> Result<(), Error> {
    let (started, here) = (Instant::now(), Destination::read(cx).await?);
    let name = typed.name.as_ref().unwrap_or(&source.newest().vm.name);
    let present: Option<Box<Vm>> = cx.client.find(&path::of("vms", name, "")?).await?;
    let entry = choose::entry(source, &here, typed, present.as_deref())?;
    // The VM's cluster knows it without `@CELL`.
    if let Some(vm) = present.as_ref().filter(|_| typed.replace_disk && name.contains('@')) {
        options.name = Some(vm.name.clone());
    }
    let (record, body) = (&entry.kept.backup, request(source, entry, options));
    let in_cell = present.as_ref().is_some_and(|vm| vm.cell.is_some()) && typed.replace_disk;
    let target = if in_cell { path::of("vms", name, "/restore")? } else { "/v1/restores".to_owned() };
    let plan: Box<RestorePlan> = cx.client.dry_run(&target, &body, LOOK, true).await?;
    if !in_cell {
        let cx = &for_project(cx, &plan.project);
        Box::pin(images::send(cx, source, &entry.kept, &plan.missing_images)).await?;
        if !here.tracks_restores {
            let vm = Box::pin(old_cluster::restore_untracked(cx, typed, source, entry, &body)).await?;
            return follow::report(cx, &vm, &record.taken_at.0, started);
        }
    }
    let operation: Operation = cx.client.for_store().write(Method::POST, &target, &body, LOOK).await?;
    if present.and_then(|vm| vm.restore).is_some_and(|restore| restore.operation == operation.id) {
        output::note(&format!("continuing the restore of VM {name} as of {}", record.taken_at));
    }
    follow::announce(&operation);
    let limit = typed.wait.limit();
    Box::pin(follow::until_placed(cx, &operation, limit.unwrap_or(super::wait::PLACING))).await?;
    if record.screen && !typed.replace_disk && !follow::vm_of(cx, &operation).await?.screen {
        output::warn(&[format!(
            "VM {name} is restored without its screen, because the node runs an earlier release. After the upgrade, run \
             `holm vm set {name} --screen true`"
        )]);
    }
    if (record.smbios.is_some() || record.limits.is_some() || !record.usb.is_empty()) && !typed.replace_disk {
        let vm = follow::vm_of(cx, &operation).await?;
        let version = cx.client.get::<holm_api::Cluster>("/v1/cluster").await?.version;
        if version < holm_api::Feature::Usb.version() && vm.smbios.is_none() && vm.usb.is_empty() {
            output::warn(&[format!(
                "VM {name} is restored without its USB devices, its SMBIOS identity and its limits. Set them again after `holm cluster upgrade`"
            )]);
        }
    }
    let operation = Box::pin(disk::send_awaited(cx, source, entry, &body.options, operation)).await?;
    if plan.needs_client {
        Box::pin(old_cluster::complete(cx, typed, record, follow::vm_of(cx, &operation).await?)).await?;
    }
    let Some(limit) = limit else { return follow::report_begun(cx, &operation).await };
    let vm = follow::unless_interrupted(cx, &operation, Box::pin(follow::until_done(cx, &operation, limit)))
        .await?;
    follow::report(cx, &vm, &record.taken_at.0, started)
}

fn request(source: &Source, Entry { kept, .. }: &Entry, options: RestoreBackup) -> CreateRestore {
    let (disk, volume_files) = (kept.disk.clone(), kept.volume_files.clone());
    let upload = RestoreUpload { place: Some(source.recorded_place()), disk, volume_files };
    let name = options.name.or_else(|| Some(source.newest().vm.name.clone()));
    CreateRestore {
        backup: None,
        record: Some(Box::new(kept.backup.clone())),
        upload,
        options: RestoreBackup { name, ..options },
    }
}

/// The context for the project of the backup, unless the user has named another.
fn in_project(cx: &Context, of_backup: &str) -> Context {
    for_project(cx, if cx.is_project_chosen { cx.project.as_str() } else { of_backup })
}

fn for_project(cx: &Context, project: &str) -> Context {
    Context {
        client: cx.client.for_project(Some(project)),
        output: Output::new(cx.output.format),
        project: project.to_owned(),
        is_project_chosen: cx.is_project_chosen,
        context: cx.context.clone(),
    }
}

fn explained(cx: &Context, error: Error) -> Error {
    let Error::Problem(mut problem) = error else { return error };
    if matches!(problem.code, Code::NoSuchRoute | Code::MethodNotAllowed) {
        let detail = "the node runs an earlier release, which cannot plan a restore".to_owned();
        let hint = "upgrade the node, or restore the VM with the `holm` of that release";
        return Error::Failed { detail, hint: Some(hint.to_owned()) };
    }
    if problem.field.as_deref() == Some("Holm-Project") && !cx.is_project_chosen {
        problem.detail = format!("the backup is of a VM in project {}, but {}", cx.project, problem.detail);
        let otherwise = problem.hint.take().map(|hint| format!(". Otherwise, {hint}")).unwrap_or_default();
        problem.hint = Some(format!("to restore it in another project, add --project{otherwise}"));
    }
    Error::Problem(problem)
}
