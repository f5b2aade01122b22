//! `holm vm restore`: begins an operation in the cluster, sends the disk, starts the VM, and closes the restore.
//!
//! The cluster keeps the VM off until the disk has arrived. Every step follows from the VM's record, so the same command
//! continues a restore at whichever step it was interrupted.

mod abandon;
mod begin;
mod choose;
mod create;
mod disk;
mod fetch;
mod identity;
mod images;
mod settings;
mod source;
mod volumes;

use std::time::Instant;

use holm_api::restore::{loss_warning, unbootable_warning};
use holm_api::vm::Power;
use holm_api::{Code, Vm, VmBackup, VmStatus};
use hyper::Method;

use self::begin::Begun;
use self::source::Medium;
pub use self::source::Source;
use super::wait::{self, Goal};
use crate::args::vm_backup::Restore;
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::output::{self, text};

pub async fn run(cx: &Context, typed: &Restore) -> Result<(), Error> {
    if let Some(vm) = &typed.abandon {
        return Box::pin(abandon::run(cx, vm)).await;
    }
    let from = typed.from.as_deref().expect("the parser requires a backup without --abandon");
    Box::pin(from_source(cx, typed, Source::open(cx, from).await?)).await
}

/// Restores as `typed` says, except that it reads `source`.
pub async fn from_source(cx: &Context, typed: &Restore, source: Source) -> Result<(), Error> {
    let started = Instant::now();
    check_project(cx, typed, source.newest())?;
    let begun = Box::pin(begin::run(cx, typed, &source)).await?;
    let backup = &begun.entry.kept.backup;
    if let Some(restore) = &begun.vm.restore {
        output::note(&format!("the restore of VM {} is operation {}", begun.vm.name, restore.operation));
        holm_api::restore::volume_warnings(backup, &begun.vm.name, restore).for_each(|text| warn(&text));
    }
    let mut vm = match give_disk(cx, typed, &source, &begun).await {
        Ok(vm) => vm,
        Err(error) => return Err(Box::pin(abandon::after_failure(cx, &begun, error)).await),
    };
    // The losses come from the VM's record, so a command that continues an interrupted salvage reports them too.
    let salvaged = vm.restore.clone().filter(|restore| !restore.losses.is_empty());
    salvaged.iter().flat_map(|it| &it.losses).for_each(|lost| warn(&loss_warning(lost)));
    if begun.created_vm {
        vm = Box::pin(settings::complete(cx, backup, vm)).await?;
    }
    if matches!(source.medium, Medium::Repository(_))
        && let Some(image) = Box::pin(images::missing_for_boot(cx, backup)).await?
    {
        warn(&unbootable_warning(&vm.name, &image));
    } else if !typed.off && backup.was_on && salvaged.is_none() {
        vm = start(cx, vm).await?;
        if let Some(limit) = typed.wait.limit() {
            vm = wait::until(cx, vm, Goal::Running, limit).await?;
        }
    }
    if vm.restore.is_some() {
        match abandon::close(cx, &vm).await {
            Ok(closed) => vm = closed,
            Err(error) => warn(&format!("the restore is complete, but its record was not closed: {error}")),
        }
    }
    let (name, status, node) = (&vm.name, vm.status, vm.node.as_deref().unwrap_or("?"));
    let (taken_at, took) = (&backup.taken_at, text::short(started.elapsed()));
    if let Some(holm_api::Restore { operation, .. }) = salvaged {
        return Err(Error::Failed {
            detail: format!(
                "VM {name} was restored as of {taken_at}, but some of its data is lost. It is {status}"
            ),
            hint: Some(format!(
                "check its file systems before you use it. `holm operation show {operation}` lists the lost ranges"
            )),
        });
    }
    cx.output
        .done(&vm, &format!("VM {name} restored as of {taken_at}; it is {status} on {node} after {took}"))
}

fn warn(text: &str) {
    output::note(&format!("warning: {text}"));
}

fn check_project(cx: &Context, typed: &Restore, backup: &VmBackup) -> Result<(), Error> {
    if backup.project == cx.project {
        return Ok(());
    }
    if typed.replace_disk && !cx.is_project_chosen {
        let detail = format!(
            "the backup is of VM `{}` in project `{}`, not in `{}`",
            backup.vm.name, backup.project, cx.project
        );
        let hint = format!("add `--project {}` to restore the disk in that project", backup.project);
        return Err(Error::Failed { detail, hint: Some(hint) });
    }
    output::note(&format!(
        "the VM was in project {}, and is restored in project {}. Use --project to choose another project",
        backup.project, cx.project
    ));
    Ok(())
}

/// Waits until the VM has a node, and sends its disk unless that has arrived already.
async fn give_disk(cx: &Context, typed: &Restore, source: &Source, begun: &Begun<'_>) -> Result<Vm, Error> {
    let mut vm = begun.vm.clone();
    if vm.status == VmStatus::Build && vm.power == Power::Off {
        vm = wait::until(cx, vm, Goal::Off, typed.wait.limit().unwrap_or(wait::PLACING)).await?;
    }
    let kept = &begun.entry.kept;
    let has_disk = |vm: &Vm| {
        vm.restore.as_ref().is_some_and(|restore| !restore.awaits_disk && begin::is_of(restore, &kept.backup))
    };
    if kept.files().is_empty() || has_disk(&vm) {
        return Ok(vm);
    }
    // The VM may have changed its node meanwhile, and then has another operation for the same backup.
    let restore = vm.restore.as_ref().filter(|restore| begin::is_of(restore, &kept.backup));
    let operation = restore.or(begun.vm.restore.as_ref()).map(|restore| restore.operation);
    let sent = match &source.medium {
        Medium::Store { store, .. } => disk::send(cx, store, &begun.entry.folder, kept, &vm, operation).await,
        Medium::Repository(backup) => fetch::run(cx, backup, &vm, operation, source.salvages).await,
    };
    match (sent, reread(cx, &vm).await) {
        (Ok(()), now) => now,
        // Only the response was lost, or the upload of an interrupted command arrived first.
        (Err(_), Ok(now)) if has_disk(&now) => Ok(now),
        (Err(error), _) => Err(error),
    }
}

/// Starts the VM, unless an interrupted command has done that.
async fn start(cx: &Context, vm: Vm) -> Result<Vm, Error> {
    let target = path::of("vms", &vm.id.to_string(), "/start")?;
    match cx.client.write::<Vm>(Method::POST, &target, &(), &format!("holm vm show {}", vm.name)).await {
        Ok(started) => {
            output::warn(&started.warnings);
            Ok(started)
        }
        Err(error) if has_code(&error, Code::WrongState) => {
            Some(reread(cx, &vm).await?).filter(|now| now.power == Power::On).ok_or(error)
        }
        Err(error) => Err(error),
    }
}

async fn reread(cx: &Context, vm: &Vm) -> Result<Vm, Error> {
    cx.client.get(&path::of("vms", &vm.id.to_string(), "")?).await
}

fn has_code(error: &Error, code: Code) -> bool {
    matches!(error, Error::Problem(problem) if problem.code == code)
}
