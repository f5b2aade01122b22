//! `holm vm copies show|verify|keep`

use std::time::Duration;

use holm_api::vm::Power;
use holm_api::{KeepCopy, Operation, OperationState, Replication, Vm};
use hyper::Method;

use super::wait::{Goal, follow};
use crate::args::vm_copies::{Keep, Verb, Verify};
use crate::client::path;
use crate::commands::{Context, operation};
use crate::error::Error;
use crate::output::record::operation::accepted;
use crate::output::record::replication::Report;
use crate::output::record::vm::place;
use crate::output::{text, warn};

pub async fn run(cx: &Context, verb: &Verb) -> Result<(), Error> {
    match verb {
        Verb::Show(typed) => Box::pin(show(cx, &typed.vm)).await,
        Verb::Verify(typed) => Box::pin(verify(cx, typed)).await,
        Verb::Keep(typed) => Box::pin(keep(cx, typed)).await,
    }
}

async fn show(cx: &Context, name: &str) -> Result<(), Error> {
    let vm: Vm = cx.client.get(&path::of("vms", name, "")?).await?;
    if let (Some(cell), Some(false)) = (&vm.cell, vm.cell_up) {
        let detail =
            format!("the copies of VM `{name}` are unknown, because its cell {cell} is disconnected");
        return Err(Error::Failed { detail, hint: Some("run the command in that cell".to_owned()) });
    }
    match (vm.replication.as_deref(), vm.copies) {
        (Some(replication), _) => {
            let work = running_work(cx, &vm, replication).await;
            cx.output.one(&Report { vm: vm.name.clone(), replication: replication.clone(), work })
        }
        (None, None) if vm.cell_up.is_none() && vm.node.is_none() => {
            cx.output.nothing(&format!("VM {} has no copies yet, because it has no node", vm.full_name()))
        }
        (None, _) => cx.output.nothing(&format!(
            "VM {} has one copy of its disks. To add a second one, run `holm vm set {name} --copies 2`",
            vm.full_name()
        )),
    }
}

/// The running resynchronisation or verification. The state of the copies is useful without it, so errors are ignored.
async fn running_work(cx: &Context, vm: &Vm, replication: &Replication) -> Option<Operation> {
    let found = operation::read(cx, &replication.operation?.to_string(), vm.cell.as_deref()).await;
    found.ok().filter(|operation| operation.state == OperationState::Running)
}

async fn verify(cx: &Context, typed: &Verify) -> Result<(), Error> {
    let (target, look) =
        (path::of("vms", &typed.vm, "/copies/verify")?, format!("holm vm copies show {}", typed.vm));
    let begun: Operation = cx.client.write(Method::POST, &target, &(), &look).await?;
    let Some(limit) = typed.wait.up_to(Duration::MAX) else {
        return cx.output.done(&begun, &accepted(&begun));
    };
    let done = operation::wait::until_succeeded(cx, begun, limit).await?;
    let vm: Vm = cx.client.get(&path::of("vms", &done.target.id.to_string(), "")?).await?;
    let (name, replication) = (vm.full_name(), vm.replication);
    let found = replication.and_then(|of| Some((of.verification.as_ref()?.differing_bytes, *of)));
    let Some((differing_bytes, replication)) = found else {
        return Err(Error::failed(format!(
            "VM `{name}` lost its second copy before the result could be read"
        )));
    };
    if differing_bytes > 0 {
        return Err(Error::Failed {
            detail: format!(
                "the copies of VM `{name}` differ in {}. Holm repairs the other copy with the data of the VM's node. \
                 The other node first keeps its own blocks in vms/copies/{}/overwritten of its data directory",
                text::bytes(differing_bytes),
                vm.id
            ),
            hint: Some(format!(
                "follow the repair with `{look}`. If differences keep appearing, check the disks and the memory of both nodes"
            )),
        });
    }
    let sentence = format!("the copies of VM {name} are equal");
    cx.output.done(&Report { vm: vm.name, replication, work: None }, &sentence)
}

async fn keep(cx: &Context, typed: &Keep) -> Result<(), Error> {
    let body = KeepCopy { node: typed.node.clone(), accept_data_loss: typed.accept_data_loss };
    let (target, look) =
        (path::of("vms", &typed.vm, "/copies/keep")?, format!("holm vm copies show {}", typed.vm));
    let (vm, ticket) = cx.client.begin::<Vm>(Method::POST, &target, &body, &look).await?;
    warn(&vm.warnings);
    let kept = format!("VM {} continues with its copy on node {}", vm.full_name(), typed.node);
    let Some(limit) = typed.wait.limit().filter(|_| vm.power == Power::On) else {
        return cx.output.done(&vm, &format!("{kept} ({})", vm.status));
    };
    let vm = follow(cx, (vm, ticket), Goal::Running, limit).await.map_err(|error| error.about(&kept))?;
    let sentence =
        format!("{kept}. It is {} on {}. `{look}` shows when it is protected again", vm.status, place(&vm));
    cx.output.done(&vm, &sentence)
}
