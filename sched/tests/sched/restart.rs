//! Tests of restarts by policy: when they are due, and that the pauses grow up to a crash loop. Also tests the retries.

use holm_model::alert::{AlertKind, Subject};
use holm_model::alerts::{self, Readings, Verdict};
use holm_model::command::FenceNode;
use holm_model::node::DrainPinned;
use holm_model::vm::{ObservedState, RESTARTS_MAX, RestartPolicy, TaskState, VmStatus, WantPower};
use holm_model::{Command, NodeId, Reply, State, Timestamp, VmId};
use holm_sched::controllers::Restart;
use holm_sched::{Controller, Facts};

use crate::cluster::{Cluster, MEDIUM, SMALL_VM};
use crate::health::sick;

fn decide(cluster: &Cluster) -> Vec<Command> {
    Restart.decide(&cluster.state, &Facts { now: cluster.now, ..Facts::default() })
}

fn running(cluster: &mut Cluster, policy: RestartPolicy) -> VmId {
    let vm = cluster.create(SMALL_VM, |vm| vm.policies.restart_policy = policy);
    cluster.placed_on(vm);
    cluster.run(vm);
    vm
}

fn fails(cluster: &mut Cluster, vm: VmId) {
    cluster.tell(vm, ObservedState::Failed { reason: "it panicked".into() });
}

#[test]
fn a_restart_is_decided_when_its_pause_is_over_and_once() {
    let mut cluster = Cluster::of(&[MEDIUM]);
    let vm = running(&mut cluster, RestartPolicy::OnFailure);
    fails(&mut cluster, vm);
    assert_eq!(cluster.record(vm).task_state, Some(TaskState::Restarting));
    assert_eq!(decide(&cluster), [], "the first pause is 1 s");

    cluster.now = Timestamp(cluster.now.0 + 1_000);
    let commands = decide(&cluster);
    assert_eq!(commands.len(), 1);
    cluster.carry_out(commands);
    let record = cluster.record(vm);
    assert_eq!((record.power.run, record.task_state), (2, Some(TaskState::PoweringOn)));
    assert_eq!(decide(&cluster), [], "it is at rest");
}

#[test]
fn pauses_double_and_a_crash_loop_is_retried() {
    let mut cluster = Cluster::of(&[MEDIUM]);
    let vm = running(&mut cluster, RestartPolicy::Always);
    let mut pauses = Vec::new();
    for _ in 0..RESTARTS_MAX {
        fails(&mut cluster, vm);
        let due = cluster.record(vm).recovery.next_restart_at.expect("it is to be restarted");
        pauses.push(due.0 - cluster.now.0);
        cluster.now = due;
        let commands = decide(&cluster);
        cluster.carry_out(commands);
        cluster.run(vm);
    }
    assert_eq!(pauses, [1_000, 2_000, 4_000, 8_000, 16_000]);
    fails(&mut cluster, vm);
    assert_eq!((cluster.record(vm).status, cluster.record(vm).task_state), (VmStatus::Error, None));
    cluster.now = Timestamp(cluster.now.0 + 60_000);
    assert_eq!(decide(&cluster), []);
    assert!(starts_after(&mut cluster, vm, 120));
    for _ in 0..5 {
        cluster.run(vm);
        let verdicts =
            alerts::verdicts(&cluster.state, &Readings { now: cluster.now, ..Readings::default() });
        assert!(
            verdicts.contains(&((AlertKind::VmFailed, Subject::Vm(vm)), Verdict::Undecided)),
            "the alert continues"
        );
        fails(&mut cluster, vm);
        assert_eq!([179, 1].map(|seconds| starts_after(&mut cluster, vm, seconds)), [false, true]);
    }
}

fn starts_after(cluster: &mut Cluster, vm: VmId, seconds: u64) -> bool {
    cluster.now = cluster.now.after_ms(seconds * 1_000);
    cluster.carry_out(decide(cluster));
    assert_eq!(decide(cluster), []);
    cluster.record(vm).power.want == WantPower::On
}

fn start_fails(cluster: &mut Cluster, vm: VmId) {
    cluster.tell(vm, ObservedState::StartFailed { reason: "no space".into() });
    assert_eq!((cluster.record(vm).status, cluster.record(vm).task_state), (VmStatus::Error, None));
}

#[test]
fn failed_start_is_retried_without_a_policy_but_a_later_crash_is_not() {
    let mut cluster = Cluster::of(&[MEDIUM]);
    let vm = running(&mut cluster, RestartPolicy::Never);
    for pause_s in [30, 60, 120, 180, 180] {
        start_fails(&mut cluster, vm);
        assert_eq!([pause_s - 1, 1].map(|seconds| starts_after(&mut cluster, vm, seconds)), [false, true]);
    }
    fails(&mut cluster, vm);
    assert!(!starts_after(&mut cluster, vm, 900));
}

