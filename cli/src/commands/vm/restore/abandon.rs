//! Ends a restore without its disk: `holm vm restore --abandon`, and the clean-up after a failure that repeating cannot fix.

use std::time::{Duration, Instant};

use holm_api::vm::Power;
use holm_api::{CancelOperation, Deleted, Restore, Vm, Volume};

use crate::client::{Ticket, path};
use crate::commands::vm::wait;
use crate::commands::{Context, operation, volume};
use crate::error::Error;
use crate::output;
use crate::work::Work;

/// A node that is up deletes an empty volume well within this time.
const DELETION_LIMIT: Duration = Duration::from_secs(30);

pub async fn run(cx: &Context, name: &str) -> Result<(), Error> {
    let vm: Vm = cx.client.get(&path::of("vms", name, "")?).await?;
    let name = vm.full_name();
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
    Box::pin(cancel(cx, &vm, restore, false)).await?;
    if restore.created_vm {
        let revision = cx.client.revision().unwrap_or(vm.revision);
        let deleted =
            Deleted { id: vm.id.to_string(), name: Some(vm.name.clone()), revision, ..Deleted::default() };
        return cx
            .output
            .done(&deleted, &format!("restore abandoned: VM {name} had no data yet, and was deleted"));
    }
    let vm: Vm = cx.client.get(&format!("/v1/vms/{}", vm.id)).await?;
    let outcome = match restore.lost_disk {
        true => format!("has lost its disk with its node. `holm vm show {name}` has the next step"),
        false if vm.lost_disks.is_some() => "still awaits its restore".to_owned(),
        false if vm.power == Power::On => "starts again on its previous disks".to_owned(),
        false => format!("is {}, and can be started again", vm.status),
    };
    cx.output.done(&vm, &format!("restore abandoned: VM {name} {outcome}"))
}

/// Cancels the restore's operation. If that deletes the VM, waits until its name and those of its volumes are free.
async fn cancel(cx: &Context, vm: &Vm, restore: &Restore, damaged_input: bool) -> Result<(), Error> {
    let body = CancelOperation { damaged_input, force: false };
    operation::cancel(cx, &restore.operation.to_string(), vm.cell.as_deref(), body).await?;
    if !restore.created_vm {
        return Ok(());
    }
    if let Some(deleting) = cx.client.find(&format!("/v1/vms/{}", vm.id)).await? {
        wait::until_gone(cx, deleting, wait::PLACING).await?;
    }
    let begin = Instant::now();
    for name in &restore.volumes {
        // The restore is abandoned even if a volume takes longer.
        let Ok(Some(volume)) = cx.client.find::<Volume>(&path::of("volumes", name, "")?).await else {
            continue;
        };
        let (record, left) =
            (format!("/v1/volumes/{}", volume.id), DELETION_LIMIT.saturating_sub(begin.elapsed()));
        let _ = volume::wait::of(cx, name, Ticket::default(), Work::VolumeDeletion(&record))
            .limit(left)
            .follow()
            .await;
    }
    Ok(())
}

/// Ends the restore of a VM that no node takes, or whose files are damaged.
pub async fn after_failure(cx: &Context, vm: &Vm, is_damaged: bool) {
    let (name, Some(restore)) = (vm.full_name(), vm.awaited_restore()) else { return };
    output::note(&match Box::pin(cancel(cx, vm, restore, is_damaged)).await {
        Ok(()) if restore.created_vm => format!("VM {name} did not get its disk, and was deleted again"),
        Ok(()) => format!("the disks of VM {name} were not changed"),
        Err(_) => format!(
            "warning: VM {name} stays off until you run `holm operation cancel {}`",
            restore.operation
        ),
    });
}

pub fn note_unfinished(vm: &Vm) {
    if let Some(next_step) = vm.awaited_restore().and_then(|restore| restore.next_step.as_ref()) {
        output::note(&format!("VM {} stays off until its restore is finished. {next_step}", vm.full_name()));
    }
}
