//! Keeps lost, incomplete and duplicated VMs off until the cluster has the version in which apply does that.
//!
//! A cluster with a dead node cannot be upgraded, so this is the normal path for an evacuation during an upgrade.

use holm_api::Code;
use holm_model::command::SetVmPower;
use holm_model::reply::Outcome;
use holm_model::version::Feature;
use holm_model::vm::{Hold, StopMode, Vm, WantPower};
use holm_model::{Command, Reason, Revision, State, VmId, holds, lost_disks};
use holm_node_base::app::App;
use holm_sched::admission::admitted_at;
use holm_wording::Worded;

use crate::placement::trial_state::state_after;
use crate::{Basis, Build, Failure, Intent, READ_TIMEOUT, Result, perform};

/// Refuses a command that would start such a VM.
pub fn refuse(state: &State, intent: &Intent, command: &Command) -> Result<()> {
    let refuse_lost = |id: &VmId| match state.vms.get(id).and_then(|vm| lost_disks::obstacle(state, vm)) {
        Some(message) if !state.supports(Feature::AwaitedLosses) => {
            Err(Reason::WrongState { message }.into())
        }
        _ => Ok(()),
    };
    match command {
        Command::SetVmPower(power) if power.want == WantPower::On && !power.reboot => refuse_lost(&power.vm),
        Command::SetVmRescue(rescue) if rescue.image.is_some() => refuse_lost(&rescue.vm),
        Command::CloneVm(clone) if !clone.off => {
            let is_same = state.vms.get(&clone.source).is_some_and(|source| source.spec.has_no_seed);
            let hold = Hold { originals: Vec::from_iter(is_same.then_some(clone.source)), ..Hold::default() };
            refuse_hold(state, intent.project.name(), clone.id, &hold, true)
        }
        Command::RestoreTrash(restore)
            if !restore.off && !restore.replaces && !state.supports(Feature::IncompleteVms) =>
        {
            let Some((after, Outcome::Operation(id))) = rehearse(state, intent, command.clone()) else {
                return Ok(());
            };
            let vm = after.operations.get(&id).and_then(|operation| after.vms.get(&operation.vm()?));
            let Some((vm, item)) = vm.zip(state.trash.get(&restore.item)) else { return Ok(()) };
            refuse_hold(&after, &vm.project, vm.id, &holds::after_trash(&after, item, vm), vm.should_run())
        }
        _ => Ok(()),
    }
}

/// Refuses to give the VM `id` its disks if the cluster cannot store its `hold`. Only `--off` skips this check.
pub fn refuse_hold(state: &State, project: &str, id: VmId, hold: &Hold, starts: bool) -> Result<()> {
    if state.supports(Feature::IncompleteVms) {
        return Ok(());
    }
    let parts: Vec<String> = hold.missing.iter().map(|part| holds::describe(state, part).worded()).collect();
    let detail = match holds::original(state, project, id, &hold.originals).filter(|_| starts) {
        _ if !parts.is_empty() => format!("the VM would lack {}", parts.join(", ")),
        Some(original) => format!("the VM has no seed, so it would have the same identity as VM {original}"),
        None => return Ok(()),
    };
    Err(Failure::new(Code::WrongState, detail).hint("add --off, and correct this before you start the VM"))
}

/// Stops the VMs that would start without their data after the evacuation or the removal that `build` makes. A stop also cancels
/// the start at the end of a shutdown. Returns the revision of the last stop.
pub async fn stop_before_loss(app: &App, intent: &Intent, build: &Build<'_>) -> Result<Option<Revision>> {
    if app.raft.state().state.supports(Feature::AwaitedLosses) {
        return Ok(None);
    }
    let published = app.raft.read(READ_TIMEOUT).await?;
    let state = &published.state;
    if intent.answered(state)?.is_some() {
        return Ok(None);
    }
    let rehearsed = build(state).ok().and_then(|command| rehearse(state, intent, command));
    let Some((after, _)) = rehearsed else { return Ok(None) };
    let starts_blank = |vm: &&Vm| {
        let had_node = state.vms.get(&vm.id).is_some_and(|before| before.claim.is_some());
        let starts = vm.waits() && vm.should_run() || after.starts_again(vm);
        had_node && vm.claim.is_none() && starts && lost_disks::must_stay_off(&after, vm)
    };
    let vms: Vec<VmId> = after.vms.values().filter(starts_blank).map(|vm| vm.id).collect();
    let mut last = None;
    for vm in vms {
        let (want, stop, own) = (WantPower::Off, StopMode::Force, intent.once_more(&format!("stop {vm}")));
        let stop =
            Command::SetVmPower(SetVmPower { vm, want, reboot: false, stop, admitted: None, expected: None });
        last = Some(perform(&app.raft, &own, Basis::Local, |_| Ok(stop.clone())).await?.done.revision);
    }
    Ok(last)
}

/// None if apply refuses the command, which the real proposal then reports.
fn rehearse(state: &State, intent: &Intent, command: Command) -> Option<(State, Outcome)> {
    state_after(state, intent.actor(), admitted_at(command, state.revision)).ok()
}
