//! When the plan changes a VM's hardware.

use holm_model::port::Mac;
use holm_model::vm::{AttachedVolume, Hardware, PendingHardware};
use holm_model::{OperationId, VolumeId};

use super::*;
use crate::plan::{Guest, HardwareTarget, satisfies, with_hardware};

const CHANGE: Option<Revision> = Some(Revision(50));

fn hardware(volumes: &[(u128, u64)]) -> Hardware {
    let volume = |(id, size_gib): &(u128, u64)| AttachedVolume {
        id: VolumeId(Uuid::from_u128(*id)),
        size_gib: *size_gib,
    };
    Hardware {
        vcpus: 1,
        memory_mib: 64,
        disk_gib: 2,
        volumes: volumes.iter().map(volume).collect(),
        interfaces: Default::default(),
    }
}

fn changed(vm: Vm) -> Vm {
    Vm { pending: Some(Box::new(PendingHardware::new(Revision(50), hardware(&[])))), ..vm }
}

fn target(run: u64, guest: Guest, change: Option<Revision>) -> HardwareTarget {
    HardwareTarget { epoch: epoch(10), run, guest, change }
}

fn next(on: PlanContext, vm: &Vm, observed: &Observation, tried: Option<HardwareTarget>) -> Step {
    with_hardware(plan(on, Some(vm), observed), on, Some(vm), observed, tried)
}

fn running() -> Observation {
    here(10, 1, InstanceState::Running)
}

fn stopped() -> Observation {
    here(10, 1, InstanceState::Ended(ExitCause::Requested))
}

#[test]
fn pending_change_is_applied_to_running_paused_and_stopped_vms() {
    let observed = active().observed.map(|observed| Observed { state: ObservedState::Paused, ..observed });
    let paused = Vm { status: VmStatus::Paused, observed, ..active() };
    for (vm, observed, guest) in [
        (active(), running(), Guest::Running),
        (paused, here(10, 1, InstanceState::Paused), Guest::Paused),
        (off(None), stopped(), Guest::Off),
        (off(None), Observation::Absent, Guest::Off),
    ] {
        let (vm, target) = (changed(vm), target(1, guest, CHANGE));
        assert_eq!(next(on(), &vm, &observed, None), Step::Reconfigure(target));
        assert_eq!(next(on(), &vm, &observed, Some(target)), Step::Nothing, "{guest:?} was tried");
    }
}

#[test]
fn newer_change_or_other_guest_state_is_tried_at_once() {
    for tried in [target(1, Guest::Running, Some(Revision(40))), target(1, Guest::Paused, CHANGE)] {
        let step = next(on(), &changed(active()), &running(), Some(tried));
        assert_eq!(step, Step::Reconfigure(target(1, Guest::Running, CHANGE)));
    }
}

#[test]
fn enforcement_stops_and_deletion_come_before_a_change() {
    let overdue = PlanContext { overdue: true, ..on() };
    assert_eq!(next(overdue, &changed(active()), &running(), None), Step::Enforce);
    for vm in [off(Some(TaskState::PoweringOff)), deleting(), run(2)] {
        assert_eq!(next(on(), &changed(vm), &running(), None), Step::Stop(StopMode::Force));
    }
    assert_eq!(next(on(), &changed(deleting()), &stopped(), None), Step::Release(epoch(10)));
}

#[test]
fn change_is_tried_once_before_a_start_or_stop_is_reported() {
    for (vm, observed, target) in [
        (run(2), here(10, 2, InstanceState::Running), target(2, Guest::Running, CHANGE)),
        (off(Some(TaskState::PoweringOff)), stopped(), target(1, Guest::Off, CHANGE)),
    ] {
        assert!(matches!(next(on(), &vm, &observed, None), Step::Report(_)), "nothing is pending");
        let vm = changed(vm);
        assert_eq!(next(on(), &vm, &observed, None), Step::Reconfigure(target));
        assert!(matches!(next(on(), &vm, &observed, Some(target)), Step::Report(_)));
    }
}

#[test]
fn outdated_replica_changes_no_hardware() {
    let behind = PlanContext { caught_up: false, waited: true, ..on() };
    for vm in [active(), changed(active())] {
        assert_eq!(next(behind, &vm, &running(), None), Step::Nothing);
        assert!(matches!(next(on(), &vm, &here(10, 2, InstanceState::Running), None), Step::Wait(_)));
        assert!(matches!(next(on(), &vm, &here(11, 1, InstanceState::Running), None), Step::Wait(_)));
    }
}

#[test]
fn running_vm_is_checked_once_unless_the_cluster_has_lost_entries() {
    let check = target(1, Guest::Running, None);
    assert_eq!(next(on(), &active(), &running(), None), Step::Reconfigure(check));
    assert_eq!(next(on(), &active(), &running(), Some(check)), Step::Nothing);
    assert_eq!(next(on(), &off(None), &stopped(), None), Step::Nothing);
    assert_eq!(next(PlanContext { is_uncertain: true, ..on() }, &active(), &running(), None), Step::Nothing);
}

#[test]
fn change_waits_for_a_running_operation() {
    let vm = Vm { operation: Some(OperationId(Uuid::from_u128(9))), ..changed(active()) };
    assert!(!matches!(next(on(), &vm, &running(), None), Step::Reconfigure(_)));
}

#[test]
fn only_disks_may_be_larger_than_requested() {
    let wanted = hardware(&[(1, 5), (2, 0)]);
    for (has, expected) in [
        (hardware(&[(2, 0), (1, 5)]), true),
        (Hardware { disk_gib: 3, ..hardware(&[(1, 6), (2, 0)]) }, true),
        (Hardware { disk_gib: 1, ..wanted.clone() }, false),
        (Hardware { vcpus: 2, ..wanted.clone() }, false),
        (Hardware { memory_mib: 128, ..wanted.clone() }, false),
        (hardware(&[(1, 4), (2, 0)]), false),
        (hardware(&[(1, 5)]), false),
        (hardware(&[(1, 5), (2, 0), (3, 1)]), false),
    ] {
        assert_eq!(satisfies(&has, &wanted), expected, "{has:?}");
    }
}

#[test]
fn guest_may_lack_an_interface_but_not_have_another_one() {
    let with = |numbers: &[u8]| Hardware {
        interfaces: numbers.iter().map(|number| Mac([2, 0, 0, 0, 0, *number])).collect(),
        ..hardware(&[])
    };
    assert!(satisfies(&with(&[2]), &with(&[1, 2])));
    assert!(!satisfies(&with(&[1, 3]), &with(&[1, 2])));
}
