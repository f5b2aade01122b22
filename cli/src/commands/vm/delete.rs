//! `holm vm delete`: sends all deletions first, then waits until the VMs are gone.

use std::time::{Duration, Instant};

use holm_api::{DeleteVmQuery, Deleted, Vm, VmListQuery};
use hyper::Method;

use super::wait;
use crate::args::vm::Delete;
use crate::client::{Ticket, path};
use crate::commands::Context;
use crate::commands::named::{self, ResolvedName};
use crate::commands::wait::Wait;
use crate::error::Error;
use crate::output::record::trash::note_trash;
use crate::output::warn;
use crate::work::Work;

/// Longest wait until a top has heard that its cell has deleted a VM.
const REPORT_LIMIT: Duration = Duration::from_secs(5);

pub async fn run(cx: &Context, typed: &Delete) -> Result<(), Error> {
    let start = Instant::now();
    let limit = typed.wait.limit();
    let vms = named::all(cx, "vms", &typed.vms, typed.missing, "no VMs were deleted").await?;
    let mut accepted: Vec<(String, Deleted, Ticket)> = Vec::new();
    let mut refused = None;
    // A refusal does not stop the other deletions: each error is printed, the last one at the end.
    let mut refuse = |error: Error| {
        if let Some(earlier) = refused.replace(error) {
            Error::print(&earlier, cx.output.format);
        }
    };
    for ResolvedName { id, name: local_name, snapshots, cell, name_with_cell, .. } in &vms {
        let name = name_with_cell.as_ref().unwrap_or(local_name).clone();
        let sent = send(cx, id, &name, typed).await;
        if sent.is_ok() && !snapshots.is_empty() {
            warn(&[format!("the snapshots of VM {name} are deleted with it: {}", snapshots.join(", "))]);
        }
        if let Ok((deleted, _)) = &sent {
            warn(&deleted.warnings);
            note_trash(deleted, local_name, cx.is_project_chosen.then_some(&cx.project), cell.as_deref());
        }
        match sent {
            Ok((deleted, _)) if limit.is_none() => {
                cx.output.done(&deleted, &format!("VM {name}: delete accepted{}", kept(&deleted)))?
            }
            Ok((deleted, ticket)) => accepted.push((name, deleted, ticket)),
            Err(error) if typed.missing.ignores(&error) => {}
            Err(error) => refuse(error),
        }
    }
    for (name, deleted, ticket) in accepted {
        // Look the VM up by id: another VM may have the name by now.
        if let Some(vm) = cx.client.find::<Vm>(&path::of("vms", &deleted.id, "")?).await? {
            if let Some(cell) = vm.cell.as_ref().filter(|_| typed.when_back && vm.node_up == Some(false)) {
                cx.output
                    .done(&deleted, &format!("VM {name} will be deleted when its cell {cell} reconnects"))?;
                continue;
            }
            let left = limit.unwrap_or_default().saturating_sub(start.elapsed());
            if let Err(error) = wait::follow_deletion(cx, &vm, ticket.clone(), left).await {
                refuse(error);
                continue;
            }
        }
        if let Some(vm) = vms.iter().find(|vm| vm.id == deleted.id && vm.cell.is_some()) {
            // A top keeps the name and the quota until the cell's next report. The VM is gone even if that is late.
            let query =
                VmListQuery { name: Some(vm.name.clone()), cell: vm.cell.clone(), ..VmListQuery::default() };
            let work = Work::Unlisting { list: &path::with_query("/v1/vms", &query, &[]), id: &vm.id };
            let _ = Wait::new(cx, ticket, work, &format!("VM {name}"), "").limit(REPORT_LIMIT).follow().await;
        }
        cx.output.done(&deleted, &format!("VM {name} deleted{}", kept(&deleted)))?;
    }
    refused.map_or(Ok(()), Err)
}

/// A sentence about the volumes that outlive the VM, or an empty string.
fn kept(deleted: &Deleted) -> String {
    match deleted.kept_volumes.as_slice() {
        [] => String::new(),
        [name] => format!(". Its volume {name} is kept"),
        names => format!(". Its volumes {} are kept", names.join(", ")),
    }
}

async fn send(cx: &Context, id: &str, name: &str, typed: &Delete) -> Result<(Deleted, Ticket), Error> {
    let look = format!("holm vm show {name}");
    let mut target = path::of("vms", id, "")?;
    // Earlier releases refuse parameters that they do not know.
    if typed.when_back || typed.purge {
        target =
            path::with_query(&target, &DeleteVmQuery { when_back: typed.when_back, purge: typed.purge }, &[]);
    }
    cx.client.begin(Method::DELETE, &target, &(), &look).await
}
