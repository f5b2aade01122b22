//! Says which commands N+1 judges before they are admitted, and finds the objections. The proposer asks; apply takes
//! the judgement only while nothing else was admitted since (`holm-model`, `apply/admission.rs`).
//!
//! N+1 must hold after a command that adds failover VMs. A command that only takes room must not take the place of a
//! failover VM that had one: it is not refused for room that was missing before.

use holm_model::feasible::has_status;
use holm_model::policy::NPlusOne;
use holm_model::resize::grows;
use holm_model::vm::{Availability, Vm, VmStatus, WantPower};
use holm_model::{Actor, Command, Reason, Revision, State, Timestamp, VmId};

use crate::decide::n_plus_one::NPlusOneChecker;

/// Whether this policy has the command judged. A policy that only warns asks about failover VMs alone.
pub fn is_judged(state: &State, policy: NPlusOne, command: &Command) -> bool {
    match policy {
        NPlusOne::Off => false,
        NPlusOne::Warn => brings_failover(state, command),
        NPlusOne::Refuse => brings_failover(state, command) || takes_room(state, command),
    }
}

/// Objections to a command of [`admitted_at`]: a sentence for each failure of N+1 that the command would bring. Quotas
/// are left to apply: a command that exceeds one now may fit when it is applied.
///
/// # Errors
/// The reason for which apply would refuse the command, which was then not judged.
pub fn objections(
    judge: &mut NPlusOneChecker,
    state: &State,
    at: Timestamp,
    actor: &Actor,
    command: &Command,
) -> Result<Vec<String>, Reason> {
    let unlimited = State { quotas: Default::default(), ..state.clone() };
    let after = judge.judge_after(&unlimited, at, actor, command)?;
    let mut verdict = after.verdict;
    if !verdict.holds() && !brings_failover(state, command) {
        verdict = verdict.beyond(&judge.judge(state));
    } else if !verdict.holds() {
        verdict.waiting.retain(|vm| !lacks_second_node(state, *vm));
        verdict.losses.retain(|loss| !loss.stuck.iter().all(|vm| lacks_second_node(state, *vm)));
    }
    Ok(verdict.sentences(&after.state))
}

/// Whether `vm` is replicated and on, and has no available node to fail over to. Refusing other VMs would not help it.
fn lacks_second_node(state: &State, vm: VmId) -> bool {
    let Some(vm) = state.vms.get(&vm).filter(|vm| vm.power.want == WantPower::On) else { return false };
    let owner = vm.claim.as_ref().map(|claim| claim.node);
    let is_available = |node| Some(node) != owner && state.nodes.get(&node).is_some_and(has_status);
    // A copy whose node the controller is about to choose is judged for that node.
    vm.mirror.as_ref().is_some_and(|mirror| {
        let is_decided = mirror.members().count() == 2 || mirror.refusal.is_some();
        is_decided && !mirror.members().any(|member| is_available(member.node))
    })
}

