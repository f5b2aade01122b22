//! Waits for the goal of a command about a VM. Level-triggered: the record is read, judged, and read again when an
//! event names the VM, or after a pause in case one was missed. Always bounded; Ctrl-C ends only the waiting.

use std::time::{Duration, Instant};

use holm_api::vm::Availability;
use holm_api::{Vm, VmStatus};
use tokio::time::sleep;

use crate::args::Format;
use crate::client::events::{Events, is_compacted};
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::output::record::vm::{hosts, place, status, what_helps};
use crate::output::{note, text, warn};
use crate::progress::Progress;

/// Without an event, the record is read again after this long: in case an event was missed, and to show steps within a
/// status on a terminal, which have no events.
const PAUSE: Duration = Duration::from_secs(2);
const PAUSE_SHOWN: Duration = Duration::from_millis(300);
/// After this long without any answer, the command stops waiting.
const LOST: Duration = Duration::from_secs(60);
/// Nothing happens to a VM while its node is down. The command reports that after this long, in case the node only
/// restarts.
const DOWN: Duration = Duration::from_secs(5);

/// Time in which a VM that stays off gets its host, if the user gives none.
pub const PLACING: Duration = Duration::from_secs(900);

/// The state that a command waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Goal {
    /// The VM is ACTIVE and in no step.
    Running,
    /// The VM is SHUTOFF.
    Off,
    /// The VM is PAUSED at a user's request.
    Paused,
    /// The VM is ACTIVE after a pause.
    Resumed,
    /// The VM has no record any more.
    Gone,
    /// The VM's move to another cell is over.
    Moved,
    /// The VM's node has completed a change of hardware, or has found that it must wait for a restart or a resume.
    Reconfigured,
}

/// How far a VM is from its goal.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Verdict {
    Reached,
    /// The VM is on its way; describes its progress.
    Pending(String),
    /// The VM will not reach the goal by itself; says why.
    Missed(String),
}

/// Waits until `vm` has reached `goal`, and returns its record.
///
/// # Errors
/// [`Error::Failed`] with the reasons when the VM ends elsewhere, [`Error::OutcomeUnknown`] when the time is over,
/// contact is lost, or the operator pressed Ctrl-C.
pub async fn until(cx: &Context, vm: Vm, goal: Goal, limit: Duration) -> Result<Vm, Error> {
    let name = vm.name.clone();
    match bounded(cx, vm, goal, limit).await? {
        Some(vm) => {
            // The VM may have reached a node that lacks its network.
            warn(&vm.warnings);
            Ok(vm)
        }
        None => Err(Error::failed(format!("VM `{name}` was deleted while this command waited for it"))),
    }
}

/// Waits until `vm` is gone.
///
/// # Errors
/// As [`until`].
pub async fn until_gone(cx: &Context, vm: Vm, limit: Duration) -> Result<(), Error> {
    bounded(cx, vm, Goal::Gone, limit).await.map(drop)
}

async fn bounded(cx: &Context, vm: Vm, goal: Goal, limit: Duration) -> Result<Option<Vm>, Error> {
    let mut last = vm;
    let ended = tokio::select! {
        outcome = watch(cx, &mut last, goal) => return outcome,
        () = sleep(limit) => format!("the wait timed out after {}", text::short(limit)),
        _ = tokio::signal::ctrl_c() => "you interrupted the wait".into(),
    };
    let pending = match evaluate(&last, goal) {
        Verdict::Pending(what) => what,
        _ => status(&last),
    };
    let explain = if last.status == VmStatus::Build { "explain" } else { "show" };
    let next = if last.fits_nowhere() {
        "the VM stays in the queue, and starts when a node has capacity for it"
    } else {
        "the cluster is still working on the request"
    };
    Err(Error::OutcomeUnknown {
        detail: format!("VM `{}`: {ended}. Its current state is {pending}", last.name),
        hint: Some(format!("{next}. Run `holm vm {explain} {}` to check", last.name)),
    })
}

