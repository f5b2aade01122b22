//! The controller that reserves destinations and fails migrations.

use holm_model::node::DrainPinned;
use holm_model::operation::MigrationRequest;
use holm_model::{NodeId, OperationId, Timestamp, VmId};
use holm_sched::Facts;

use crate::cluster::{Cluster, MEDIUM};
use crate::migrating::{cold, to};

/// A VM that is being copied from node 1 to node 2.
fn copying(request: MigrationRequest) -> (Cluster, VmId, OperationId) {
    let mut cluster = Cluster::of(&[MEDIUM; 2]);
    let vm = cluster.small_on(1);
    let operation = cluster.begin(vm, request);
    cluster.control();
    assert_eq!(cluster.reserved(vm), Some(2));
    (cluster, vm, operation)
}

fn after(cluster: &mut Cluster, ms: u64) {
    cluster.now = Timestamp(cluster.now.0 + ms);
    cluster.control();
}

#[test]
fn oldest_migration_gets_the_next_slot() {
    let mut cluster = Cluster::of(&[MEDIUM; 3]);
    let vms = [1, 2, 1].map(|n| cluster.small_on(n));
    for vm in vms.into_iter().rev() {
        cluster.begin(vm, to(3));
    }
    cluster.control();
    assert_eq!(vms.map(|vm| cluster.reserved(vm)), [None, None, Some(3)]);
    cluster.complete(vms[2]);
    assert_eq!(vms.map(|vm| cluster.reserved(vm)), [None, Some(3), None]);
}

#[test]
fn busy_node_is_passed_over() {
    let mut cluster = Cluster::of(&[MEDIUM; 4]);
    let [first, second, ..] = [1, 2, 4, 4, 4].map(|n| cluster.small_on(n));
    cluster.begin(first, to(3));
    cluster.begin(second, MigrationRequest::default());
    cluster.control();
    assert_eq!((cluster.reserved(first), cluster.reserved(second)), (Some(3), Some(4)));
}

#[test]
fn silent_node_delays_a_migration_and_a_down_one_fails_it() {
    let mut cluster = Cluster::of(&[MEDIUM; 2]);
    let vm = cluster.small_on(1);
    let operation = cluster.begin(vm, MigrationRequest::default());
    cluster.control_with(&Facts { now: cluster.now, unheard: [NodeId(2)].into(), ..Facts::default() });
    assert_eq!((cluster.reserved(vm), cluster.failure(operation)), (None, None));
    cluster.set_up(2, false);
    cluster.control();
    assert_eq!(cluster.failure(operation).unwrap(), "no node can take the VM (n2: the node is down)");
}

#[test]
fn down_node_fails_a_live_migration_at_once_and_a_cold_one_after_two_minutes() {
    for (n, reason) in [(1, "the source node `n1` is down"), (2, "the destination node `n2` is down")] {
        let (mut cluster, vm, operation) = copying(MigrationRequest::default());
        cluster.set_up(n, false);
        cluster.control();
        assert_eq!((cluster.failure(operation).as_deref(), cluster.reserved(vm)), (Some(reason), None));

        let (mut cluster, _, operation) = copying(cold());
        cluster.set_up(n, false);
        after(&mut cluster, 119_999);
        assert_eq!(cluster.failure(operation), None);
        after(&mut cluster, 1);
        assert_eq!(cluster.failure(operation).as_deref(), Some(reason));
    }
}

#[test]
fn drain_of_the_destination_fails_the_migration() {
    let (mut cluster, _, operation) = copying(MigrationRequest::default());
    cluster.drain(2, DrainPinned::Keep);
    cluster.control();
    assert_eq!(cluster.failure(operation).unwrap(), "the destination node `n2` is being drained");
}

#[test]
fn overdue_stop_fails_a_cold_migration() {
    let (mut cluster, _, operation) = copying(cold());
    after(&mut cluster, 359_999);
    assert_eq!(cluster.failure(operation), None);
    after(&mut cluster, 1);
    assert_eq!(
        cluster.failure(operation).unwrap(),
        "the VM did not stop in time, so its disks could not be copied"
    );
}

#[test]
fn migration_is_never_failed_after_its_hand_over() {
    let (mut cluster, vm, operation) = copying(MigrationRequest::default());
    cluster.hand_over(vm);
    [1, 2].into_iter().for_each(|n| cluster.set_up(n, false));
    after(&mut cluster, 3_600_000);
    assert_eq!(cluster.failure(operation), None);
}

#[test]
fn drain_that_does_not_migrate_waits_for_a_running_migration() {
    let (mut cluster, vm, operation) = copying(MigrationRequest::default());
    cluster.drain(1, DrainPinned::Stop);
    cluster.control();
    assert_eq!((cluster.failure(operation), cluster.reserved(vm)), (None, Some(2)));
}
