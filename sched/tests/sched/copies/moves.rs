//! Migrations, drains, rebalancing and preemption move a replicated VM only to its other copy.

use holm_model::command::{Command, DrainRequest, ReleaseCause, SetNodeDrain};
use holm_model::flavor::Size;
use holm_model::node::{DrainMigration, DrainPinned};
use holm_model::operation::MigrationRequest;
use holm_model::vm::Availability;
use holm_model::{NodeId, VmId};
use holm_sched::Policy;
use holm_sched::migrating_drain::{Status, Step, plan, status};
use holm_sched::rebalance::{Bounds, Scope, rebalance};
use holm_wording::Worded;

use super::DB;
use crate::cluster::{Cluster, MEDIUM, SMALL_VM};
use crate::migrating::to;

const FULL_DISK: Size = Size { disk_gib: 100, ..DB };

/// A VM on node 1 whose copy on node 2 is catching up. Its disk fills both nodes, and node 3 is empty.
fn catching_up() -> (Cluster, VmId) {
    let mut cluster = Cluster::with_drbd(&[MEDIUM; 3]);
    let vm = cluster.joining_on(1, 2, FULL_DISK);
    (cluster, vm)
}

fn drain_by_migration(cluster: &mut Cluster) {
    let migration = Some(DrainMigration::default());
    let drain = Some(DrainRequest { stop_timeout_s: 30, pinned: DrainPinned::Keep, migration });
    cluster.done(Command::SetNodeDrain(SetNodeDrain { node: NodeId(1), drain, expected: None }));
    cluster.control();
}

fn blocker(cluster: &Cluster) -> String {
    match status(&cluster.state, &cluster.state.nodes[&NodeId(1)]) {
        Some(Status::Blocked(blockers)) => blockers[0].reason.worded(),
        other => panic!("{other:?}"),
    }
}

fn next_of_plain_drain(cluster: &Cluster) -> Step {
    let node = &cluster.state.nodes[&NodeId(1)];
    plan(&cluster.state, node, node.drain.unwrap()).remove(0).step
}

#[test]
fn migration_goes_only_to_a_current_copy() {
    let (mut cluster, vm) = catching_up();
    let destination = |cluster: &Cluster, request| cluster.outlook(vm, request).destination;
    assert_eq!(destination(&cluster, MigrationRequest::default()), None);
    cluster.confirm(vm);
    assert_eq!(destination(&cluster, MigrationRequest::default()), Some(NodeId(2)));
    assert_eq!(destination(&cluster, to(3)), None);
}

#[test]
fn queued_migration_waits_for_the_copy() {
    let (mut cluster, vm) = catching_up();
    cluster.confirm(vm);
    let operation = cluster.begin(vm, MigrationRequest::default());
    cluster.drop_copy(vm, 2);
    cluster.control();
    assert_eq!((cluster.reserved(vm), cluster.failure(operation)), (None, None));
    cluster.rejoin(vm, 2);
    cluster.confirm(vm);
    cluster.control();
    assert_eq!(cluster.reserved(vm), Some(2));
}

#[test]
fn migrating_drain_waits_for_the_copy() {
    let (mut cluster, vm) = catching_up();
    drain_by_migration(&mut cluster);
    let node = &cluster.state.nodes[&NodeId(1)];
    assert_eq!(status(&cluster.state, node), Some(Status::Working));
    let Step::AwaitsCopy(reason) = plan(&cluster.state, node, node.drain.unwrap()).remove(0).step else {
        panic!("the VM does not wait")
    };
    assert!(reason.worded().starts_with("the copy of VM `vm1` on node `n2` is still catching up"));

    cluster.confirm(vm);
    cluster.control();
    cluster.complete(vm);
    assert_eq!((cluster.node_of(vm), [1, 2, 3].map(|n| cluster.used_gib(n))), (2, [100, 100, 0]));
}

#[test]
fn migrating_drain_is_blocked_without_the_second_node() {
    let (mut cluster, _) = catching_up();
    cluster.set_up(2, false);
    drain_by_migration(&mut cluster);
    assert_eq!(blocker(&cluster), "no node can take the VM (n2: the node is down)");

    let mut cluster = Cluster::with_drbd(&[MEDIUM; 3]);
    cluster.single_on(1, DB);
    drain_by_migration(&mut cluster);
    assert!(blocker(&cluster).starts_with("VM `vm1` can migrate only to the node with its second copy"));
}

#[test]
fn plain_drain_waits_for_the_copy_and_keeps_the_disks() {
    let (mut cluster, vm) = catching_up();
    cluster.drain(1, DrainPinned::Stop);
    cluster.control();
    assert!(matches!(next_of_plain_drain(&cluster), Step::AwaitsCopy(_)));
    cluster.set_up(2, false);
    assert!(matches!(next_of_plain_drain(&cluster), Step::Blocked(_)));
    cluster.set_up(2, true);

    let began = cluster.mirror(vm).began;
    cluster.confirm(vm);
    cluster.report_facts(1, Default::default());
    cluster.control();
    assert!(cluster.migration(vm).unwrap().is_live);
    cluster.complete(vm);
    assert_eq!((cluster.node_of(vm), cluster.mirror(vm).began), (2, began));
}

#[test]
fn rebalancing_moves_a_vm_only_to_its_current_copy() {
    let mut cluster = Cluster::with_drbd(&[MEDIUM; 3]);
    let vms = [(); 2].map(|()| cluster.joining_on(1, 2, DB));
    let moves = |cluster: &Cluster, scope| -> Vec<(VmId, u64)> {
        let plan = rebalance(&cluster.state, &Policy::default(), Bounds::default(), scope);
        plan.moves.iter().map(|planned| (planned.vm, planned.to.0)).collect()
    };
    assert_eq!([Scope::All, Scope::Failover].map(|scope| moves(&cluster, scope)), [[], []]);
    cluster.confirm(vms[1]);
    assert_eq!([Scope::All, Scope::Failover].map(|scope| moves(&cluster, scope)), [[(vms[1], 2)]; 2]);
}

#[test]
fn vm_is_evicted_only_while_its_other_copy_is_current() {
    let mut cluster = Cluster::with_drbd(&[MEDIUM; 3]);
    cluster.policy(|policy| policy.preemption = true);
    let vm = cluster.create(DB, |vm| {
        (vm.availability, vm.policies.is_replicated, vm.scheduling.preemptible) =
            (Availability::Failover, true, true);
    });
    cluster.start_on(vm, 1);
    cluster.join(vm, 2);
    let urgent = cluster.create(Size { vcpus: 8, ..SMALL_VM }, |vm| {
        (vm.node, vm.scheduling.priority) = (Some(NodeId(1)), 10);
    });
    cluster.placed_on(urgent);
    assert_eq!(cluster.record(vm).recovery.vacate, None);

    cluster.confirm(vm);
    cluster.placed_on(urgent);
    cluster.release(vm, ReleaseCause::Vacated);
    assert_eq!([urgent, vm].map(|vm| cluster.placed_on(vm)), [Some(1), Some(2)]);
}
