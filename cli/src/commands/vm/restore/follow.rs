//! Waits for the operation of a restore, and reports its result.

use std::time::{Duration, Instant};

use holm_api::operation::WaitStatus;
use holm_api::vm::Power;
use holm_api::wait::step;
use holm_api::{Operation, OperationState, Vm, VmStatus};
use serde::Deserialize;
use serde_json::Value;

use super::abandon;
use crate::args::Format;
use crate::client::Ticket;
use crate::commands::operation::wait::until_succeeded;
use crate::commands::vm::wait::{self, Goal};
use crate::commands::wait::Wait;
use crate::commands::{Context, operation};
use crate::error::Error;
use crate::output::{self, Output, text};
use crate::work::Work;

/// The VM's node may restart for this long.
const NODE_DOWN_MAX: Duration = Duration::from_secs(60);

pub fn announce(begun: &Operation) {
    output::note(&format!("the restore of VM {} is operation {}", begun.target.name, begun.id));
    output::warn(&begun.warnings);
}

pub fn taken_at(begun: &Operation) -> &str {
    begun.details.get("taken_at").map_or("?", String::as_str)
}

pub fn vm_path(begun: &Operation) -> String {
    format!("/v1/vms/{}", begun.target.id)
}

pub async fn vm_of(cx: &Context, begun: &Operation) -> Result<Vm, Error> {
    cx.client.get(&vm_path(begun)).await
}

/// Ctrl-C, or a node that stays down, ends only the wait.
pub async fn unless_interrupted<T>(
    cx: &Context,
    begun: &Operation,
    waiting: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    let (name, id) = (&begun.target.name, begun.id);
    tokio::select! {
        biased;
        _ = tokio::signal::ctrl_c() => Err(Error::OutcomeUnknown {
            detail: format!("you interrupted the wait. The cluster continues to restore VM {name}"),
            hint: Some(format!("to wait again, run `holm operation wait {id}`. To give up, run `holm operation cancel {id}`")),
        }),
        outcome = waiting => outcome,
        Some(next_step) = Box::pin(until_node_stays_down(cx, begun)) => Err(Error::OutcomeUnknown {
            detail: format!("the restore of VM {name} is waiting for its node, and continues when that returns"),
            hint: Some(next_step),
        }),
    }
}

/// Warns as soon as the VM's node is down. Returns the cluster's advice after [`NODE_DOWN_MAX`].
async fn until_node_stays_down(cx: &Context, begun: &Operation) -> Option<String> {
    let advice = |now: Operation| {
        let awaits_node = now.progress?.step == step::WAITING_FOR_NODE && now.node.is_some();
        now.next_step.filter(|_| awaits_node)
    };
    let warn = async |_: &WaitStatus, now: &Value| {
        output::warn(Operation::deserialize(now).ok().and_then(advice).as_slice())
    };
    loop {
        let mut wait = Wait::new(cx, Ticket::of_operation(begun), Work::Operation, "", "")
            .stop_at(step::WAITING_FOR_NODE, NODE_DOWN_MAX);
        // The main wait reports every other end.
        wait.follow_showing(warn).await.ok().filter(|status| status.state == OperationState::Running)?;
        if let Some(advice) = wait.operation().and_then(advice) {
            return Some(advice);
        }
    }
}

/// Waits until the VM has a node, because only the VM's record explains why no node takes it.
pub async fn until_placed(cx: &Context, begun: &Operation, limit: Duration) -> Result<(), Error> {
    let is_waiting = |vm: &Vm| vm.power == Power::Off && (vm.status == VmStatus::Build || vm.node.is_none());
    let target = vm_path(begun);
    let Some(vm) = cx.client.find::<Vm>(&target).await?.filter(is_waiting) else { return Ok(()) };
    let Err(error) = Box::pin(wait::until(cx, vm, Goal::Off, limit)).await else { return Ok(()) };
    // Otherwise the operation has progressed or ended meanwhile.
    let Some(vm) = cx.client.find::<Vm>(&target).await?.filter(is_waiting) else { return Ok(()) };
    match vm.status {
        VmStatus::Error => Box::pin(abandon::after_failure(cx, &vm, false)).await,
        _ => abandon::note_unfinished(&vm),
    }
    Err(error)
}

/// Waits until the VM has its disks and its settings, and runs if it should.
pub async fn until_done(cx: &Context, begun: &Operation, limit: Duration) -> Result<Vm, Error> {
    let ended = Box::pin(until_ended(cx, begun, limit)).await?;
    if ended.state != OperationState::Succeeded {
        let vm = vm_of(cx, begun).await?;
        let (name, status, at, id) = (vm.full_name(), vm.status, taken_at(begun), begun.id);
        return Err(Error::Failed {
            detail: format!(
                "VM {name} was restored as of {at}, but some of its data is lost. It is {status}"
            ),
            hint: Some(format!(
                "check its file systems before you use it. `holm operation show {id}` lists the lost ranges"
            )),
        });
    }
    let done = format!("VM {} was restored", begun.target.name);
    Ok(Box::pin(wait::job(cx, &ended, limit, &done)).await?.1)
}

/// Returns the operation if the VM got its disks, even with lost data. `limit` does not apply while the disks are written.
async fn until_ended(cx: &Context, begun: &Operation, limit: Duration) -> Result<Operation, Error> {
    // With another format, the wait would print a failed operation where scripts expect a VM.
    let plain = Context {
        client: cx.client.for_project(Some(&cx.project)),
        output: Output::new(Format::Table),
        project: cx.project.clone(),
        is_project_chosen: cx.is_project_chosen,
        context: None,
    };
    loop {
        let waited = Box::pin(until_succeeded(&plain, begun.clone(), limit)).await;
        let mut now = match &waited {
            Ok(done) => done.clone(),
            Err(_) => operation::read(cx, &begun.id.to_string(), begun.cell.as_deref()).await?,
        };
        if now
            .progress
            .as_ref()
            .is_some_and(|it| matches!(it.step.as_str(), "reading_index" | "receiving_disk" | "storing_disk"))
        {
            continue;
        }
        now.warnings.retain(|warning| !begun.warnings.contains(warning));
        output::warn(&now.warnings);
        if now.result.as_ref().is_some_and(|it| matches!(it.code.as_str(), "succeeded" | "data_lost")) {
            return Ok(now);
        }
        return waited;
    }
}

pub async fn report_begun(cx: &Context, begun: &Operation) -> Result<(), Error> {
    let (name, at, id) = (&begun.target.name, taken_at(begun), begun.id);
    let sentence =
        format!("VM {name} is being restored as of {at}. To follow it, run `holm operation wait {id}`");
    cx.output.done(&vm_of(cx, begun).await?, &sentence)
}

pub fn report(cx: &Context, vm: &Vm, taken_at: &str, started: Instant) -> Result<(), Error> {
    let (name, status, node) = (vm.full_name(), vm.status, vm.node.as_deref().unwrap_or("?"));
    let took = text::short(started.elapsed());
    cx.output.done(vm, &format!("VM {name} restored as of {taken_at}; it is {status} on {node} after {took}"))
}
