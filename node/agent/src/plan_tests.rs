//! The plan as a table: record, observation, next step.

use holm_model::vm::{
    Availability, Claim, Observed, ObservedState, Power, StopMode, TaskState, Vm, VmStatus, WantPower,
};
use holm_model::{BootId, ClusterId, Epoch, NodeId, Revision, Timestamp, VmId};
use holm_node_base::lease;
use holm_vmm::hypervisor::{ExitCause, Instance, InstanceState, Observation};
use uuid::Uuid;

use super::{PlanContext, Report, Step, plan};
use crate::test_vm::record;

#[path = "plan_tests/failover.rs"]
mod failover;
#[path = "plan_tests/hardware.rs"]
mod hardware;
#[path = "plan_tests/migration.rs"]
mod migration;
#[path = "plan_tests/pause.rs"]
mod pause;
#[path = "plan_tests/rules.rs"]
mod rules;

const ME: NodeId = NodeId(1);

fn boot() -> BootId {
    BootId(Uuid::from_u128(1))
}

fn on() -> PlanContext {
    PlanContext {
        me: ME,
        cluster: ClusterId(Uuid::from_u128(50)),
        boot: boot(),
        applied: Revision(100),
        caught_up: true,
        waited: false,
        removed: false,
        held: false,
        allowed_again: false,
        fenced: false,
        lease: lease::Status::None,
        overdue: false,
        is_stray: false,
        is_discarded: false,
        is_uncertain: false,
        is_seal_uncertain: false,
        migration: None,
        has_booted_again: false,
        turn: true,
        was_stopped_for_reboot: false,
    }
}

pub fn epoch(n: u64) -> Epoch {
    Epoch(Revision(n))
}

fn active() -> Vm {
    let observed =
        Observed { boot_id: boot(), sequence: 1, run: 1, state: ObservedState::Running, at: Timestamp(0) };
    Vm { status: VmStatus::Active, task_state: None, observed: Some(observed), ..record(ME) }
}

fn off(task_state: Option<TaskState>) -> Vm {
    let power = Power { want: WantPower::Off, ..record(ME).power };
    let told = if task_state.is_none() { ObservedState::Stopped } else { ObservedState::Running };
    let observed = active().observed.map(|observed| Observed { state: told, ..observed });
    Vm { power, status: VmStatus::Active, task_state, observed, ..active() }
}

fn forgotten() -> Vm {
    Vm { status: VmStatus::Error, observed: None, ..off(None) }
}

fn deleting() -> Vm {
    Vm { status: VmStatus::Deleting, task_state: Some(TaskState::Deleting), ..off(None) }
}

fn run(n: u64) -> Vm {
    Vm { power: Power { run: n, ..record(ME).power }, task_state: Some(TaskState::Rebooting), ..active() }
}

fn here(epoch_n: u64, run: u64, state: InstanceState) -> Observation {
    Observation::Known(Instance {
        epoch: epoch(epoch_n),
        released: false,
        run,
        boot_id: Some(boot()),
        armed: None,
        can_arm: true,
        paused_by_user: false,
        sealed_for: None,
        cluster: None,
        bound: false,
        state,
    })
}

fn changed(observed: Observation, change: impl FnOnce(&mut Instance)) -> Observation {
    let Observation::Known(mut instance) = observed else { unreachable!("the tests change what is known") };
    change(&mut instance);
    Observation::Known(instance)
}

fn last_boot(cause: ExitCause) -> Observation {
    Observation::Known(Instance {
        epoch: epoch(10),
        released: false,
        run: 1,
        boot_id: Some(BootId(Uuid::from_u128(99))),
        armed: None,
        can_arm: true,
        paused_by_user: false,
        sealed_for: None,
        cluster: None,
        bound: false,
        state: ended(cause),
    })
}

fn released(epoch_n: u64) -> Observation {
    Observation::Known(Instance {
        epoch: epoch(epoch_n),
        released: true,
        run: 0,
        boot_id: None,
        armed: None,
        can_arm: true,
        paused_by_user: false,
        sealed_for: None,
        cluster: None,
        bound: false,
        state: InstanceState::Prepared,
    })
}

fn ended(cause: ExitCause) -> InstanceState {
    InstanceState::Ended(cause)
}

fn failed() -> ExitCause {
    ExitCause::Failed { reason: "it died".into() }
}

fn report(state: ObservedState) -> Step {
    Step::Report(Report { epoch: epoch(10), run: 1, state, armed_for: None, note: None })
}

fn start(confirm: bool) -> Step {
    Step::Start { epoch: epoch(10), run: 1, confirm }
}

