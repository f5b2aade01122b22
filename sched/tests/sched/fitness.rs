//! VMs avoid and leave a node that lacks their network or cannot write.

use holm_model::alert::AlertKind;
use holm_model::alerts::Readings;
use holm_model::command::{FenceNode, NewPort, ReleaseCause, SetFreeze};
use holm_model::condition::{DISK_HUNG, DISK_READ_ONLY};
use holm_model::flavor::Size;
use holm_model::migration_facts::MigrationFacts;
use holm_model::vm::{Availability, DiskLoss, ObservedState};
use holm_model::{Command, NodeId, VmId, problems};
use holm_sched::controllers::Stranded;
use holm_sched::what_if::{Voters, what_if};
use holm_sched::{Controller, Facts};
use holm_wording::Worded;

use crate::cluster::{Cluster, HostSize, MEDIUM, SMALL_VM};
use crate::health::sick;

const LARGE: HostSize = HostSize { vcpus: 64, memory_mib: 65_536, disk_gib: 1000 };

/// A failover VM with a network on node 1. The weighers prefer node 2 to node 3.
fn site(disk_gib: u64) -> (Cluster, VmId) {
    let mut cluster = Cluster::of(&[MEDIUM, LARGE, MEDIUM]);
    let port = NewPort::on(*cluster.state.networks.keys().next().unwrap());
    let vm = cluster.running_on(1, |cluster| {
        cluster.create(Size { disk_gib, ..SMALL_VM }, |vm| {
            (vm.availability, vm.policies.disk_loss) = (Availability::Failover, DiskLoss::Recreate);
            vm.guest.ports = vec![port];
        })
    });
    (cluster, vm)
}

fn set_lan(cluster: &mut Cluster, nodes: &[u64], is_there: bool) {
    for n in nodes {
        let missing_networks = cluster.state.networks.keys().copied().filter(|_| !is_there).collect();
        cluster.report_facts(*n, MigrationFacts { missing_networks, ..Default::default() });
    }
}

fn fence(cluster: &mut Cluster, n: u64) {
    cluster.done(Command::FenceNode(FenceNode { leadership: cluster.leadership(), node: NodeId(n) }));
}

/// The node that the VM moves to after this time, if it moves.
fn move_after(cluster: &mut Cluster, vm: VmId, seconds: u64) -> Option<u64> {
    cluster.now = cluster.now.after_ms(seconds * 1_000);
    let (from, facts) = (cluster.node_of(vm), Facts { now: cluster.now, ..Facts::default() });
    cluster.carry_out(Stranded.decide(&cluster.state, &facts));
    assert_eq!(Stranded.decide(&cluster.state, &facts), []);
    cluster.record(vm).recovery.vacate.as_ref()?;
    assert_eq!(cluster.placed_on(vm), Some(from), "the claim lasts until its release");
    cluster.release(vm, ReleaseCause::Vacated);
    let to = cluster.placed_on(vm);
    cluster.run(vm);
    to
}

pub fn problem(cluster: &Cluster, kind: AlertKind) -> Option<String> {
    let all = problems::all(&cluster.state, &Readings { now: cluster.now, ..Readings::default() });
    all.iter().find(|it| it.kind == kind).map(|it| it.message.worded())
}

#[test]
fn failover_takes_a_node_without_the_lan_only_as_its_last_choice() {
    for (lacking, foreseen, taken) in [(&[2][..], 1, 3), (&[2, 3], 0, 2)] {
        let (mut cluster, vm) = site(0);
        set_lan(&mut cluster, lacking, false);
        assert_eq!(what_if(&cluster.state, &[NodeId(1)], &[], &Voters::All).moves.len(), foreseen);
        fence(&mut cluster, 1);
        assert_eq!(cluster.placed_on(vm), Some(taken));
    }
}

#[test]
fn vms_that_differ_only_in_their_networks_share_no_verdicts() {
    let mut cluster = Cluster::of(&[LARGE, MEDIUM]);
    set_lan(&mut cluster, &[1], false);
    let port = NewPort::on(*cluster.state.networks.keys().next().unwrap());
    let vms = [cluster.vm(SMALL_VM), cluster.create(SMALL_VM, |vm| vm.guest.ports = vec![port])];
    assert_eq!(vms.map(|vm| cluster.placed_on(vm)), [Some(1), Some(2)]);
}

#[test]
fn vm_leaves_a_lost_lan_after_five_minutes_and_once_per_hour() {
    let (mut cluster, vm) = site(0);
    set_lan(&mut cluster, &[1], false);
    assert_eq!([299, 1].map(|seconds| move_after(&mut cluster, vm, seconds)), [None, Some(2)]);
    set_lan(&mut cluster, &[2], false);
    assert_eq!([3_599, 1].map(|seconds| move_after(&mut cluster, vm, seconds)), [None, Some(3)]);
}

