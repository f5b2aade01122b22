//! Decides when to give a VM the hardware in its record.
//!
//! A change of hardware has the lowest priority. Any other step comes first, and cancels a change that is in progress. The
//! exception is the report that ends a start or a stop, so that a VM never appears settled with an outdated `pending`.

use holm_model::vm::{Hardware, ObservedState, Vm, WantPower};
use holm_vmm::hypervisor::{InstanceState, Observation};

use super::context::{PlanContext, alive};
use super::step::{Guest, HardwareTarget, Step};

/// Replaces `planned`, the result of [`plan`](super::plan), if the VM's hardware needs attention first. `tried` is the target
/// of the last attempt, unless another attempt is due.
pub fn with_hardware(
    planned: Step,
    on: PlanContext,
    vm: Option<&Vm>,
    observed: &Observation,
    tried: Option<HardwareTarget>,
) -> Step {
    let Some(vm) = vm else { return planned };
    let may_precede = match &planned {
        Step::Nothing => true,
        Step::Report(report) => {
            let settles = matches!(report.state, ObservedState::Running | ObservedState::Stopped);
            settles && vm.task_state.is_some() && vm.pending.is_some()
        }
        _ => false,
    };
    match target(on, vm, observed) {
        Some(target) if may_precede && tried != Some(target) => Step::Reconfigure(target),
        _ => planned,
    }
}

fn target(on: PlanContext, vm: &Vm, observed: &Observation) -> Option<HardwareTarget> {
    // After a power cut, the replica can be older than the guest's hardware. An operation relies on disks that do not change.
    if !on.caught_up || on.removed || vm.operation.is_some() {
        return None;
    }
    let (epoch, run) = (vm.claim.as_ref().filter(|claim| claim.node == on.me)?.epoch, vm.power.run);
    let guest = match (observed, vm.power.want) {
        (Observation::Absent, WantPower::Off) => Guest::Off,
        (Observation::Known(here), want) if here.epoch == epoch && !here.released => {
            match (&here.state, want) {
                (InstanceState::Running, WantPower::On) if here.run == run => Guest::Running,
                (InstanceState::Paused, WantPower::On) if here.run == run => Guest::Paused,
                (state, WantPower::Off) if !alive(state) => Guest::Off,
                _ => return None,
            }
        }
        _ => return None,
    };
    let change = vm.pending.as_ref().map(|pending| pending.revision);
    // A recovered cluster may have lost the changes that the guest has, so only a new request counts there.
    let needs_check = guest == Guest::Running && !on.is_uncertain;
    (change.is_some() || needs_check).then_some(HardwareTarget { epoch, run, guest, change })
}

/// Whether a guest that `has` this hardware needs no change. A disk may be larger than requested, because it never shrinks.
/// An interface may be missing, because a guest runs without the networks that its node lacks.
pub fn satisfies(has: &Hardware, wanted: &Hardware) -> bool {
    let is_there = |id, gib| has.volumes.iter().any(|volume| volume.id == id && volume.size_gib >= gib);
    (has.vcpus, has.memory_mib) == (wanted.vcpus, wanted.memory_mib)
        && has.disk_gib >= wanted.disk_gib
        && has.interfaces.iter().all(|mac| wanted.interfaces.contains(mac))
        && has.volumes.len() == wanted.volumes.len()
        && wanted.volumes.iter().all(|volume| is_there(volume.id, volume.size_gib))
}
