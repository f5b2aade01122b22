//! Ends a restore without its disk: `holm vm restore --abandon`, and the clean-up after a failure that repeating cannot fix.

use holm_api::{CancelOperation, Code, Deleted, OperationState, Restore, Vm, VmStatus};
use hyper::Method;

use super::begin::{Begun, is_of};
use super::{has_code, reread, volumes, warn};
use crate::client::path;
use crate::commands::vm::wait;
use crate::commands::{Context, operation};
use crate::error::Error;
use crate::output;
use crate::output::record::operation::summary;

pub async fn run(cx: &Context, name: &str) -> Result<(), Error> {
    let vm: Vm = cx.client.get(&path::of("vms", name, "")?).await?;
    let name = &vm.name;
    let Some(restore) = vm.awaited_restore() else {
        let (detail, hint) = match vm.restore {
            Some(_) => (
                format!("the restore of VM `{name}` cannot be abandoned, because its disk has arrived"),
                format!("to start the VM on the restored disk, run `holm vm start {name}`"),
            ),
            None => (
                format!("VM `{name}` has no unfinished restore"),
                "to list unfinished restores, run `holm operation list --state running`".to_owned(),
            ),
        };
        return Err(Error::Failed { detail, hint: Some(hint) });
    };
    cancel(cx, &vm, restore, CancelOperation::default()).await?;
    if restore.created_vm {
        let revision = cx.client.revision().unwrap_or(vm.revision);
        let deleted = Deleted {
            trash_ms: None,
            id: vm.id.to_string(),
            name: Some(name.clone()),
            revision,
            warnings: Vec::new(),
            kept_volumes: Vec::new(),
        };
        return cx
            .output
            .done(&deleted, &format!("restore abandoned: VM {name} had no data yet, and was deleted"));
    }
    let vm = reread(cx, &vm).await?;
    let outcome = match restore.lost_disk {
        true => {
            "has lost its disk with its node. If you start it, it gets a new disk from its image".to_owned()
        }
        false => format!("is {}, and can be started again", vm.status),
    };
    cx.output.done(&vm, &format!("restore abandoned: VM {name} {outcome}"))
}

/// Cancels the restore's operation. If that deletes the VM, waits until its name is free.
async fn cancel(cx: &Context, vm: &Vm, restore: &Restore, body: CancelOperation) -> Result<(), Error> {
    operation::cancel(cx, &restore.operation.to_string(), vm.cell.as_deref(), body).await?;
    if restore.created_vm { until_gone(cx, vm).await } else { Ok(()) }
}

/// Closes a restore whose disk has arrived, so that a repeated command begins a new one.
pub async fn close(cx: &Context, vm: &Vm) -> Result<Vm, Error> {
    let target = path::of("vms", &vm.id.to_string(), "/restore")?;
    cx.client.write(Method::DELETE, &target, &(), &format!("holm vm show {}", vm.name)).await
}

/// Deletes a VM that never got its disk, unless it was changed since `vm` was read. Waits until its name is free.
pub async fn delete(cx: &Context, vm: &Vm) -> Result<(), Error> {
    let target = path::of("vms", &vm.id.to_string(), "")?;
    let _: Deleted =
        cx.client.write_matching(Some(vm.revision), Method::DELETE, &target, &(), "holm vm list").await?;
    until_gone(cx, vm).await
}

async fn until_gone(cx: &Context, vm: &Vm) -> Result<(), Error> {
    if let Some(deleting) = cx.client.find(&path::of("vms", &vm.id.to_string(), "")?).await? {
        wait::until_gone(cx, deleting, wait::PLACING).await?;
    }
    volumes::until_gone(cx, vm).await
}

/// Undoes a restore that `error` has ended permanently, or explains how to continue it. Returns the error to report.
pub async fn after_failure(cx: &Context, begun: &Begun<'_>, error: Error) -> Error {
    let name = &begun.vm.name;
    let now = reread(cx, &begun.vm).await;
    let Some(begun_restore) = &begun.vm.restore else {
        // The cluster does not track this restore.
        if begun.created_vm {
            Box::pin(delete_again(cx, name, now)).await;
        }
        return error;
    };
    let vm = now.as_ref().unwrap_or(&begun.vm);
    // Another command may have taken the restore over.
    let restore = vm.awaited_restore().filter(|restore| is_of(restore, &begun.entry.kept.backup));
    let Some(restore) = restore.filter(|_| !now.as_ref().is_err_and(|error| has_code(error, Code::NotFound)))
    else {
        // The operation's result explains more than a broken upload does.
        return match operation::read(cx, &begun_restore.operation.to_string(), vm.cell.as_deref()).await {
            Ok(ended) if matches!(ended.state, OperationState::Cancelled | OperationState::Failed) => {
                Error::failed(summary(&ended))
            }
            _ => error,
        };
    };
    if has_code(&error, Code::ChecksumMismatch) || has_code(&error, Code::InvalidField) {
        match cancel(cx, vm, restore, CancelOperation { damaged_input: true, force: false }).await {
            Ok(()) if restore.created_vm => note_deleted(name),
            Ok(()) => output::note(&format!("VM {name} keeps the disk that it had")),
            Err(_) => warn(&format!("VM {name} stays off until you run `holm vm restore --abandon {name}`")),
        }
    } else if begun.created_vm && vm.node.is_none() && vm.status == VmStatus::Error {
        Box::pin(delete_again(cx, name, now)).await;
    } else {
        let next_step = restore.next_step.as_deref().unwrap_or_default();
        output::note(&format!("VM {name} stays off until its restore is finished. {next_step}"));
    }
    error
}

async fn delete_again(cx: &Context, name: &str, vm: Result<Vm, Error>) {
    match vm {
        Ok(vm) if delete(cx, &vm).await.is_ok() => note_deleted(name),
        _ => warn(&format!("VM {name} did not get its disk. Delete it with `holm vm delete {name}`")),
    }
}

fn note_deleted(name: &str) {
    output::note(&format!("VM {name} did not get its disk, and was deleted again"));
}
