//! The wait for a request about a VM, and the explanation of its failure.

use std::time::Duration;

use holm_api::operation::WaitStatus;
use holm_api::vm::Power;
pub use holm_api::wait::VmGoal as Goal;
use holm_api::wait::{NOT_STARTED, retry_notice, step, vm_down};
use holm_api::{Operation, OperationState, Vm, VmStatus};

use crate::client::Ticket;
use crate::commands::wait::{DOWN, Wait, clause};
use crate::commands::{Context, operation};
use crate::error::Error;
use crate::output::record::pending::changes;
use crate::output::record::vm::{hosts, what_helps};
use crate::output::warn;
use crate::work::Work;

/// Time in which a VM that stays off gets its host, if the user gives none.
pub const PLACING: Duration = Duration::from_secs(900);
/// Some obstacles of a second copy last only a moment, such as a tunnel that is being set up.
const COPY_OBSTACLE_MAX: Duration = Duration::from_secs(15);

/// As [`follow`], for work without a request of its own.
pub async fn until(cx: &Context, vm: Vm, goal: Goal, limit: Duration) -> Result<Vm, Error> {
    Box::pin(follow(cx, (vm, Ticket::default()), goal, limit)).await
}

pub async fn until_gone(cx: &Context, vm: Vm, limit: Duration) -> Result<(), Error> {
    follow_deletion(cx, &vm, Ticket::default(), limit).await
}

/// The usual advice for a node that is down is to start the VM elsewhere, which does not suit a deletion.
pub async fn follow_deletion(cx: &Context, vm: &Vm, ticket: Ticket, limit: Duration) -> Result<(), Error> {
    let mut wait = of(cx, vm, ticket, Work::Vm(vm, Goal::Gone)).limit(limit);
    let mut waited = wait.succeed().await;
    if let Err(Error::OutcomeUnknown { hint, .. }) = &mut waited
        && wait.last.step() == step::NODE_DOWN
        && vm.cell_up != Some(false)
    {
        *hint = Some(format!(
            "if the machine is off, run `holm vm evacuate {} --confirm-node-off` to complete the deletion without it",
            vm.id
        ));
    }
    waited.map(drop)
}

/// Waits for an operation that ends with the start of its VM, unless that should stay off. `done` describes the work before it.
pub async fn job(
    cx: &Context,
    begun: &Operation,
    limit: Duration,
    done: &str,
) -> Result<(Operation, Vm), Error> {
    let (ended, status) = operation::wait::follow(
        cx,
        begun,
        Work::Job(begun),
        |wait, limit| wait.limit(limit).stop_at(step::NODE_DOWN, DOWN),
        limit,
    )
    .await?;
    let is_unstarted = status.code() == NOT_STARTED || status.step() == step::NODE_DOWN;
    if status.state != OperationState::Succeeded && !is_unstarted {
        return Err(operation::wait::failure(cx, &ended));
    }
    let vm: Vm =
        cx.client.get(&format!("/v1/vms/{}", ended.target.id)).await.map_err(|error| error.about(done))?;
    if is_unstarted && vm.node_up == Some(false) {
        let down = vm_down(&vm);
        let (detail, hint) = (down.message().to_owned(), down.next_step.as_deref().map(clause));
        return Err(Error::OutcomeUnknown { detail, hint }.about(done));
    } else if is_unstarted {
        return Err(missed(&vm, Goal::Running, &cause(&vm, Goal::Running, &status)).about(done));
    }
    if vm.power == Power::On {
        advise(cx, &vm, Goal::Running).await;
    }
    Ok((ended, vm))
}

async fn advise(cx: &Context, vm: &Vm, goal: Goal) {
    // The VM may have reached a node that lacks its network.
    warn(&vm.warnings);
    if matches!(goal, Goal::Running | Goal::Booted(_) | Goal::Protected) {
        Box::pin(super::screen_advice::after_start(cx, vm)).await;
    }
}

/// Waits for a request, and returns the VM afterwards.
pub async fn follow(
    cx: &Context,
    (vm, ticket): (Vm, Ticket),
    goal: Goal,
    limit: Duration,
) -> Result<Vm, Error> {
    finish(cx, of(cx, &vm, ticket, Work::Vm(&vm, goal)).limit(limit), &vm.full_name(), goal).await
}

