//! Both nodes of a migration, as tables (FENCING.md, rule 21). This node's epoch is 10 on either side.

use holm_model::OperationId;
use holm_model::operation::Arrival;
use holm_model::vm::Vacate;
use holm_vmm::hypervisor::InstanceState::{Incoming, Paused, Prepared, Running};
use holm_vmm::lease::LeaseId;

use super::super::Migrating;
use super::*;

const OTHER: NodeId = NodeId(2);
const OPERATION: OperationId = OperationId(Uuid::from_u128(3));
const LEASE: LeaseId = LeaseId(7);
const KILL: Step = Step::Stop(StopMode::Force);
const RESUMED: Arrival = Arrival::Resumed { pause_ms: None };
/// Stands for any reason to wait.
const WAIT: Step = Step::Wait("");

fn during(is_live: bool, is_handed_over: bool) -> PlanContext {
    PlanContext { migration: Some(Migrating { operation: OPERATION, is_live, is_handed_over }), ..on() }
}

fn claim(node: NodeId, n: u64) -> Claim {
    Claim { epoch: epoch(n), ..record(node).claim.expect("it is placed") }
}

fn leaving(to: u64, vm: Vm) -> Vm {
    Vm { destination: Some(Box::new(claim(OTHER, to))), ..vm }
}

fn arrived() -> Vm {
    Vm { observed: None, ..active() }
}

fn sealed(state: InstanceState) -> Observation {
    changed(here(10, 1, state), |here| here.sealed_for = Some(epoch(20)))
}

fn finish(arrival: Arrival) -> Step {
    Step::FinishMigration { operation: OPERATION, arrival }
}

fn resume(keep_paused: bool) -> Step {
    Step::ResumeIncoming { epoch: epoch(10), keep_paused }
}

#[track_caller]
fn check(table: Vec<(&str, PlanContext, Vm, Observation, Step)>) {
    for (case, on, vm, observed, expected) in table {
        let step = match plan(on, Some(&vm), &observed) {
            Step::Wait(_) => WAIT,
            step => step,
        };
        assert_eq!(step, expected, "{case}");
    }
}

#[test]
fn directory_of_a_reservation_lasts_as_long_as_the_reservation() {
    let elsewhere = || Vm { claim: Some(claim(OTHER, 5)), ..active() };
    let reserved = || Vm { destination: Some(Box::new(claim(ME, 10))), ..elsewhere() };
    let live = during(true, false);
    check(vec![
        ("nothing has arrived", live, reserved(), Observation::Absent, Step::Nothing),
        ("disks are arriving", live, reserved(), here(10, 0, Prepared), Step::Nothing),
        ("the receiver waits for the claim", live, reserved(), here(10, 1, Incoming), Step::Nothing),
        (
            "its lease has ended",
            PlanContext { overdue: true, ..live },
            reserved(),
            here(10, 1, Incoming),
            Step::Enforce,
        ),
        ("an older source is killed", live, reserved(), here(4, 1, Paused), KILL),
        ("an older epoch is released", live, reserved(), here(8, 0, Prepared), Step::Release(epoch(8))),
        ("and removed", live, reserved(), released(8), Step::Forget),
        ("an abandoned receiver", on(), elsewhere(), here(10, 1, Incoming), KILL),
        ("abandoned disks", on(), elsewhere(), here(10, 0, Prepared), Step::Release(epoch(10))),
        (
            "an old replica",
            PlanContext { applied: Revision(9), ..on() },
            elsewhere(),
            here(10, 1, Incoming),
            WAIT,
        ),
    ]);
}

#[test]
fn sealed_epoch_continues_only_after_its_reservation_has_failed() {
    let unseal = || Step::Unseal { epoch: epoch(10), to: epoch(20) };
    let (live, cold) = (during(true, false), during(false, false));
    let old = PlanContext { applied: Revision(19), caught_up: false, waited: true, ..on() };
    let uncertain = PlanContext { is_seal_uncertain: true, ..on() };
    let lost = || sealed(ended(ExitCause::HostLost));
    check(vec![
        ("the outcome is open", live, leaving(20, active()), sealed(Paused), Step::Nothing),
        ("the VMM has died", live, leaving(20, active()), sealed(ended(failed())), Step::Nothing),
        ("the host has rebooted", live, leaving(20, active()), lost(), Step::Nothing),
        ("the disks are being copied", cold, leaving(20, off(None)), lost(), Step::Nothing),
        ("an old replica neither starts it", old, active(), lost(), WAIT),
        ("nor lets it continue", old, active(), sealed(Paused), WAIT),
        ("the reservation has ended", on(), active(), sealed(Paused), unseal()),
        ("another reservation exists", live, leaving(30, active()), sealed(Paused), unseal()),
        ("it was handed over", on(), Vm { claim: Some(claim(OTHER, 20)), ..active() }, sealed(Paused), KILL),
        ("it is deleted", on(), deleting(), sealed(Paused), KILL),
        (
            "its lease has ended",
            PlanContext { overdue: true, ..live },
            leaving(20, active()),
            sealed(Paused),
            Step::Enforce,
        ),
        ("a stop needs no outcome", uncertain, off(Some(TaskState::PoweringOff)), sealed(Paused), KILL),
    ]);
    let step = plan(uncertain, Some(&active()), &sealed(Paused));
    assert!(matches!(step, Step::Report(Report { state: ObservedState::Unknown { .. }, .. })), "{step:?}");
}

