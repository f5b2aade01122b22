//! A user's pause, and its difference from the pause during a copy of the disks.

use super::*;

fn paused() -> Vm {
    Vm { paused: true, ..active() }
}

fn held_by_user() -> Observation {
    let Observation::Known(instance) = here(10, 1, InstanceState::Paused) else { unreachable!() };
    Observation::Known(Instance { paused_by_user: true, ..instance })
}

#[test]
fn guest_follows_the_requested_pause() {
    let pause = Step::Pause { epoch: epoch(10), run: 1 };
    let (running, held_for_copy) = (here(10, 1, InstanceState::Running), here(10, 1, InstanceState::Paused));
    assert_eq!(plan(on(), Some(&paused()), &running), pause);
    assert_eq!(plan(on(), Some(&paused()), &held_for_copy), pause);
    assert_eq!(plan(on(), Some(&paused()), &held_by_user()), report(ObservedState::Paused));
    assert_eq!(plan(on(), Some(&active()), &held_by_user()), Step::Resume);
    assert_eq!(plan(on(), Some(&active()), &held_for_copy), report(ObservedState::Paused));
}

#[test]
fn outdated_record_does_not_resume_a_guest() {
    let cold = PlanContext { caught_up: false, ..on() };
    assert_eq!(plan(cold, Some(&active()), &held_by_user()), report(ObservedState::Paused));
}

#[test]
fn guest_is_not_paused_again_after_its_host_restarts() {
    let restarted = PlanContext { boot: BootId(Uuid::from_u128(2)), ..on() };
    let step = plan(restarted, Some(&paused()), &here(10, 1, InstanceState::Running));
    assert_eq!(step, report(ObservedState::Running));
}