#[test]
fn the_next_step_follows_from_record_and_host() {
    use InstanceState::{Prepared, Running};
    let unknown = Observation::Unknown { reason: "no answer".into() };
    let died = ObservedState::Failed { reason: "it died".into() };
    let start_2 = Step::Start { epoch: epoch(10), run: 2, confirm: false };
    let give_up = Step::GiveUp { epoch: epoch(10), run: 1, reason: "it died".into() };
    let lost = ObservedState::Failed {
        reason: "the node has released this VM. Its disk still exists, but the VM cannot start again".into(),
    };
    let lags = Step::Wait("this node's copy of the cluster state is out of date");
    let table: Vec<(&str, Option<Vm>, Observation, Step)> = vec![
        (
            "unknown is never absent",
            Some(record(ME)),
            unknown,
            Step::Wait("the VM's state on this host is unknown"),
        ),
        ("placed here, nothing here", Some(record(ME)), Observation::Absent, start(true)),
        ("prepared before", Some(record(ME)), here(10, 0, Prepared), start(false)),
        ("runs, to be told", Some(record(ME)), here(10, 1, Running), report(ObservedState::Running)),
        ("runs, told", Some(active()), here(10, 1, Running), Step::Nothing),
        ("runs on, the replica lags", Some(active()), here(10, 2, Running), lags.clone()),
        ("a newer epoch is waited for", Some(active()), here(11, 1, Running), lags.clone()),
        ("an older epoch is ended", Some(active()), here(9, 1, Running), Step::Stop(StopMode::Force)),
        ("an older epoch is marked", Some(active()), here(9, 1, Prepared), Step::Release(epoch(9))),
        ("an older epoch is removed", Some(active()), released(9), Step::Forget),
        ("a released epoch never starts", Some(record(ME)), released(10), give_back()),
        ("reboot ends the run", Some(run(2)), here(10, 1, Running), Step::Stop(StopMode::Force)),
        ("reboot begins the next", Some(run(2)), here(10, 1, ended(ExitCause::Requested)), start_2),
        ("the host went down", Some(active()), here(10, 1, ended(ExitCause::HostLost)), start(false)),
        ("powered off with the host", Some(active()), last_boot(ExitCause::Requested), start(false)),
        (
            "the guest went off",
            Some(active()),
            here(10, 1, ended(ExitCause::GuestOff)),
            report(ObservedState::GuestOff),
        ),
        ("the VMM died", Some(active()), here(10, 1, ended(failed())), report(died)),
        ("the VMM died building", Some(record(ME)), here(10, 1, ended(failed())), give_up),
        ("a stop this replica has not seen", Some(off(None)), here(10, 2, Running), lags.clone()),
        ("given back, but it had run", Some(active()), released(10), report(lost)),
        ("given back, off and told", Some(off(None)), released(10), Step::Nothing),
        (
            "stopped by a record the replica has not seen",
            Some(active()),
            here(10, 1, ended(ExitCause::Requested)),
            report(ObservedState::Stopped),
        ),
        (
            "to stop",
            Some(off(Some(TaskState::PoweringOff))),
            here(10, 1, Running),
            Step::Stop(StopMode::Force),
        ),
        (
            "stopped, to be told",
            Some(off(Some(TaskState::PoweringOff))),
            here(10, 1, ended(ExitCause::Requested)),
            report(ObservedState::Stopped),
        ),
        ("off and told", Some(off(None)), here(10, 1, ended(ExitCause::GuestOff)), Step::Nothing),
        ("off and nothing here", Some(off(None)), Observation::Absent, Step::Nothing),
        (
            "off, and the record does not know how it is",
            Some(forgotten()),
            here(10, 1, ended(failed())),
            report(ObservedState::Stopped),
        ),
        ("delete ends it", Some(deleting()), here(10, 1, Running), Step::Stop(StopMode::Force)),
        (
            "delete marks it",
            Some(deleting()),
            here(10, 1, ended(ExitCause::Requested)),
            Step::Release(epoch(10)),
        ),
        ("delete marks even what never was", Some(deleting()), Observation::Absent, Step::Release(epoch(10))),
        ("delete gives it back", Some(deleting()), released(10), Step::FinishDelete(epoch(10))),
        ("deleted, removed", None, released(10), Step::Forget),
        ("elsewhere now, ended", Some(record(NodeId(2))), here(9, 1, Running), Step::Stop(StopMode::Force)),
        ("not ours, nothing here", Some(record(NodeId(2))), Observation::Absent, Step::Nothing),
        ("of a future the replica has not seen", None, here(101, 1, Running), lags),
    ];
    for (case, vm, observed, expected) in table {
        assert_eq!(plan(on(), vm.as_ref(), &observed), expected, "{case}");
    }
}

