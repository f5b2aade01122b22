//! The first node of a replicated VM, and its node after a failure.

use holm_model::NodeId;
use holm_model::command::MirrorChange::Planned;
use holm_model::flavor::Size;
use holm_model::mirror::record::{AttachmentId, Change};
use holm_sched::Controller;
use holm_sched::controllers::Placement;
use holm_wording::Worded;

use super::DB;
use crate::cluster::{Cluster, HostSize, MEDIUM};

const LARGE: HostSize = HostSize { vcpus: 64, memory_mib: 65_536, disk_gib: 1_000 };

#[test]
fn first_placement_avoids_a_node_without_drbd() {
    let mut cluster = Cluster::with_drbd(&[LARGE, MEDIUM, MEDIUM]);
    cluster.remove_drbd(1);
    let vm = cluster.replicated(DB);
    cluster.placed_on(vm);
    cluster.tend_copies();
    assert_eq!(cluster.members(vm), [2, 3]);
    assert_eq!([1, 2, 3].map(|n| cluster.used_gib(n)), [0, 30, 30]);
}

#[test]
fn first_placement_waits_for_a_second_node() {
    let mut cluster = Cluster::with_drbd(&[MEDIUM; 3]);
    let vm = cluster.replicated(DB);
    cluster.remove_drbd(2);
    cluster.cordon(3, "repair");
    assert_eq!(cluster.placed_on(vm), None);
    let (by, message) = cluster.refusal_by(vm, 1);
    assert_eq!(by, "Replication");
    assert!(message.contains("n2: DRBD is missing; n3: "), "{message}");

    let mut rest = None;
    assert_eq!(Placement.decide_unless_at_rest(&mut rest, &cluster.state, &cluster.facts_now()), []);
    cluster.install_drbd(2);
    cluster.carry_out(Placement.decide_unless_at_rest(&mut rest, &cluster.state, &cluster.facts_now()));
    assert!(cluster.record(vm).claim.is_some());
}

#[test]
fn batch_leaves_space_for_second_copies() {
    let mut cluster = Cluster::with_drbd(&[MEDIUM; 3]);
    cluster.remove_drbd(3);
    let vms = [(); 5].map(|()| cluster.replicated(Size { vcpus: 1, ..DB }));
    cluster.placed_on(vms[0]);
    cluster.tend_copies();
    assert_eq!(vms.map(|vm| cluster.record(vm).claim.is_some()), [true, true, true, false, false]);
    assert_eq!([1, 2].map(|n| cluster.used_gib(n)), [90, 90]);
}

#[test]
fn equal_vms_each_fail_over_to_their_own_copy() {
    let mut cluster = Cluster::with_drbd(&[MEDIUM, MEDIUM, MEDIUM, LARGE]);
    let vms = [2, 3].map(|other| cluster.protected_on(1, other, DB));
    cluster.lose(1);
    assert_eq!(vms.map(|vm| cluster.placed_on(vm)), [Some(2), Some(3)]);
}

#[test]
fn running_vm_gets_the_capacity_before_one_that_is_off() {
    let mut cluster = Cluster::with_drbd(&[LARGE, MEDIUM, MEDIUM]);
    let [off, on] = [(); 2].map(|()| cluster.protected_on(1, 2, Size { vcpus: 8, ..DB }));
    cluster.switch_off(off);
    cluster.lose(1);
    assert_eq!([on, off].map(|vm| cluster.placed_on(vm)), [Some(2), None]);
}

#[test]
fn failover_needs_no_more_disk_space() {
    let mut cluster = Cluster::with_drbd(&[MEDIUM; 3]);
    let vm = cluster.protected_on(1, 2, Size { disk_gib: 100, ..DB });
    cluster.lose(1);
    assert_eq!((cluster.placed_on(vm), cluster.used_gib(2)), (Some(2), 100));
}

#[test]
fn vm_without_a_current_copy_waits_and_names_the_cause_once() {
    let mut cluster = Cluster::with_drbd(&[MEDIUM; 3]);
    let vm = cluster.protected_on(1, 2, DB);
    cluster.drop_copy(vm, 2);
    cluster.lose(1);
    assert_eq!(cluster.placed_on(vm), None);
    assert_eq!([2, 3].map(|n| cluster.refusal_by(vm, n).0), ["Replication"; 2]);
    let fault = cluster.record(vm).fault.as_ref().unwrap().message.worded();
    assert!(fault.contains("holm vm copies keep vm1 --node n2"), "{fault}");
    assert_eq!(Placement.decide(&cluster.state, &cluster.facts_now()), []);
}

#[test]
fn waiting_vm_is_placed_when_its_copy_is_attached() {
    let mut cluster = Cluster::with_drbd(&[MEDIUM; 3]);
    let vm = cluster.protected_on(1, 2, DB);
    cluster.change_mirror(vm, 1, Planned(Change::Report(NodeId(1), None)));
    cluster.change_mirror(vm, 2, Planned(Change::Report(NodeId(2), None)));
    cluster.lose(1);
    assert_eq!(cluster.placed_on(vm), None);
    let mut rest = None;
    assert_eq!(Placement.decide_unless_at_rest(&mut rest, &cluster.state, &cluster.facts_now()), []);
    cluster.change_mirror(vm, 2, Planned(Change::Report(NodeId(2), Some(AttachmentId(3)))));
    cluster.carry_out(Placement.decide_unless_at_rest(&mut rest, &cluster.state, &cluster.facts_now()));
    assert_eq!(cluster.node_of(vm), 2);
}