/// Whether the command adds or enlarges failover VMs. A VM that is off does not count.
pub fn brings_failover(state: &State, command: &Command) -> bool {
    match command {
        Command::CreateVm(vm) => vm.availability == Availability::Failover,
        Command::CreateVms(vms) => vms.items.iter().any(|vm| vm.availability == Availability::Failover),
        Command::CloneVm(clone) => {
            !clone.off && state.vms.get(&clone.source).is_some_and(|vm| !vm.spec.availability.is_pinned())
        }
        Command::RestoreTrash(restore) => {
            let vm = state.trash.get(&restore.item).and_then(|item| item.vm.as_ref());
            !restore.off
                && !restore.replaces
                && vm.is_some_and(|vm| vm.is_on && !vm.spec.availability.is_pinned())
        }
        Command::SetVmRescue(rescue) => {
            let starts = |vm: &Vm| !vm.spec.availability.is_pinned() && vm.power.want == WantPower::Off;
            state.vms.get(&rescue.vm).is_some_and(starts)
        }
        Command::SetVmPolicies(change) => {
            let vm = state.vms.get(&change.vm);
            let arms = change.availability == Some(Availability::Failover)
                && vm.is_some_and(|vm| vm.spec.availability != Availability::Failover);
            let counts = |vm: &Vm| {
                !vm.spec.has_screen && !vm.spec.availability.is_pinned() && vm.power.want == WantPower::On
            };
            arms || change.has_screen == Some(true) && vm.is_some_and(counts)
                || change.is_replicated == Some(true) && vm.is_some_and(|vm| !vm.spec.policies.is_replicated)
        }
        Command::ResizeVm(resize) => {
            let counts =
                |vm: &Vm| vm.spec.availability == Availability::Failover && vm.power.want == WantPower::On;
            state.vms.get(&resize.vm).is_some_and(counts) && grows(state, resize)
        }
        Command::SetVmPower(power) => {
            let vm = state.vms.get(&power.vm).filter(|vm| vm.spec.availability == Availability::Failover);
            // A VM that waits in BUILD was admitted when it was created, and apply does not ask about its start.
            let let_in = |vm: &Vm| vm.claim.is_some() || vm.status == VmStatus::Build;
            let off = vm.is_some_and(|vm| vm.power.want == WantPower::Off || !let_in(vm));
            power.want == WantPower::On && !power.reboot && off
        }
        _ => false,
    }
}

/// Whether the command lets a VM take room on a node that it did not take before.
fn takes_room(state: &State, command: &Command) -> bool {
    let vm = |id: &VmId| state.vms.get(id);
    match command {
        Command::CreateVm(_) | Command::CreateVms(_) | Command::CloneVm(_) | Command::MoveVms(_) => true,
        Command::RestoreTrash(restore) => !restore.replaces,
        Command::AdoptOrphan(adopt) => adopt.vm.is_some(),
        Command::SetVmPolicies(change) => {
            change.any_node && vm(&change.vm).is_some_and(|vm| vm.spec.node.is_some() && vm.waits())
                || change.has_screen == Some(true) && vm(&change.vm).is_some_and(|vm| !vm.spec.has_screen)
        }
        Command::SetVmPower(power) => {
            let homeless = |vm: &Vm| vm.claim.is_none() && !vm.waits();
            power.want == WantPower::On && !power.reboot && vm(&power.vm).is_some_and(homeless)
        }
        Command::AttachVolume(_) | Command::ResizeVolume(_) => true,
        Command::ResizeVm(resize) => grows(state, resize),
        Command::EvacuateVm(evacuated) => vm(&evacuated.vm).is_some_and(Vm::should_run),
        _ => false,
    }
}

/// The command, marked as judged and admitted at this revision; revision 0 means that it was not judged.
pub fn admitted_at(mut command: Command, judged: Revision) -> Command {
    let judged = Some(judged);
    match &mut command {
        Command::CreateVm(vm) => vm.admitted = judged,
        Command::CreateVms(vms) => vms.items.iter_mut().for_each(|vm| vm.admitted = judged),
        Command::SetVmPolicies(change) => change.admitted = judged,
        Command::SetVmPower(power) if power.want == WantPower::On => power.admitted = judged,
        Command::EvacuateVm(evacuated) => evacuated.admitted = judged,
        Command::AttachVolume(attach) => attach.admitted = judged,
        Command::ResizeVolume(resize) => resize.admitted = judged,
        Command::ResizeVm(resize) => resize.admitted = judged,
        Command::RestoreTrash(restore) => restore.admitted = judged,
        Command::AdoptOrphan(adopt) => adopt.vm.iter_mut().for_each(|vm| vm.admitted = judged),
        Command::CloneVm(clone) => clone.admitted = judged,
        Command::SetVmRescue(rescue) => rescue.admitted = judged,
        Command::MoveVms(moves) => moves.admitted = judged,
        _ => {}
    }
    command
}
