//! N+1, admission, what-if and explain for replicated VMs.

use holm_model::command::Command;
use holm_model::flavor::Size;
use holm_model::vm::{Availability, DiskLoss};
use holm_model::{Actor, NodeId, VmId};
use holm_sched::admission::objections;
use holm_sched::explain::Verdict;
use holm_sched::what_if::{LostCopy, Voters, hindrances_of_any_loss};
use holm_sched::{NPlusOneChecker, Policy, WhatIf, explain, n_plus_one, n_plus_one_by_placing, what_if};
use holm_wording::Worded;

use super::DB;
use crate::cluster::{Cluster, MEDIUM, SMALL_VM};

/// The nodes whose loss strands VMs, with those VMs.
fn losses(cluster: &Cluster) -> Vec<(u64, Vec<VmId>)> {
    let verdict = n_plus_one(&cluster.state);
    assert_eq!(verdict, n_plus_one_by_placing(&cluster.state));
    assert_eq!(verdict.waiting, []);
    verdict.losses.into_iter().map(|loss| (loss.node.0, loss.stuck)).collect()
}

/// The objections to one more failover VM.
fn objections_to(cluster: &mut Cluster, size: Size, is_replicated: bool) -> Vec<String> {
    let flavor = cluster.flavor_with(size, &[]);
    let request = cluster.request(flavor, |vm| {
        (vm.availability, vm.policies.is_replicated) = (Availability::Failover, is_replicated);
        if !is_replicated {
            vm.policies.disk_loss = DiskLoss::Recreate;
        }
    });
    let actor = Actor { name: "test".into(), project: "default".into() };
    objections(
        &mut NPlusOneChecker::default(),
        &cluster.state,
        cluster.now,
        &actor,
        &Command::CreateVm(request),
    )
    .unwrap()
}

fn without(cluster: &Cluster, n: u64) -> WhatIf {
    what_if(&cluster.state, &[NodeId(n)], &[], &Voters::All)
}

#[test]
fn n_plus_one_counts_only_the_node_with_the_other_copy() {
    let mut cluster = Cluster::with_drbd(&[MEDIUM; 3]);
    let vms = [2, 3].map(|other| cluster.protected_on(1, other, DB));
    assert_eq!(losses(&cluster), []);
    cluster.running_on(3, |cluster| cluster.vm(Size { vcpus: 5, ..SMALL_VM }));
    assert_eq!(losses(&cluster), [(1, vec![vms[1]])]);
}

#[test]
fn n_plus_one_holds_at_every_stage_of_a_new_vm() {
    let mut cluster = Cluster::with_drbd(&[MEDIUM; 3]);
    let vm = cluster.replicated(Size { disk_gib: 100, ..DB });
    assert_eq!(losses(&cluster), []);
    cluster.start_on(vm, 1);
    assert_eq!(losses(&cluster), []);
    cluster.join(vm, 2);
    assert_eq!(losses(&cluster), []);
    cluster.confirm(vm);
    assert_eq!(losses(&cluster), []);
    cluster.drop_copy(vm, 2);
    assert_eq!(losses(&cluster), []);
}

#[test]
fn admission_counts_the_capacity_of_the_second_node() {
    let mut cluster = Cluster::with_drbd(&[MEDIUM; 3]);
    cluster.remove_drbd(3);
    cluster.joining_on(1, 2, DB);
    assert_eq!(objections_to(&mut cluster, DB, true), [""; 0]);
    assert_ne!(objections_to(&mut cluster, Size { vcpus: 5, ..DB }, true), [""; 0]);
}

#[test]
fn vm_whose_second_node_is_down_does_not_block_other_vms() {
    let mut cluster = Cluster::with_drbd(&[MEDIUM; 4]);
    let vm = cluster.protected_on(1, 2, DB);
    cluster.set_up(2, false);
    assert_eq!(losses(&cluster), [(1, vec![vm])]);
    assert_eq!(objections_to(&mut cluster, SMALL_VM, false), [""; 0]);
}

#[test]
fn what_if_follows_the_present_state_of_the_copy() {
    let mut cluster = Cluster::with_drbd(&[MEDIUM; 3]);
    let vm = cluster.joining_on(1, 3, Size { disk_gib: 100, ..DB });
    let early = without(&cluster, 1);
    assert_eq!((early.moves.len(), early.stuck[0].vm), (0, vm));
    assert_eq!(
        early.stuck[0].refusals[0].message.worded(),
        "VM `vm1` has no current second copy. To see why, run `holm vm copies show vm1`"
    );
    assert_eq!(early.lost_copies, [LostCopy { vm, node: NodeId(1), is_last: true }]);

    cluster.confirm(vm);
    let late = without(&cluster, 1);
    assert_eq!((late.moves[0].to, late.moves[0].by_itself, late.stuck.len()), (NodeId(3), true, 0));
}

#[test]
fn any_node_may_be_lost_only_while_both_copies_are_current() {
    let mut cluster = Cluster::with_drbd(&[MEDIUM; 3]);
    let about_copies = |cluster: &Cluster| {
        hindrances_of_any_loss(&cluster.state, &Voters::All).into_iter().find(|it| it.contains("copies"))
    };
    let sentence = "VM `vm1` does not have two current copies. To see why, run `holm vm copies show vm1`";
    let vm = cluster.joining_on(1, 3, Size { disk_gib: 100, ..DB });
    assert_eq!(about_copies(&cluster).as_deref(), Some(sentence));
    cluster.confirm(vm);
    assert_eq!(about_copies(&cluster), None);
    cluster.drop_copy(vm, 1);
    assert_eq!(about_copies(&cluster).as_deref(), Some(sentence));
}

#[test]
fn what_if_lists_vms_that_lose_their_second_copy() {
    let mut cluster = Cluster::with_drbd(&[MEDIUM; 3]);
    let vm = cluster.protected_on(1, 2, DB);
    assert_eq!(without(&cluster, 2).lost_copies, [LostCopy { vm, node: NodeId(2), is_last: false }]);
    assert_eq!(without(&cluster, 3).lost_copies, []);
    cluster.drop_copy(vm, 1);
    assert_eq!(without(&cluster, 2).lost_copies, [LostCopy { vm, node: NodeId(2), is_last: true }]);
}

#[test]
fn explain_accepts_only_nodes_with_a_current_copy() {
    let mut cluster = Cluster::with_drbd(&[MEDIUM; 3]);
    let vm = cluster.joining_on(1, 2, Size { disk_gib: 100, ..DB });
    let refusing = |cluster: &Cluster| -> Vec<String> {
        let hosts = explain(&cluster.state, &Policy::default(), cluster.record(vm)).hosts.into_iter();
        let by = hosts.map(|host| match host.verdict {
            Verdict::Refused { by, .. } => by,
            Verdict::Fits { .. } => String::new(),
        });
        by.collect()
    };
    assert_eq!(refusing(&cluster), ["", "Replication", "Replication"]);
    cluster.confirm(vm);
    assert_eq!(refusing(&cluster), ["", "", "Replication"]);
}