#[test]
fn source_reports_only_the_end_of_a_migrating_guest() {
    let fail = |restart| Step::FailMigration { operation: OPERATION, restart };
    let (live, vm) = (during(true, false), || leaving(20, active()));
    let isolated = PlanContext { caught_up: false, waited: true, ..live };
    let stopping = leaving(20, off(Some(TaskState::PoweringOff)));
    check(vec![
        ("the VMM has paused it", live, vm(), here(10, 1, Paused), Step::Nothing),
        ("it has rebooted", live, vm(), here(10, 1, ended(ExitCause::GuestReset)), fail(true)),
        (
            "a cancellation came first",
            on(),
            active(),
            here(10, 1, ended(ExitCause::GuestReset)),
            start(false),
        ),
        ("an old shim has lost its VMM", live, vm(), here(10, 1, ended(failed())), fail(true)),
        ("it has powered off", live, vm(), here(10, 1, ended(ExitCause::GuestOff)), fail(false)),
        ("a power cut before the seal", isolated, vm(), last_boot(ExitCause::HostLost), start(false)),
        ("a queued VM is reported", live, active(), here(10, 1, Paused), report(ObservedState::Paused)),
        ("a cold migration stops it", during(false, false), stopping, here(10, 1, Running), KILL),
    ]);
}

#[test]
fn receiver_resumes_under_the_conditions_of_a_start() {
    let live = during(true, true);
    let receiver = || here(10, 1, Incoming);
    let armed = || changed(receiver(), |here| here.armed = Some(LEASE));
    let failover = || {
        let mut vm =
            Vm { claim: Some(Claim { availability: Availability::Failover, ..claim(ME, 10) }), ..arrived() };
        vm.spec.availability = Availability::Failover;
        vm
    };
    let with = |lease| PlanContext { lease, ..live };
    let ready = with(lease::Status::Ready(LEASE));
    let restarted = PlanContext { caught_up: false, ..live };
    let mut vacating = arrived();
    let stop = StopMode::Graceful { timeout_s: 60 };
    vacating.recovery.vacate = Some(Vacate { since: Timestamp(0), reason: "drain".into(), stop, to: None });
    check(vec![
        ("pinned", live, arrived(), receiver(), resume(false)),
        ("paused by a user", live, Vm { paused: true, ..arrived() }, receiver(), resume(true)),
        ("a new daemon", restarted, arrived(), receiver(), WAIT),
        (
            "a new daemon without a quorum",
            PlanContext { waited: true, ..restarted },
            arrived(),
            receiver(),
            resume(false),
        ),
        ("the host shuts down", PlanContext { held: true, ..live }, arrived(), receiver(), WAIT),
        ("the node was removed", PlanContext { removed: true, ..live }, arrived(), receiver(), WAIT),
        ("failover", ready, failover(), armed(), resume(false)),
        ("failover without a lease", live, failover(), armed(), WAIT),
        ("failover with an old replica", with(lease::Status::Behind(LEASE)), failover(), armed(), WAIT),
        ("failover on a fenced node", PlanContext { fenced: true, ..ready }, failover(), armed(), WAIT),
        ("failover is armed first", ready, failover(), receiver(), Step::Arm(LEASE)),
        ("a drain takes the VM away", on(), vacating, receiver(), KILL),
        ("a later run is wanted", on(), run(2), receiver(), KILL),
    ]);
}

#[test]
fn destination_reports_the_true_arrival() {
    let (live, lost) = (during(true, true), || finish(Arrival::GuestLost));
    let isolated = PlanContext { caught_up: false, ..live };
    let after_power_cut = || last_boot(ExitCause::HostLost);
    let user_paused = changed(here(10, 1, Paused), |here| here.paused_by_user = true);
    check(vec![
        ("cold", during(false, true), off(None), here(10, 0, Prepared), finish(Arrival::Stored)),
        ("running", live, arrived(), here(10, 1, Running), finish(RESUMED)),
        ("paused", live, arrived(), user_paused.clone(), finish(RESUMED)),
        (
            "the pause stays",
            on(),
            Vm { paused: true, ..arrived() },
            user_paused,
            report(ObservedState::Paused),
        ),
        ("powered off since", live, arrived(), here(10, 1, ended(ExitCause::GuestOff)), finish(RESUMED)),
        ("the receiver has died", live, arrived(), here(10, 1, ended(failed())), lost()),
        ("the host has rebooted", live, arrived(), after_power_cut(), lost()),
        ("it waits for a quorum", isolated, arrived(), after_power_cut(), WAIT),
        (
            "and starts without one",
            PlanContext { waited: true, ..isolated },
            arrived(),
            after_power_cut(),
            start(false),
        ),
        (
            "which is no resume",
            PlanContext { has_booted_again: true, ..live },
            arrived(),
            here(10, 1, Running),
            lost(),
        ),
    ]);
}
