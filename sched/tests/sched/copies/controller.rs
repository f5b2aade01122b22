//! The controller that places second copies, begins verifications, and moves VMs away from failed disks.

use holm_model::command::{Command, MirrorReport, ReportMirror, SetClock};
use holm_model::flavor::Size;
use holm_model::group::GroupPolicy;
use holm_model::mirror::ReplicationPolicy;
use holm_model::operation::MigrationCause;
use holm_model::vm::Availability;
use holm_model::{NodeId, Timestamp};
use holm_sched::controllers::Copies;
use holm_sched::controllers::copies::MIGRATION_PAUSE_MS;
use holm_sched::{Controller, Facts};
use holm_wording::Worded;

use super::DB;
use crate::cluster::{Cluster, HostSize, MEDIUM, SMALL_VM};

const LARGE: HostSize = HostSize { vcpus: 64, memory_mib: 65_536, disk_gib: 1_000 };
const ALL_CPUS: Size = Size { vcpus: 8, ..SMALL_VM };

fn zone(cluster: &mut Cluster, n: u64) {
    cluster.aggregate(n.into(), &[n], &[("availability_zone", "east")]);
}

#[test]
fn weighers_choose_among_equal_nodes() {
    let mut cluster = Cluster::with_drbd(&[MEDIUM, MEDIUM, LARGE, MEDIUM]);
    let vm = cluster.single_on(1, DB);
    assert_eq!([cluster.tend_copies(), cluster.tend_copies()], [1, 0]);
    assert_eq!(cluster.members(vm), [1, 3]);
}

#[test]
fn another_zone_is_preferred() {
    let mut cluster = Cluster::with_drbd(&[MEDIUM, LARGE, MEDIUM]);
    zone(&mut cluster, 3);
    let vm = cluster.single_on(1, DB);
    cluster.tend_copies();
    assert_eq!(cluster.members(vm), [1, 3]);
}

#[test]
fn node_without_capacity_is_the_last_choice() {
    for (is_cordoned, members) in [(false, [1, 2]), (true, [1, 3])] {
        let mut cluster = Cluster::with_drbd(&[MEDIUM; 3]);
        zone(&mut cluster, 3);
        cluster.running_on(3, |cluster| cluster.vm(ALL_CPUS));
        let vm = cluster.single_on(1, DB);
        if is_cordoned {
            cluster.cordon(2, "repair");
        }
        cluster.tend_copies();
        assert_eq!(cluster.members(vm), members);
    }
}

#[test]
fn copies_of_one_node_spread_to_where_they_can_all_run() {
    let roomy = HostSize { vcpus: 8, ..LARGE };
    let mut cluster = Cluster::with_drbd(&[LARGE, roomy, MEDIUM]);
    let vms = [(); 2].map(|()| cluster.single_on(1, ALL_CPUS));
    cluster.tend_copies();
    assert_eq!(vms.map(|vm| cluster.members(vm)), [[1, 2], [1, 3]]);
}

#[test]
fn filters_of_the_vm_apply_to_its_second_copy() {
    let mut cluster = Cluster::with_drbd(&[MEDIUM, LARGE, MEDIUM]);
    cluster.aggregate(1, &[1, 3], &[("availability_zone", "east")]);
    let vm = cluster.create(DB, |vm| {
        (vm.availability, vm.policies.is_replicated) = (Availability::Failover, true);
        vm.scheduling.availability_zone = Some("east".into());
    });
    cluster.start_on(vm, 1);
    cluster.tend_copies();
    assert_eq!(cluster.members(vm), [1, 3]);
}

#[test]
fn affinity_group_keeps_its_second_copies_together() {
    let mut cluster = Cluster::with_drbd(&[MEDIUM; 4]);
    let group = Some(cluster.group(1, GroupPolicy::Affinity, None));
    let vms = [(); 3].map(|()| {
        let vm = cluster.create(SMALL_VM, |vm| {
            (vm.availability, vm.policies.is_replicated, vm.scheduling.group) =
                (Availability::Failover, true, group);
        });
        cluster.start_on(vm, 1);
        vm
    });
    assert_eq!(cluster.tend_copies(), 3);
    let first = cluster.members(vms[0]);
    assert_eq!((first.len(), cluster.members(vms[1]), cluster.members(vms[2])), (2, first.clone(), first));
}

#[test]
fn one_decision_does_not_overbook_and_records_its_refusal_once() {
    let mut cluster = Cluster::with_drbd(&[LARGE, MEDIUM, MEDIUM]);
    cluster.remove_drbd(3);
    let vms = [(); 2].map(|()| cluster.single_on(1, Size { disk_gib: 60, ..DB }));
    assert_eq!([cluster.tend_copies(), cluster.tend_copies()], [2, 0]);
    assert_eq!(vms.map(|vm| cluster.members(vm)), [vec![1, 2], vec![1]]);
    let refusal = cluster.mirror(vms[1]).refusal.as_ref().unwrap().worded();
    assert!(refusal.starts_with("n2: ") && refusal.ends_with("; n3: DRBD is missing"), "{refusal}");

    cluster.small_on(2);
    assert_eq!(cluster.tend_copies(), 0);
    cluster.install_drbd(3);
    cluster.tend_copies();
    assert_eq!(cluster.members(vms[1]), [1, 3]);
}

#[test]
fn silent_node_gets_no_copy_and_causes_no_refusal() {
    let mut cluster = Cluster::with_drbd(&[MEDIUM; 3]);
    cluster.single_on(1, DB);
    let facts = Facts { unheard: [NodeId(2), NodeId(3)].into(), ..cluster.facts_now() };
    assert_eq!(Copies.decide(&cluster.state, &facts), []);
}

