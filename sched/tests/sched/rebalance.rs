//! Tests of rebalancing: which VMs are moved, which stay, and that it ends.

use holm_model::command::{Command, CreateVm, MoveVms, ReleaseCause, Relocation, RemoveNode};
use holm_model::flavor::Size;
use holm_model::group::GroupPolicy;
use holm_model::limits::MOVES_AT_ONCE;
use holm_model::operation::{MigrationCause, MigrationRequest};
use holm_model::scheduling::Scheduling;
use holm_model::vm::{Availability, DiskLoss, StopMode, VmStatus, WantPower};
use holm_model::{GroupId, NodeId, Outcome, Reply, VmId};
use holm_sched::rebalance::{Bounds, Move, Plan, Scope, due, rebalance};
use holm_sched::{Policy, explain};
use holm_wording::Worded;

use crate::cluster::{Cluster, MEDIUM, strings};
use crate::sweep;
use crate::world::{Dice, world};

/// 1 of 8 vCPUs, and no disk that would be lost by a move.
const ONE: Size = Size { vcpus: 1, memory_mib: 16, disk_gib: 0 };

fn failover(vm: &mut CreateVm) {
    vm.availability = Availability::Failover;
    vm.policies.disk_loss = DiskLoss::Recreate;
}

fn on(cluster: &mut Cluster, node: u64, size: Size, change: impl FnOnce(&mut CreateVm)) -> VmId {
    let nodes: Vec<u64> = cluster.state.nodes.keys().map(|node| node.0).collect();
    nodes.iter().filter(|other| **other != node).for_each(|other| cluster.cordon(*other, "test"));
    let vm = cluster.create(size, change);
    assert_eq!(cluster.placed_on(vm), Some(node));
    cluster.run(vm);
    nodes.into_iter().for_each(|node| cluster.uncordon(node));
    vm
}

fn plan(cluster: &Cluster) -> Plan {
    rebalance(&cluster.state, &Policy::of(&cluster.state.scheduler), Bounds::default(), Scope::Failover)
}

/// A cluster whose balance counts vCPUs only.
fn by_cpu(multiplier: i64) -> Cluster {
    let mut cluster = Cluster::of(&[MEDIUM; 3]);
    cluster.policy(|policy| policy.weighers = [("Cpu".to_owned(), multiplier)].into());
    cluster
}

/// Orders moves, and returns the refusals. Without `migration`, they are those of release 0.7.0.
fn order(cluster: &mut Cluster, moves: &[Move], migration: Option<MigrationRequest>) -> Vec<String> {
    let moves = moves.iter().map(|moved| {
        let epoch = cluster.record(moved.vm).claim.as_ref().expect("it is placed").epoch;
        Relocation { vm: moved.vm, epoch, to: moved.to, gain: moved.gain, cold: moved.cold }
    });
    let (moves, stop) = (moves.collect(), StopMode::Force);
    let command = MoveVms { later: Vec::new(), migration, moves, stop, planned: Some(1), admitted: None };
    let Outcome::Moved { refused, .. } = cluster.done(Command::MoveVms(command)).outcome else { panic!() };
    refused.iter().map(|(_, reason)| reason.worded()).collect()
}

fn migrate(cluster: &mut Cluster, moves: &[Move]) {
    let request = MigrationRequest { cause: MigrationCause::Rebalance, ..MigrationRequest::default() };
    assert_eq!(order(cluster, moves, Some(request)), [""; 0]);
}

/// Completes the migrations, and checks that the VMs are where they were moved to.
fn arrive(cluster: &mut Cluster, moves: &[Move]) {
    cluster.control();
    while let Some(moved) = moves.iter().find(|moved| cluster.reserved(moved.vm).is_some()) {
        cluster.complete(moved.vm);
    }
    moves.iter().for_each(|moved| assert_eq!(cluster.node_of(moved.vm), moved.to.0, "{moved:?}"));
}