fn give_back() -> Step {
    Step::GiveBack {
        epoch: epoch(10),
        reason: "the VM could not be built. The reason was lost when the daemon restarted".into(),
    }
}

#[test]
fn a_cold_node_starts_what_it_had_only_with_a_quorum_or_after_waiting() {
    let had = here(10, 1, InstanceState::Ended(ExitCause::HostLost));
    let cold = PlanContext { caught_up: false, ..on() };
    let waited = PlanContext { waited: true, ..cold };
    let removed = PlanContext { removed: true, ..waited };
    let vm = Some(active());
    assert!(matches!(plan(cold, vm.as_ref(), &had), Step::Wait(_)));
    assert_eq!(plan(waited, vm.as_ref(), &had), start(false));
    assert!(matches!(plan(removed, vm.as_ref(), &had), Step::Wait(_)));
    // A VM that was never here needs a current state, however long the node waited.
    assert_eq!(plan(waited, vm.as_ref(), &Observation::Absent), start(true));
}

#[test]
fn no_vm_starts_or_is_reported_stopped_while_the_host_shuts_down() {
    let held = PlanContext { held: true, ..on() };
    let vm = Some(active());
    for state in [ended(ExitCause::Requested), ended(ExitCause::HostLost), InstanceState::Prepared] {
        assert!(matches!(plan(held, vm.as_ref(), &here(10, 1, state.clone())), Step::Wait(_)), "{state:?}");
    }
    assert!(matches!(plan(held, vm.as_ref(), &Observation::Absent), Step::Wait(_)));
}

#[test]
fn a_host_that_was_down_starts_its_vms_in_turn() {
    let not_yet = PlanContext { turn: false, ..on() };
    let wait = Step::WaitForTurn;
    let vm = Some(active());
    for cause in [ExitCause::HostLost, ExitCause::Requested, ExitCause::LeaseEnded] {
        assert_eq!(plan(not_yet, vm.as_ref(), &last_boot(cause.clone())), wait, "{cause:?}");
        assert_eq!(plan(on(), vm.as_ref(), &last_boot(cause.clone())), start(false), "{cause:?}");
    }
    // Powered off for a shutdown that was called off.
    let again = PlanContext { allowed_again: true, ..on() };
    let ended_now = here(10, 1, ended(ExitCause::Requested));
    assert_eq!(plan(again, vm.as_ref(), &ended_now), start(false));
    assert_eq!(plan(PlanContext { turn: false, ..again }, vm.as_ref(), &ended_now), wait);
    assert_eq!(
        plan(PlanContext { turn: false, ..on() }, vm.as_ref(), &ended_now),
        report(ObservedState::Stopped)
    );
    // A new run that the record asks for, not the one that was lost.
    let again = Step::Start { epoch: epoch(10), run: 2, confirm: false };
    assert_eq!(plan(not_yet, Some(&run(2)), &last_boot(ExitCause::Requested)), again);
}

#[test]
fn frozen_guest_is_reported_as_paused_once_per_reason_and_can_be_stopped() {
    let frozen = |reason: &str| here(10, 1, InstanceState::Frozen { reason: reason.into() });
    let noted = |state, note: &str| {
        Step::Report(Report { epoch: epoch(10), run: 1, state, armed_for: None, note: Some(note.into()) })
    };
    assert_eq!(plan(on(), Some(&active()), &frozen("slow")), noted(ObservedState::Paused, "slow"));

    let fault = holm_model::vm::Fault { message: "slow".into(), node: Some(ME), at: Timestamp(0) };
    let mut paused = Vm { status: VmStatus::Paused, fault: Some(fault), ..active() };
    paused.observed.as_mut().expect("a report").state = ObservedState::Paused;
    assert_eq!(plan(on(), Some(&paused), &frozen("slow")), Step::Nothing);
    assert_eq!(plan(on(), Some(&paused), &frozen("failed")), noted(ObservedState::Paused, "failed"));
    assert_eq!(
        plan(on(), Some(&paused), &here(10, 1, InstanceState::Running)),
        report(ObservedState::Running)
    );

    assert!(matches!(plan(on(), Some(&deleting()), &frozen("slow")), Step::Stop(_)));
    (paused.power.want, paused.task_state) = (WantPower::Off, Some(TaskState::PoweringOff));
    assert!(matches!(plan(on(), Some(&paused), &frozen("slow")), Step::Stop(_)));
    assert_eq!(
        plan(on(), Some(&paused), &here(10, 1, ended(ExitCause::Requested))),
        noted(ObservedState::Stopped, "the guest was still paused when it was stopped")
    );
}