/// Follows the VM until the outcome is known; `last` is the latest record read.
async fn watch(cx: &Context, last: &mut Vm, goal: Goal) -> Result<Option<Vm>, Error> {
    let progress = Progress::new();
    let pause = if progress.is_shown() { PAUSE_SHOWN } else { PAUSE };
    let id = last.id.to_string();
    let target = path::of("vms", &id, "")?;
    // The record of a VM of a cell has the cell's own revision, by which no event of this cluster is known.
    let since = Some(last.revision).filter(|_| last.cell.is_none());
    let mut events = Events::new(&cx.client, since);
    let mut heard = Instant::now();
    let mut down_since = None;
    // Without a terminal, a wait in the queue would look like a hang. Other formats keep stderr for their one problem.
    let mut reports_queue = !progress.is_shown() && cx.output.format == Format::Table;
    loop {
        match evaluate(last, goal) {
            Verdict::Reached => return Ok(Some(last.clone())),
            Verdict::Missed(why) => return Err(missed(last, goal, &why)),
            Verdict::Pending(what) => progress.step(&format!("{}: {what}", last.name)),
        }
        if reports_queue && last.fits_nowhere() {
            reports_queue = false;
            note(&format!(
                "VM {0} is waiting: {1}. Run `holm vm explain {0}` for advice",
                last.name,
                pending(last)
            ));
        }
        match last.node_up {
            // The VM restarts on another node by itself.
            Some(false) if last.availability_in_force == Some(Availability::Failover) => {}
            Some(false) if down_since.get_or_insert_with(Instant::now).elapsed() >= DOWN => {
                return Err(node_down(last));
            }
            Some(false) => {}
            _ => down_since = None,
        }
        tokio::select! {
            changed = events.until_about(&id) => {
                if let Err(error) = changed {
                    if is_compacted(&error) {
                        events = Events::new(&cx.client, None);
                    } else {
                        sleep(pause).await;
                    }
                }
            }
            () = sleep(pause) => {}
        }
        match cx.client.find::<Vm>(&target).await {
            Ok(Some(vm)) => (*last, heard) = (vm, Instant::now()),
            Ok(None) => return Ok(None),
            Err(Error::Unreachable { detail, .. }) if heard.elapsed() < LOST => {
                progress.step(&format!("{}: {detail}. Trying again", last.name));
            }
            Err(Error::Unreachable { detail, .. }) => {
                return Err(Error::OutcomeUnknown {
                    detail: format!(
                        "VM `{}` was {} when contact was lost: {detail}",
                        last.name,
                        status(last)
                    ),
                    hint: Some(format!(
                        "when the cluster is reachable again, run `holm vm show {}`",
                        last.name
                    )),
                });
            }
            Err(error) => return Err(error),
        }
    }
}

/// Whether `vm` is at `goal` already; none if it will not get there by itself.
pub fn is_at(vm: &Vm, goal: Goal) -> Option<bool> {
    match evaluate(vm, goal) {
        Verdict::Reached => Some(true),
        Verdict::Pending(_) => Some(false),
        Verdict::Missed(_) => None,
    }
}

/// The error for a VM whose node is down: the cluster keeps the request, but waiting is useless.
fn node_down(vm: &Vm) -> Error {
    if let Some(cell) = vm.cell.as_ref().filter(|_| vm.cell_up != Some(true)) {
        return Error::OutcomeUnknown {
            detail: format!(
                "VM `{}` is in cell {cell}, which is disconnected. The request is queued until the cell \
                 reconnects",
                vm.name
            ),
            hint: Some("run `holm cell list` to see the last contact with the cell".to_owned()),
        };
    }
    let node = vm.node.as_deref().unwrap_or("?");
    Error::OutcomeUnknown {
        detail: format!(
            "VM `{}` is on node {node}, which is down. The request is queued until {node} returns",
            vm.name
        ),
        hint: Some(format!(
            "if the machine is off, run `holm vm evacuate {} --confirm-node-off` to start the VM on another \
             node. The VM then loses its root disk",
            vm.name
        )),
    }
}