fn carry_out(cluster: &mut Cluster, plan: &Plan) {
    for moved in plan.moves.chunks(1) {
        migrate(cluster, moved);
        arrive(cluster, moved);
    }
}

#[test]
fn six_vms_on_one_of_three_hosts_become_two_on_each() {
    let mut cluster = by_cpu(1000);
    (0..6).for_each(|_| _ = on(&mut cluster, 1, ONE, failover));
    let plan = plan(&cluster);
    // Shares 0.75, 0, 0: mean 0.25, variance 0.125, deviation 0.353553.
    assert_eq!((plan.before, plan.after), (353_553, 0));
    // After the first move 0.625, 0.125, 0: variance 0.0729166, deviation 0.270030.
    assert_eq!(plan.moves[0].gain, 353_553 - 270_030);
    let to: Vec<u64> = plan.moves.iter().map(|moved| moved.to.0).collect();
    let count = |node| to.iter().filter(|to| **to == node).count();
    assert_eq!((count(1), count(2), count(3)), (0, 2, 2));
    assert_eq!(plan.moves.iter().map(|moved| moved.gain).sum::<u64>(), 353_553);

    carry_out(&mut cluster, &plan);
    assert_eq!(self::plan(&cluster).moves, []);
}

#[test]
fn a_negative_multiplier_packs() {
    let mut cluster = by_cpu(-1000);
    (1..=3).for_each(|node| _ = on(&mut cluster, node, ONE, failover));
    let plan = plan(&cluster);
    assert_eq!(plan.moves.len(), 2);
    assert_eq!(plan.moves[0].to, plan.moves[1].to);
    // Shares 0.375, 0, 0: deviation 0.176776, which is what packing wants.
    assert_eq!((plan.before, plan.after), (0, -176_776));
}

#[test]
fn vms_that_cannot_move_are_listed_with_the_reason() {
    let mut cluster = by_cpu(1000);
    let disk = Size { disk_gib: 1, ..ONE };
    let cases = [
        (
            on(&mut cluster, 1, ONE, |_| {}),
            "the VM is pinned and running. Add --migrate, or use `holm vm migrate`",
        ),
        (on(&mut cluster, 1, disk, |_| {}), "the VM is pinned. Add --migrate, or use `holm vm migrate`"),
        (
            on(&mut cluster, 1, ONE, |vm| vm.node = Some(NodeId(1))),
            "the VM is bound to its node. Release it with `holm vm set NAME --any-node`",
        ),
    ];
    cluster.switch_off(cases[1].0);
    let plan = plan(&cluster);
    assert_eq!(plan.moves, []);
    let fixed: Vec<_> = plan.fixed.iter().map(|fixed| (fixed.vm, fixed.why.as_str())).collect();
    assert_eq!(fixed, cases);
}

#[test]
fn groups_stay_apart_and_the_bounds_hold() {
    let mut cluster = by_cpu(1000);
    let apart: GroupId = cluster.group(1, GroupPolicy::AntiAffinity, Some(2));
    let member = |vm: &mut CreateVm| {
        failover(vm);
        vm.scheduling = Scheduling { group: Some(apart), ..Scheduling::default() };
    };
    for node in [2, 2, 3, 3, 1] {
        on(&mut cluster, node, ONE, member);
    }
    (0..3).for_each(|_| _ = on(&mut cluster, 1, ONE, failover));
    let policy = Policy::of(&cluster.state.scheduler);
    let of = |max_moves, min_gain| {
        rebalance(&cluster.state, &policy, Bounds { max_moves, min_gain }, Scope::Failover).moves
    };
    // 4, 2, 2 of 8: one move more would only exchange places; a member of the group could not go at all.
    assert!(of(10, 1).iter().all(|moved| cluster.record(moved.vm).spec.scheduling.group.is_none()));
    (0..2).for_each(|_| _ = on(&mut cluster, 1, ONE, failover));
    let of = |max_moves, min_gain| {
        rebalance(&cluster.state, &policy, Bounds { max_moves, min_gain }, Scope::Failover).moves
    };
    let moves = of(10, 1);
    assert_eq!(moves.len(), 2, "6, 2, 2 become 4, 3, 3");
    assert!(moves.iter().all(|moved| cluster.record(moved.vm).spec.scheduling.group.is_none()));
    assert_eq!(of(1, 1).len(), 1);
    let together = moves[0].gain + moves[1].gain;
    assert_eq!((of(10, together), of(10, together + 1)), (moves, Vec::new()));
}