#[test]
fn unchanged_vm_state_is_not_reported_again() {
    let told = |state: ObservedState, task_state| {
        let mut vm = active();
        vm.observed.as_mut().expect("it was told").state = state;
        Some(Vm { task_state, ..vm })
    };
    let hangs = || InstanceState::Unresponsive { reason: "it hangs".into() };
    let unknown = || ObservedState::Unknown { reason: "it hangs".into() };
    let died = || ObservedState::Failed { reason: "it died".into() };
    let table = [
        ("it hangs", told(unknown(), None), hangs(), Step::Nothing),
        (
            "it hangs while a reboot is asked for",
            told(unknown(), Some(TaskState::Rebooting)),
            hangs(),
            Step::Nothing,
        ),
        ("its policy restarts it", told(died(), Some(TaskState::Restarting)), ended(failed()), Step::Nothing),
        ("no policy restarts it", told(died(), None), ended(failed()), Step::Nothing),
        (
            "it was asked for again",
            told(died(), Some(TaskState::PoweringOn)),
            ended(failed()),
            report(died()),
        ),
    ];
    for (case, vm, state, expected) in table {
        assert_eq!(plan(on(), vm.as_ref(), &here(10, 1, state)), expected, "{case}");
    }
    // The leader has begun the next run.
    let next = Step::Start { epoch: epoch(10), run: 2, confirm: false };
    assert_eq!(plan(on(), Some(&run(2)), &here(10, 1, ended(failed()))), next);
}

#[test]
fn placement_that_the_cluster_has_lost_is_left_alone() {
    let lost = PlanContext { is_stray: true, ..on() };
    let running = here(20, 1, InstanceState::Running);
    assert_eq!(plan(lost, None, &running), Step::Nothing);
    for node in [ME, NodeId(2)] {
        let step = plan(lost, Some(&record(node)), &running);
        assert!(matches!(step, Step::Nothing | Step::Wait(_) | Step::WaitForTurn), "{step:?}");
    }
}

#[test]
fn vm_that_lost_changes_may_have_moved_is_not_built_again() {
    let uncertain = PlanContext { is_uncertain: true, ..on() };
    let step = plan(uncertain, Some(&record(ME)), &Observation::Absent);
    let Step::Report(Report { state: ObservedState::Failed { reason }, .. }) = step else {
        panic!("{step:?}")
    };
    assert!(reason.contains("holm check"), "{reason}");
    let behind = PlanContext { caught_up: false, ..uncertain };
    assert!(matches!(plan(behind, Some(&record(ME)), &Observation::Absent), Step::Wait(_)));
}

#[test]
fn run_that_a_lost_change_began_goes_on_and_is_reported() {
    let uncertain = PlanContext { is_uncertain: true, ..on() };
    let step = plan(uncertain, Some(&record(ME)), &here(10, 3, InstanceState::Running));
    assert!(matches!(step, Step::Report(Report { run: 3, .. })), "{step:?}");
}

#[test]
fn clone_does_not_start_before_its_disks_are_complete() {
    let clone = Vm { clone_of: Some(VmId(Uuid::from_u128(99))), ..record(ME) };
    for observed in [Observation::Absent, here(10, 0, InstanceState::Prepared)] {
        assert_eq!(plan(on(), Some(&clone), &observed), Step::Nothing);
    }
}

#[test]
fn orphan_in_the_directory_does_not_block_a_stop_or_a_deletion() {
    let step = |vm: Vm, state| plan(PlanContext { is_stray: true, ..on() }, Some(&vm), &here(20, 1, state));
    let stopping = || off(Some(TaskState::PoweringOff));
    assert_eq!(step(deleting(), InstanceState::Running), Step::Abandon(epoch(10)));
    assert_eq!(step(stopping(), InstanceState::Running), Step::Stop(StopMode::Force));
    assert_eq!(step(stopping(), InstanceState::Prepared), report(ObservedState::Stopped));
    assert!(matches!(step(active(), InstanceState::Running), Step::Wait(_)));
}

#[test]
fn orphan_ends_only_when_it_is_discarded() {
    let step = |is_discarded| {
        plan(PlanContext { is_stray: true, is_discarded, ..on() }, None, &here(20, 1, InstanceState::Running))
    };
    assert_eq!([step(false), step(true)], [Step::Nothing, Step::Stop(StopMode::Force)]);
}
