//! `holm vm clone` and `holm vm rebuild`: each waits for its operation, and then for the start of the VM.

use std::time::{Duration, Instant};

use holm_api::sentences::unprotected_notice;
use holm_api::vm::Power;
use holm_api::vm::with_cell;
use holm_api::{CloneVm, ImageChoice, Operation, Vm};
use hyper::Method;

use super::wait::{self, Goal};
use crate::args::vm_copy as typed;
use crate::client::path;
use crate::commands::{Context, operation};
use crate::error::Error;
use crate::output::record::operation::accepted;
use crate::output::record::vm::place;
use crate::output::{text, warn};

/// Time for the node to remove a clone that has failed.
const REMOVAL: Duration = Duration::from_secs(30);

pub async fn clone(cx: &Context, typed: &typed::CloneVm) -> Result<(), Error> {
    let start = Instant::now();
    let body = CloneVm {
        name: typed.name.clone(),
        snapshot: typed.snapshot.clone(),
        stopped: typed.stopped,
        run_user_data: typed.run_user_data,
    };
    let (target, look) = (path::of("vms", &typed.vm, "/clone")?, format!("holm vm show {}", typed.name));
    let begun: Operation = cx.client.write(Method::POST, &target, &body, &look).await?;
    warn(&begun.warnings);
    let Some(limit) = typed.wait.limit() else { return cx.output.done(&begun, &accepted(&begun)) };
    let clone = path::of("vms", &begun.target.id.to_string(), "")?;
    Box::pin(until_filled(cx, begun, limit)).await?;
    let done = format!("VM {} was cloned from {}", typed.name, typed.vm);
    let vm = started(cx, &clone, limit.saturating_sub(start.elapsed()), &done).await?;
    let volumes = match vm.volumes.as_slice() {
        [] => String::new(),
        volumes => format!(". Its new volumes are: {}", volumes.join(", ")),
    };
    cx.output.done(&vm, &format!("{done}, and {}{volumes}", state(&vm, start)))
}

/// Waits for the operation that gives a new VM its disks. If it fails, the name is free for another attempt afterwards.
pub async fn until_filled(cx: &Context, begun: Operation, limit: Duration) -> Result<(), Error> {
    let new = path::of("vms", &begun.target.id.to_string(), "")?;
    let Err(error) = operation::wait::until_succeeded(cx, begun, limit).await else { return Ok(()) };
    if let (Error::Failed { .. }, Ok(Some(vm))) = (&error, cx.client.find::<Vm>(&new).await)
        && vm.status == holm_api::VmStatus::Deleting
    {
        let _ = wait::until_gone(cx, vm, REMOVAL).await;
    }
    Err(error)
}

pub async fn rebuild(cx: &Context, typed: &typed::WithImage) -> Result<(), Error> {
    let start = Instant::now();
    let body = ImageChoice { image: typed.image.clone() };
    let (target, look) =
        (path::of("vms", &typed.vm, "/rebuild")?, format!("holm operation list --vm {}", typed.vm));
    let begun: Operation = cx.client.write(Method::POST, &target, &body, &look).await?;
    let Some(limit) = typed.wait.limit() else { return cx.output.done(&begun, &accepted(&begun)) };
    let rebuilt = operation::wait::until_succeeded(cx, begun, limit).await?;
    let image = rebuilt.details.get("image").map_or("", String::as_str);
    let name = with_cell(&rebuilt.target.name, rebuilt.cell.as_deref());
    let done = format!("the root disk of VM {name} was replaced with image {image}");
    let vm = path::of("vms", &rebuilt.target.id.to_string(), "")?;
    let vm = started(cx, &vm, limit.saturating_sub(start.elapsed()), &done).await?;
    if vm.no_seed && typed.image.is_some() {
        warn(&[format!(
            "VM {} has no seed, so cloud-init gives the new system no SSH keys and no network settings",
            vm.full_name()
        )]);
    }
    cx.output.done(&vm, &format!("{done}. The VM {}", state(&vm, start)))
}

/// Reads the VM at `target`, and waits until it runs if it should be on. `done` describes the work that has succeeded.
pub async fn started(cx: &Context, target: &str, limit: Duration, done: &str) -> Result<Vm, Error> {
    let vm: Vm = cx.client.get(target).await?;
    let vm = match vm.power {
        Power::On => wait::until(cx, vm, Goal::Running, limit).await.map_err(|error| error.about(done))?,
        Power::Off => vm,
    };
    warn(unprotected_notice(&vm).as_slice());
    Ok(vm)
}

pub fn state(vm: &Vm, start: Instant) -> String {
    format!("is {} on {} after {}", vm.status, place(vm), text::short(start.elapsed()))
}