fn missed(vm: &Vm, goal: Goal, why: &str) -> Error {
    let mut detail = format!("VM `{}` {why}", vm.name);
    for (label, reasons) in [("failed on", hosts(&vm.excluded)), ("refused by", hosts(&vm.refusals))] {
        for reason in reasons.lines() {
            detail += &format!("\n  {label} {reason}");
        }
    }
    for step in what_helps(&vm.advice).lines() {
        detail += &format!("\n  advice: {step}");
    }
    let look = match vm.node {
        Some(_) => format!("run `holm vm show {0}` and `holm vm log {0}` for details", vm.name),
        None if goal == Goal::Off => {
            format!(
                "the VM has no node, so there is nothing to stop. `holm vm explain {}` shows why",
                vm.name
            )
        }
        None => {
            format!("run `holm vm explain {0}` for details. To try again, run `holm vm start {0}`", vm.name)
        }
    };
    Error::Failed { detail, hint: Some(look) }
}

fn evaluate(vm: &Vm, goal: Goal) -> Verdict {
    let fault = || vm.fault.as_ref().map(|fault| format!(": {}", fault.message)).unwrap_or_default();
    let ended = || Verdict::Missed(format!("is {}{}", vm.status, fault()));
    if goal == Goal::Moved {
        return match &vm.cell_move {
            None if vm.task_state.is_some() => Verdict::Pending(pending(vm)),
            None => Verdict::Reached,
            Some(moving) if moving.under_way => {
                Verdict::Pending(format!("moving to cell {}: {}", moving.to, moving.message))
            }
            Some(moving) => Verdict::Missed(format!("was not moved: {}", moving.message)),
        };
    }
    if goal == Goal::Reconfigured && vm.status != VmStatus::Deleting {
        let Some(change) = &vm.pending else { return Verdict::Reached };
        let changes = crate::output::record::pending::changes(change);
        return match &change.reason {
            Some(_) if !change.has_failed() => Verdict::Reached,
            Some(reason) => Verdict::Missed(format!(
                "could not be changed: {reason}. Its node keeps trying. Pending: {changes}"
            )),
            None => Verdict::Pending(format!("{} ({changes})", pending(vm))),
        };
    }
    match (goal, vm.status, vm.task_state) {
        (Goal::Gone, _, _) => Verdict::Pending(pending(vm)),
        (_, VmStatus::Deleting, _) => Verdict::Missed("is being deleted".into()),
        (_, _, Some(_)) | (_, VmStatus::Build | VmStatus::Migrating, None) => Verdict::Pending(pending(vm)),
        // The status is the last one known.
        (Goal::Running, VmStatus::Active, None) if vm.node_up == Some(false) => Verdict::Pending(pending(vm)),
        (Goal::Running, VmStatus::Active, None) | (Goal::Off, VmStatus::Shutoff, None) => Verdict::Reached,
        (Goal::Paused, VmStatus::Paused, None) if vm.pause_requested => Verdict::Reached,
        (Goal::Paused, VmStatus::Active, None) if vm.pause_requested => Verdict::Pending("pausing".into()),
        (Goal::Resumed, VmStatus::Active, None) => Verdict::Reached,
        (Goal::Resumed, VmStatus::Paused, None) if !vm.pause_requested => Verdict::Pending("resuming".into()),
        (Goal::Off, VmStatus::Active | VmStatus::Paused, None) => Verdict::Missed("was started again".into()),
        (_, _, None) => ended(),
    }
}

/// The VM's progress in words: its step, the last report of its node, and what holds it up.
fn pending(vm: &Vm) -> String {
    let mut text = match vm.task_state {
        Some(step) => step.to_string(),
        None => vm.status.to_string(),
    };
    if vm.node.is_some() {
        text += &format!(" on {}", place(vm));
    }
    if vm.node_up == Some(false) {
        text += ", which does not respond";
    }
    // The observed step of an earlier run does not describe this one.
    let step = vm.observed.as_ref().filter(|observed| observed.run == vm.run).and_then(|o| o.step.as_ref());
    if let Some(step) = step {
        text += &format!(": {step}");
    }
    if vm.fits_nowhere() {
        text += &format!(", no node fits yet ({})", hosts(&vm.refusals).replace('\n', "; "));
    } else if let (VmStatus::Build, Some(fault)) = (vm.status, &vm.fault) {
        text += &format!(": {}", fault.message);
    }
    text
}

#[cfg(test)]
#[path = "wait_tests.rs"]
mod tests;