#[test]
fn guest_is_stopped_only_for_a_move_that_reaches_the_threshold_alone() {
    let mut cluster = by_cpu(1000);
    (0..4).for_each(|_| _ = on(&mut cluster, 1, Size { disk_gib: 1, ..ONE }, failover));
    let policy = Policy::of(&cluster.state.scheduler);
    let cold = |cluster: &Cluster, min_gain, scope| {
        let plan = rebalance(&cluster.state, &policy, Bounds { max_moves: 10, min_gain }, scope);
        Vec::from_iter(plan.moves.iter().map(|moved| moved.cold))
    };
    let above_each = plan(&cluster).moves.iter().map(|it| it.gain).max().unwrap() + 1;
    assert_eq!(cold(&cluster, above_each, Scope::Failover), [false; 2]);

    for (n, vendor) in [(1, "GenuineIntel"), (2, "AuthenticAMD"), (3, "AuthenticAMD")] {
        cluster.report_with(n, |report| report.capabilities = strings(&[("cpu_vendor", vendor)]));
    }
    assert_eq!(cold(&cluster, above_each, Scope::Failover), [true; 0]);
    assert_eq!(cold(&cluster, 1, Scope::All), [true; 0]);
    assert_eq!(cold(&cluster, 1, Scope::Failover), [true; 2]);
    let (_, begun) = begin(&mut cluster);
    assert!(!cluster.migration(begun[0].vm).unwrap().is_live);
    arrive(&mut cluster, &begun);
}

#[test]
fn node_that_takes_no_vms_loses_only_its_excess() {
    let mut cluster = by_cpu(1000);
    (0..6).for_each(|_| _ = on(&mut cluster, 1, ONE, failover));
    cluster.cordon(1, "test");
    let (planned, begun) = begin(&mut cluster);
    assert_eq!((planned, begun.len()), (4, 4));
    arrive(&mut cluster, &begun);
    let next = plan(&cluster);
    assert_eq!((next.before, next.moves), (0, Vec::new()));
}

#[test]
fn vms_that_a_filter_keeps_in_place_are_listed() {
    let mut cluster = by_cpu(1000);
    let group = cluster.group(1, GroupPolicy::Affinity, None);
    for _ in 0..2 {
        on(&mut cluster, 1, ONE, |vm| {
            failover(vm);
            vm.scheduling.group = Some(group);
        });
    }
    let plan = plan(&cluster);
    assert_eq!((plan.moves.len(), plan.fixed.len()), (0, 2));
    assert!(
        plan.fixed[0].why.starts_with("the VM cannot move to node `n2`: ServerGroup: affinity"),
        "{plan:?}"
    );
}

/// Six VMs that are off on the first of three hosts, one of which release 0.7.0 has moved, and the node it was moved to.
fn moved_while_off() -> (Cluster, VmId, u64) {
    let mut cluster = by_cpu(1000);
    let vms = [0; 6].map(|_| on(&mut cluster, 1, ONE, |_| {}));
    vms.iter().for_each(|vm| cluster.switch_off(*vm));
    let moves = plan(&cluster).moves[..1].to_vec();
    let (vm, to) = (moves[0].vm, moves[0].to.0);
    assert_eq!(order(&mut cluster, &moves, None), [""; 0]);
    cluster.release(vm, ReleaseCause::Vacated);
    let record = cluster.record(vm);
    assert_eq!((record.status, record.claim.is_some()), (VmStatus::Shutoff, false), "off, and on no node");
    assert_eq!(cluster.placed_on(vm), None, "it is not wanted");
    (cluster, vm, to)
}

