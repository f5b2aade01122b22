//! Ends a restore without its disk: `holm vm restore --abandon`, and the clean-up after a failure that repeating cannot fix.

use holm_api::restore::CloseRestoreQuery;
use holm_api::{Code, Deleted, Vm, VmStatus};
use hyper::Method;

use super::begin::{Begun, is_of};
use super::{reread, warn};
use crate::client::path;
use crate::commands::Context;
use crate::commands::vm::wait;
use crate::error::Error;
use crate::output;

pub async fn run(cx: &Context, name: &str) -> Result<(), Error> {
    let vm: Vm = cx.client.get(&path::of("vms", name, "")?).await?;
    let name = &vm.name;
    let Some(restore) = vm.awaited_restore() else {
        let (detail, hint) = match vm.restore {
            Some(_) => (
                format!("the restore of VM `{name}` cannot be abandoned, because its disk has arrived"),
                format!("`holm vm start {name}` starts the VM on the restored disk"),
            ),
            None => (
                format!("VM `{name}` has no unfinished restore"),
                "`holm check` lists unfinished restores".to_owned(),
            ),
        };
        return Err(Error::Failed { detail, hint: Some(hint) });
    };
    if restore.created_vm {
        let deleted = delete(cx, &vm).await?;
        return cx
            .output
            .done(&deleted, &format!("restore abandoned: VM {name} had no data yet, and was deleted"));
    }
    let closed = close(cx, &vm, true).await?;
    cx.output.done(
        &closed,
        &format!("restore abandoned: VM {name} is {}, and can be started again", closed.status),
    )
}

/// Removes the record of the VM's restore.
pub async fn close(cx: &Context, vm: &Vm, abandon: bool) -> Result<Vm, Error> {
    let target = path::of("vms", &vm.id.to_string(), "/restore")?;
    let target = path::with_query(&target, &CloseRestoreQuery { abandon }, &[]);
    cx.client.write(Method::DELETE, &target, &(), &format!("holm vm show {}", vm.name)).await
}

/// Deletes a VM that never got its disk, unless it was changed since `vm` was read. Waits until its name is free.
pub async fn delete(cx: &Context, vm: &Vm) -> Result<Deleted, Error> {
    let target = path::of("vms", &vm.id.to_string(), "")?;
    let deleted =
        cx.client.write_matching(Some(vm.revision), Method::DELETE, &target, &(), "holm vm list").await?;
    if let Some(going) = cx.client.find(&target).await? {
        wait::until_gone(cx, going, wait::PLACING).await?;
    }
    Ok(deleted)
}

/// Undoes a restore that `error` has ended permanently, or explains how to continue it. Returns `error`.
pub async fn after_failure(cx: &Context, begun: &Begun<'_>, error: Error) -> Error {
    let name = &begun.vm.name;
    let now = reread(cx, &begun.vm).await;
    let is_damaged = matches!(&error, Error::Problem(problem) if matches!(problem.code, Code::ChecksumMismatch | Code::InvalidField));
    let backup = &begun.entry.kept.backup;
    if begun.vm.restore.is_some() {
        let vm = now.as_ref().unwrap_or(&begun.vm);
        // Another command may have taken the restore over.
        let Some(restore) = vm.awaited_restore().filter(|restore| is_of(restore, backup)) else {
            return error;
        };
        let found_no_node = begun.created_vm && vm.node.is_none() && vm.status == VmStatus::Error;
        if !is_damaged && !found_no_node {
            let next_step = restore.next_step.as_deref().unwrap_or_default();
            output::note(&format!("VM {name} stays off until its restore is finished. {next_step}"));
            return error;
        }
    } else if !begun.created_vm {
        return error;
    }
    match (begun.created_vm, now) {
        (true, Ok(vm)) if delete(cx, &vm).await.is_ok() => {
            output::note(&format!("VM {name} did not get its disk, and was deleted again"));
        }
        (true, _) => warn(&format!("VM {name} did not get its disk. Delete it with `holm vm delete {name}`")),
        (false, _) => match close(cx, &begun.vm, true).await {
            Ok(_) => output::note(&format!("VM {name} keeps the disk that it had")),
            Err(_) => warn(&format!("VM {name} stays off until you run `holm vm restore --abandon {name}`")),
        },
    }
    error
}