#[test]
fn end_of_the_fault_ends_the_pause() {
    let mut cluster = Cluster::of(&[MEDIUM]);
    let vm = running(&mut cluster, RestartPolicy::Never);
    sick(&mut cluster, 1, &["DiskFull"]);
    start_fails(&mut cluster, vm);
    sick(&mut cluster, 1, &[]);
    assert!(starts_after(&mut cluster, vm, 0));
}

#[test]
fn retry_never_overrides_a_stop_a_drain_or_a_missing_disk() {
    let obstacles: [fn(&mut Cluster, VmId); 3] = [
        |cluster, vm| assert!(matches!(cluster.power(vm, WantPower::Off, None), Reply::Done(_))),
        |cluster, _| cluster.drain(1, DrainPinned::Stop),
        |cluster, vm| cluster.state.vms.get_mut(&vm).unwrap().root.is_missing = true,
    ];
    for obstacle in obstacles {
        let mut cluster = Cluster::of(&[MEDIUM]);
        let vm = running(&mut cluster, RestartPolicy::Never);
        start_fails(&mut cluster, vm);
        cluster.now = cluster.now.after_ms(30_000);
        let decided = decide(&cluster).remove(0);
        obstacle(&mut cluster, vm);
        assert!(matches!(cluster.apply(decided), Reply::Rejected(_)));
        assert!(!starts_after(&mut cluster, vm, 900));
    }
}

#[test]
fn vm_that_awaits_a_retry_fails_over() {
    let mut cluster = Cluster::of(&[MEDIUM; 3]);
    let vm = cluster.failover_on(2, SMALL_VM);
    start_fails(&mut cluster, vm);
    cluster.done(Command::FenceNode(FenceNode { leadership: cluster.leadership(), node: NodeId(2) }));
    assert!(starts_after(&mut cluster, vm, 0));
    assert_eq!(cluster.placed_on(vm), Some(1));
}

#[test]
fn a_vm_whose_policy_asks_for_no_restart_stays_off() {
    let mut cluster = Cluster::of(&[MEDIUM]);
    let never = running(&mut cluster, RestartPolicy::Never);
    fails(&mut cluster, never);
    let on_failure = running(&mut cluster, RestartPolicy::OnFailure);
    cluster.tell(on_failure, ObservedState::GuestOff);
    cluster.now = Timestamp(cluster.now.0 + 60_000);
    assert_eq!(decide(&cluster), []);
}

#[test]
fn without_a_leadership_nothing_is_decided() {
    assert_eq!(Restart.decide(&State::default(), &Facts::default()), []);
}

#[test]
fn new_vm_that_met_a_full_disk_is_built_when_there_is_space() {
    let mut cluster = Cluster::of(&[MEDIUM]);
    let vm = cluster.vm(SMALL_VM);
    cluster.placed_on(vm);
    cluster.fail_build(vm, "no space");
    sick(&mut cluster, 1, &["DiskFull"]);
    assert_eq!(cluster.record(vm).status, VmStatus::Error);
    sick(&mut cluster, 1, &[]);
    assert_eq!(cluster.placed_on(vm), Some(1));
}

#[test]
fn operation_takes_over_the_start_of_a_retry() {
    let mut cluster = Cluster::of(&[MEDIUM; 2]);
    let vm = cluster.small_on(1);
    start_fails(&mut cluster, vm);
    assert!(cluster.state.starts_again(cluster.record(vm)));
    cluster.begin(vm, crate::migrating::cold());
    cluster.control();
    assert!(!starts_after(&mut cluster, vm, 30));
    cluster.complete(vm);
    assert_eq!((cluster.node_of(vm), cluster.record(vm).power.want), (2, WantPower::On));
}

#[test]
fn alert_of_failed_starts_ends_when_the_vm_runs() {
    let mut cluster = Cluster::of(&[MEDIUM]);
    let vm = running(&mut cluster, RestartPolicy::Always);
    for pause_s in [1, 2, 4, 8, 16, 180] {
        cluster.tell(vm, ObservedState::StartFailed { reason: "read-only".into() });
        assert!(starts_after(&mut cluster, vm, pause_s));
    }
    cluster.run(vm);
    let verdicts = alerts::verdicts(&cluster.state, &Readings { now: cluster.now, ..Readings::default() });
    assert!(verdicts.iter().all(|((kind, _), _)| *kind != AlertKind::VmFailed), "{verdicts:?}");
}