#[test]
fn vm_that_was_moved_while_off_counts_on_its_destination() {
    let (mut cluster, vm, to) = moved_while_off();
    let expected = plan(&cluster).before;
    assert_eq!(start(&mut cluster, vm), Some(to));
    assert_eq!(plan(&cluster).before, expected);
}

fn start(cluster: &mut Cluster, vm: VmId) -> Option<u64> {
    assert!(matches!(cluster.power(vm, WantPower::On, None), Reply::Done(_)));
    cluster.placed_on(vm)
}

#[test]
fn a_stopped_vm_that_was_moved_starts_on_its_new_node() {
    let (mut cluster, vm, to) = moved_while_off();
    // Any other host would be better now.
    (0..3).for_each(|_| _ = on(&mut cluster, to, ONE, |_| {}));
    let explained = explain(&cluster.state, &Policy::of(&cluster.state.scheduler), cluster.record(vm));
    assert_eq!(explained.best, Some(NodeId(to)));
    assert_eq!(start(&mut cluster, vm), Some(to));
    let record = cluster.record(vm);
    assert_eq!(record.recovery.move_to, None, "it has arrived");
}

#[test]
fn a_moved_vm_goes_elsewhere_when_its_new_node_is_full() {
    type Change = fn(&mut Cluster, u64);
    let changes: [Change; 4] = [
        |cluster, to| cluster.cordon(to, "meanwhile"),
        |cluster, to| cluster.set_up(to, false),
        |cluster, to| _ = on(cluster, to, Size { vcpus: 8, ..ONE }, |_| {}),
        |cluster, to| {
            cluster.set_up(to, false);
            _ = cluster.done(Command::RemoveNode(RemoveNode { node: NodeId(to), confirm_node_off: true }));
        },
    ];
    for change in changes {
        let (mut cluster, vm, to) = moved_while_off();
        change(&mut cluster, to);
        assert!(start(&mut cluster, vm).is_some_and(|node| node != to));
        assert_eq!(cluster.record(vm).recovery.move_to, None);
    }
}

/// Begins the moves of the plan that may begin now, as an operator's call does.
fn begin(cluster: &mut Cluster) -> (usize, Vec<Move>) {
    let policy = Policy::of(&cluster.state.scheduler);
    let plan =
        rebalance(&cluster.state, &policy, Bounds { max_moves: 100, min_gain: 10_000 }, Scope::Failover);
    let due = Vec::from_iter(due(&cluster.state, &policy, &plan).into_iter().cloned());
    if !due.is_empty() {
        migrate(cluster, &due);
    }
    (plan.moves.len(), due)
}

#[test]
fn a_move_of_an_earlier_release_beside_too_many_is_refused() {
    let mut cluster = by_cpu(1000);
    (0..8).for_each(|_| _ = on(&mut cluster, 1, ONE, failover));
    let moves = plan(&cluster).moves;
    let refused = order(&mut cluster, &moves[..=MOVES_AT_ONCE], None);
    assert!(matches!(&refused[..], [last] if last.contains("including that of `")), "{refused:?}");
}

#[test]
fn vms_of_a_group_move_one_at_a_time() {
    let mut cluster = by_cpu(1000);
    let group = cluster.group(1, GroupPolicy::SoftAntiAffinity, None);
    for _ in 0..6 {
        on(&mut cluster, 1, ONE, |vm| {
            failover(vm);
            vm.scheduling.group = Some(group);
        });
    }
    let (planned, begun) = begin(&mut cluster);
    assert_eq!((planned, begun.len()), (4, 1));
    assert_eq!(begin(&mut cluster).1, []);
    arrive(&mut cluster, &begun);
    assert_eq!(begin(&mut cluster).1.len(), 1);
}