pub async fn finish(cx: &Context, mut wait: Wait<'_>, name: &str, goal: Goal) -> Result<Vm, Error> {
    let waited = Box::pin(wait.succeed()).await;
    match (waited, wait.record::<Vm>()) {
        (Ok(_), Some(now)) => {
            advise(cx, &now, goal).await;
            Ok(now)
        }
        (Err(Error::Failed { .. }), Some(now)) => Err(missed(&now, goal, &cause(&now, goal, &wait.last))),
        (Ok(_) | Err(Error::Failed { .. }), None) => {
            Err(Error::failed(format!("VM `{name}` was deleted while this command waited for it")))
        }
        (Err(Error::OutcomeUnknown { detail, hint }), _) => {
            let hint = match wait.last.step() {
                step::QUEUED => Some(format!(
                    "the VM stays in the queue, and starts when a node has capacity for it. Run `holm vm explain {name}` to check"
                )),
                step::FILLING_COPY | step::COPY_BLOCKED => wait.last.next_step.as_deref().map(clause),
                _ => hint,
            };
            Err(Error::OutcomeUnknown { detail, hint })
        }
        (Err(error), _) => Err(error),
    }
}

pub fn of<'a>(cx: &'a Context, vm: &Vm, ticket: Ticket, work: Work<'a>) -> Wait<'a> {
    let verb = if vm.status == VmStatus::Build { "explain" } else { "show" };
    let look = format!(
        "the cluster is still working on the request. Run `holm vm {verb} {}` to check",
        vm.full_name()
    );
    Wait::new(cx, ticket, work, &format!("VM `{}`", vm.full_name()), &look)
        // The revision of a cell's VM is not one of this cluster.
        .woken_by(vm.id, vm.cell.is_none().then_some(vm.revision))
        .stop_at(step::NODE_DOWN, DOWN)
        .stop_at(step::COPY_BLOCKED, COPY_OBSTACLE_MAX)
}

/// The daemon's verdict as the rest of a sentence about the VM.
fn cause(vm: &Vm, goal: Goal, verdict: &WaitStatus) -> String {
    let failed_change =
        vm.pending.as_ref().filter(|change| goal == Goal::Reconfigured && change.has_failed());
    let is_about_status =
        verdict.state == OperationState::Failed && !matches!(goal, Goal::Reconfigured | Goal::Cd(_));
    match (vm.status, failed_change) {
        (VmStatus::Deleting, _) => "is being deleted".to_owned(),
        (_, Some(change)) => {
            let reason = change.reason.as_deref().unwrap_or_default();
            format!("could not be changed: {reason}. Its node keeps trying. Pending: {}", changes(change))
        }
        (VmStatus::Active | VmStatus::Paused, _) if goal == Goal::Off => "was started again".to_owned(),
        (VmStatus::Error | VmStatus::Shutoff | VmStatus::Paused, _) if is_about_status => {
            let fault = vm.fault.as_ref().map(|fault| format!(": {}", fault.message)).unwrap_or_default();
            let retry = retry_notice(vm).map(|notice| format!(". {notice}")).unwrap_or_default();
            format!("is {}{fault}{retry}", vm.status)
        }
        _ => format!("did not reach the requested state. {}", verdict.message()),
    }
}

fn missed(vm: &Vm, goal: Goal, why: &str) -> Error {
    let mut detail = format!("VM `{}` {why}", vm.full_name());
    for (label, reasons) in [("failed on", hosts(&vm.excluded)), ("refused by", hosts(&vm.refusals))] {
        for reason in reasons.lines() {
            detail += &format!("\n  {label} {reason}");
        }
    }
    for step in what_helps(&vm.advice).lines() {
        detail += &format!("\n  advice: {step}");
    }
    let look = match vm.node {
        Some(_) => format!("run `holm vm show {0}` and `holm vm log {0}` for details", vm.full_name()),
        None if goal == Goal::Off => {
            format!(
                "the VM has no node, so there is nothing to stop. `holm vm explain {}` shows why",
                vm.full_name()
            )
        }
        None => {
            format!(
                "run `holm vm explain {0}` for details. To try again, run `holm vm start {0}`",
                vm.full_name()
            )
        }
    };
    Error::Failed { detail, hint: Some(look) }
}

#[cfg(test)]
#[path = "wait_tests.rs"]
mod tests;
