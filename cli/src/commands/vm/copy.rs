//! `holm vm clone` and `holm vm rebuild`, whose operations include the start of the VM.

use std::time::{Duration, Instant};

use holm_api::sentences::unprotected_notice;
use holm_api::vm::with_cell;
use holm_api::{CloneVm, ImageChoice, Operation, Vm};
use hyper::Method;

use super::wait;
use crate::args::vm_copy as typed;
use crate::client::path;
use crate::commands::Context;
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
    let done = format!("VM {} was cloned from {}", typed.name, typed.vm);
    let (_, vm) = Box::pin(started(cx, &begun, limit, &done)).await?;
    let volumes = match vm.volumes.as_slice() {
        [] => String::new(),
        volumes => format!(". Its new volumes are: {}", volumes.join(", ")),
    };
    cx.output.done(&vm, &format!("{done}, and {}{volumes}", state(&vm, start)))
}

pub async fn rebuild(cx: &Context, typed: &typed::WithImage) -> Result<(), Error> {
    let start = Instant::now();
    let body = ImageChoice { image: typed.image.clone() };
    let (target, look) =
        (path::of("vms", &typed.vm, "/rebuild")?, format!("holm operation list --vm {}", typed.vm));
    let begun: Operation = cx.client.write(Method::POST, &target, &body, &look).await?;
    let Some(limit) = typed.wait.limit() else { return cx.output.done(&begun, &accepted(&begun)) };
    let image = begun.details.get("image").map_or("", String::as_str);
    let name = with_cell(&begun.target.name, begun.cell.as_deref());
    let done = format!("the root disk of VM {name} was replaced with image {image}");
    let (_, vm) = Box::pin(started(cx, &begun, limit, &done)).await?;
    if vm.no_seed && typed.image.is_some() {
        warn(&[format!(
            "VM {} has no seed, so cloud-init gives the new system no SSH keys and no network settings",
            vm.full_name()
        )]);
    }
    cx.output.done(&vm, &format!("{done}. The VM {}", state(&vm, start)))
}

/// As [`wait::job`]. If the operation fails and removes its new VM, the name is free for another attempt afterwards.
pub async fn started(
    cx: &Context,
    begun: &Operation,
    limit: Duration,
    done: &str,
) -> Result<(Operation, Vm), Error> {
    let waited = wait::job(cx, begun, limit, done).await;
    match &waited {
        Ok((_, vm)) => warn(unprotected_notice(vm).as_slice()),
        Err(Error::Failed { .. }) => {
            let vm = cx.client.find::<Vm>(&format!("/v1/vms/{}", begun.target.id)).await.unwrap_or_default();
            if let Some(vm) = vm.filter(|vm| vm.status == holm_api::VmStatus::Deleting) {
                let _ = wait::until_gone(cx, vm, REMOVAL).await;
            }
        }
        Err(_) => {}
    }
    waited
}

pub fn state(vm: &Vm, start: Instant) -> String {
    format!("is {} on {} after {}", vm.status, place(vm), text::short(start.elapsed()))
}