#[test]
fn a_move_to_a_host_whose_room_is_taken_by_vms_on_their_way_is_refused() {
    let mut cluster = by_cpu(1000);
    let vms = [0; 3].map(|_| on(&mut cluster, 1, ONE, failover));
    on(&mut cluster, 2, Size { vcpus: 7, ..ONE }, |_| {});
    let mut moved = |vms: &[VmId]| {
        let to = |vm: &VmId| {
            let epoch = cluster.record(*vm).claim.as_ref().expect("it is placed").epoch;
            Relocation { vm: *vm, epoch, to: NodeId(2), gain: 0, cold: false }
        };
        let (moves, stop) = (vms.iter().map(to).collect(), StopMode::Force);
        let done = cluster.done(Command::MoveVms(MoveVms {
            later: Vec::new(),
            migration: None,
            moves,
            stop,
            planned: Some(3),
            admitted: None,
        }));
        let Outcome::Moved { begun, refused, .. } = done.outcome else { panic!("{done:?}") };
        let begun: Vec<VmId> = begun.iter().map(|moved| moved.vm).collect();
        (begun, refused.iter().map(|(vm, reason)| format!("{vm}: {}", reason.worded())).collect::<Vec<_>>())
    };
    let full = |vm: VmId| format!("{vm}: Capacity: VCPU: 1 wanted, 0 free of 8");
    assert_eq!(moved(&vms[..2]), (vec![vms[0]], vec![full(vms[1])]));
    assert_eq!(moved(&vms[2..]), (vec![], vec![full(vms[2])]));
}

/// For random clusters: plans of many moves, begun a few at a time, end where they say, with no VM that waits.
#[test]
fn plans_of_many_moves_are_carried_out_a_few_at_a_time() {
    let (mut moved, mut together) = (0, 0);
    for seed in 0..sweep(900) {
        let mut cluster = movable_world(seed);
        for round in 0.. {
            assert!(round < 60, "seed {seed}: it does not end");
            let (_, begun) = begin(&mut cluster);
            if begun.is_empty() {
                break;
            }
            together += usize::from(begun.len() > 1);
            moved += begun.len();
            arrive(&mut cluster, &begun);
        }
    }
    assert!(moved > sweep(50) && together > sweep(8), "{moved} moves, {together} times some together");
}

/// A random cluster in which no VM waits, and most may be moved.
fn movable_world(seed: u64) -> Cluster {
    let mut cluster = world(seed);
    let mut dice = Dice(seed ^ 4);
    let all: Vec<VmId> = cluster.state.vms.keys().copied().collect();
    for id in all {
        let vm = cluster.state.vms.get_mut(&id).expect("it is there");
        vm.spec.policies.disk_loss = DiskLoss::Recreate;
        if !dice.once_in(3) {
            vm.spec.availability = Availability::Failover;
            vm.claim.iter_mut().for_each(|claim| claim.availability = Availability::Failover);
        }
    }
    cluster.state.waiting.clone().into_iter().for_each(|vm| cluster.delete(vm));
    let placed: Vec<VmId> = cluster.state.vms.keys().copied().collect();
    for vm in placed {
        if cluster.record(vm).claim.is_some() {
            cluster.run(vm);
        }
    }
    cluster
}

/// For random clusters: every plan improves, apply takes it, the VMs end where it says, the imbalance is what it said,
/// and repeated plans end.
#[test]
fn plans_of_random_clusters_are_carried_out_and_come_to_an_end() {
    let mut moved = 0;
    for seed in 0..sweep(800) {
        let mut cluster = movable_world(seed);
        let mut last = None;
        for round in 0.. {
            assert!(round < 20, "seed {seed}: it does not end");
            let plan = plan(&cluster);
            assert!(plan.after <= plan.before, "seed {seed}");
            assert_eq!(plan.before, last.unwrap_or(plan.before), "seed {seed}: what was foreseen");
            if plan.moves.is_empty() {
                break;
            }
            carry_out(&mut cluster, &plan);
            moved += plan.moves.len();
            last = Some(plan.after);
        }
    }
    assert!(moved > sweep(50), "only {moved} moves");
}