#[test]
fn absent_copy_is_replaced_at_the_deadline() {
    let mut cluster = Cluster::with_drbd(&[MEDIUM; 3]);
    let vm = cluster.protected_on(1, 2, DB);
    cluster.set_up(2, false);
    cluster.drop_copy(vm, 2);
    let mut rest = None;
    cluster.now.0 += ReplicationPolicy::default().replace_after_ms.unwrap() - 1_000;
    assert_eq!(Copies.decide_unless_at_rest(&mut rest, &cluster.state, &cluster.facts_now()), []);
    cluster.now.0 += 1_000;
    cluster.carry_out(Copies.decide_unless_at_rest(&mut rest, &cluster.state, &cluster.facts_now()));
    assert_eq!(cluster.members(vm), [1, 3]);
    assert_eq!([1, 2, 3].map(|n| cluster.used_gib(n)), [30, 0, 30]);
}

#[test]
fn moved_clock_neither_ends_nor_prolongs_the_wait_for_a_faulty_copy() {
    const MONTH_MS: i64 = 30 * 24 * 3_600_000;
    for steps in [&[MONTH_MS][..], &[MONTH_MS, -MONTH_MS], &[-500_000]] {
        let mut cluster = Cluster::with_drbd(&[MEDIUM; 3]);
        let vm = cluster.protected_on(1, 2, DB);
        cluster.drop_copy(vm, 2);
        let report = MirrorReport::Problem(Some("input/output error".into()));
        cluster.done(Command::ReportMirror(ReportMirror { vm, node: NodeId(2), report }));
        for &by_ms in steps {
            cluster.done(Command::SetClock(SetClock { leadership: cluster.leadership(), by_ms }));
            cluster.now.0 = cluster.now.0.saturating_add_signed(by_ms);
        }
        cluster.now.0 += ReplicationPolicy::default().replace_after_ms.unwrap() - 1_000;
        cluster.tend_copies();
        assert_eq!(cluster.members(vm), [1, 2], "{steps:?}");
        cluster.now.0 += 1_000;
        cluster.tend_copies();
        assert_eq!(cluster.members(vm), [1, 3], "{steps:?}");
    }
}

#[test]
fn controller_rests_until_the_first_mirror_appears() {
    let mut cluster = Cluster::with_drbd(&[MEDIUM; 3]);
    let mut rest = None;
    assert_eq!(Copies.decide_unless_at_rest(&mut rest, &cluster.state, &cluster.facts_now()), []);
    let rest = rest.unwrap();
    assert_eq!(rest.until, Timestamp(u64::MAX));
    cluster.small_on(1);
    assert!(Copies.sees_the_same(&rest, &cluster.state, &cluster.facts_now()));
    cluster.single_on(1, DB);
    assert!(!Copies.sees_the_same(&rest, &cluster.state, &cluster.facts_now()));
}

#[test]
fn each_node_takes_part_in_one_verification_at_a_time() {
    let mut cluster = Cluster::with_drbd(&[MEDIUM; 4]);
    let vms = [(1, 2), (2, 3), (3, 4)].map(|(owner, other)| cluster.protected_on(owner, other, SMALL_VM));
    let running = |cluster: &Cluster| vms.map(|vm| cluster.mirror(vm).operation.is_some());
    assert_eq!(cluster.tend_copies(), 0);
    cluster.now.0 += ReplicationPolicy::default().verify_every_ms.unwrap();
    assert_eq!([cluster.tend_copies(), cluster.tend_copies()], [2, 0]);
    assert_eq!(running(&cluster), [true, false, true]);

    for vm in [vms[0], vms[2]] {
        let (node, operation) = (NodeId(cluster.node_of(vm)), cluster.mirror(vm).operation.unwrap());
        let report = MirrorReport::Verified { operation, differing_bytes: 0 };
        cluster.done(Command::ReportMirror(ReportMirror { vm, node, report }));
    }
    cluster.tend_copies();
    assert_eq!(running(&cluster), [false, true, false]);
}

#[test]
fn vm_leaves_its_failed_disk_and_pauses_between_attempts() {
    let mut cluster = Cluster::with_drbd(&[MEDIUM; 3]);
    let vm = cluster.protected_on(1, 2, DB);
    cluster.drop_copy(vm, 1);
    assert_eq!([cluster.tend_copies(), cluster.tend_copies()], [1, 0]);
    cluster.control();
    let migration = cluster.migration(vm).unwrap();
    assert_eq!(
        (migration.request.cause, migration.is_live, migration.to),
        (MigrationCause::DiskFailure, true, Some(NodeId(2)))
    );

    cluster.give_up(vm);
    cluster.now.0 += MIGRATION_PAUSE_MS - 1;
    assert_eq!(cluster.tend_copies(), 0);
    cluster.now.0 += 1;
    assert_eq!(cluster.tend_copies(), 1);
    cluster.control();
    cluster.complete(vm);
    assert_eq!((cluster.node_of(vm), cluster.tend_copies()), (2, 0));
}

#[test]
fn vm_restarts_on_its_other_copy_after_two_failed_migrations() {
    let mut cluster = Cluster::with_drbd(&[MEDIUM; 3]);
    let vm = cluster.protected_on(1, 2, DB);
    cluster.drop_copy(vm, 1);
    for _ in 0..2 {
        cluster.now.0 += MIGRATION_PAUSE_MS;
        assert_eq!(cluster.tend_copies(), 1);
        assert!(cluster.record(vm).recovery.vacate.is_none());
        cluster.control();
        cluster.give_up(vm);
    }
    assert_eq!([cluster.tend_copies(), cluster.tend_copies()], [1, 0]);
    assert!(cluster.record(vm).recovery.vacate.is_some());
}