#[test]
fn rebooting_switch_moves_nothing() {
    let (mut cluster, vm) = site(0);
    set_lan(&mut cluster, &[1, 2, 3], false);
    assert_eq!(move_after(&mut cluster, vm, 900), None);
    set_lan(&mut cluster, &[2, 3], true);
    assert_eq!(move_after(&mut cluster, vm, 120), None);
    set_lan(&mut cluster, &[1], true);
    assert_eq!(move_after(&mut cluster, vm, 900), None);
}

#[test]
fn freeze_keeps_a_guest_on_its_node() {
    let (mut cluster, vm) = site(0);
    cluster.done(Command::SetFreeze(SetFreeze { for_ms: Some(3_600_000), reason: None }));
    set_lan(&mut cluster, &[1], false);
    assert_eq!(move_after(&mut cluster, vm, 900), None);
}

#[test]
fn vm_that_would_lose_its_disk_stays_and_is_named() {
    let (mut cluster, vm) = site(1);
    set_lan(&mut cluster, &[1], false);
    assert_eq!(problem(&cluster, AlertKind::VmImpaired), None, "the node's networks are switched off");
    sick(&mut cluster, 1, &["NetworkMissing"]);
    let text = problem(&cluster, AlertKind::VmImpaired).unwrap();
    assert!(text.starts_with("VM vm1 is not connected to network `default` on node n1."), "{text}");
    sick(&mut cluster, 1, &[DISK_READ_ONLY]);
    assert_eq!(move_after(&mut cluster, vm, 900), None);
    assert_eq!(
        problem(&cluster, AlertKind::VmImpaired).unwrap(),
        "VM vm1 cannot rely on its disks on node n1: as a test says"
    );
}

#[test]
fn vm_with_two_copies_leaves_a_failed_disk_only_for_a_current_copy() {
    for (condition, is_current, to) in
        [(DISK_READ_ONLY, true, Some(2)), (DISK_READ_ONLY, false, None), (DISK_HUNG, true, None)]
    {
        let mut cluster = Cluster::with_drbd(&[MEDIUM; 3]);
        let vm = cluster.protected_on(1, 2, SMALL_VM);
        if !is_current {
            cluster.drop_copy(vm, 2);
        }
        sick(&mut cluster, 1, &[condition]);
        assert_eq!([59, 1].map(|seconds| move_after(&mut cluster, vm, seconds)), [None, to]);
    }
}

#[test]
fn failover_that_cannot_start_tries_another_node() {
    for has_condition in [true, false] {
        let (mut cluster, vm) = site(1);
        fence(&mut cluster, 1);
        assert_eq!(cluster.placed_on(vm), Some(2));
        match has_condition {
            true => sick(&mut cluster, 2, &[DISK_READ_ONLY]),
            false => cluster.tell(vm, ObservedState::StartFailed { reason: "I/O error".into() }),
        }
        assert_eq!(move_after(&mut cluster, vm, 0), Some(3));
    }
}

#[test]
fn failover_that_only_reports_progress_becomes_a_problem() {
    let (mut cluster, vm) = site(0);
    fence(&mut cluster, 1);
    cluster.placed_on(vm);
    assert_eq!(problem(&cluster, AlertKind::VmStuck), None);
    cluster.now = cluster.now.after_ms(300_000);
    cluster.tell(vm, ObservedState::Progress { step: "waiting for its image".into() });
    assert!(
        problem(&cluster, AlertKind::VmStuck)
            .unwrap()
            .contains("n2 has not started it yet (waiting for its image)")
    );
}

#[test]
fn vm_takes_the_node_that_has_stayed_fit_also_after_a_failed_start() {
    let (mut cluster, vm) = site(0);
    set_lan(&mut cluster, &[1, 2], false);
    cluster.tell(vm, ObservedState::StartFailed { reason: "no tap".into() });
    assert_eq!(move_after(&mut cluster, vm, 290), None);
    set_lan(&mut cluster, &[2], true);
    assert_eq!(move_after(&mut cluster, vm, 10), Some(3));
}

#[test]
fn alert_about_a_dead_node_names_the_vms_that_wait_for_it() {
    let (mut cluster, _) = site(0);
    cluster.small_on(1);
    cluster.set_up(1, false);
    assert!(problem(&cluster, AlertKind::NodeDown).unwrap().ends_with("These VMs wait for it: vm2"));
}
