//! Local volumes need space on their VM's node, and then keep the VM there.

use holm_model::command::{Command, CreateLocalVolume};
use holm_model::vm::{DiskLoss, VmStatus};
use holm_model::{NodeId, VmId, VolumeId, invariant};
use holm_sched::rebalance::{Bounds, Scope, rebalance};
use holm_sched::what_if::Voters;
use holm_sched::{Policy, explain, what_if};
use holm_wording::Worded;
use uuid::Uuid;

use crate::cluster::{Cluster, HostSize, MEDIUM, SMALL_VM};

const LARGE_DISK: HostSize = HostSize { disk_gib: 300, vcpus: 2, memory_mib: 4096 };

fn volume(cluster: &mut Cluster, n: u128, size_gib: u64) -> VolumeId {
    let id = VolumeId(Uuid::from_u128(9000 + n));
    cluster.done(Command::CreateLocalVolume(CreateLocalVolume {
        id,
        name: format!("v{n}"),
        size_gib,
        no_backup: false,
    }));
    id
}

fn vm_with(cluster: &mut Cluster, volume: VolumeId) -> VmId {
    cluster.create(SMALL_VM, |vm| (vm.volumes, vm.policies.disk_loss) = (vec![volume], DiskLoss::Recreate))
}

/// A VM on node 2, which is the only node with space for its volume.
fn placed() -> (Cluster, VmId, VolumeId) {
    let mut cluster = Cluster::of(&[MEDIUM, LARGE_DISK, MEDIUM]);
    let volume = volume(&mut cluster, 1, 200);
    let vm = vm_with(&mut cluster, volume);
    assert_eq!(cluster.placed_on(vm), Some(2));
    (cluster, vm, volume)
}

#[test]
fn one_decision_counts_the_volumes_of_all_its_vms() {
    let mut cluster = Cluster::of(&[MEDIUM]);
    let [first, second] = [1, 2].map(|n| {
        let volume = volume(&mut cluster, n, 60);
        vm_with(&mut cluster, volume)
    });
    assert_eq!((cluster.placed_on(first), cluster.placed_on(second)), (Some(1), None));
    assert_eq!(cluster.record(second).refusals[0].message.worded(), "DISK_GB: 61 wanted, 39 free of 100");
    invariant::check(&cluster.state).unwrap();
}

#[test]
fn new_vm_waits_for_the_node_of_its_volume() {
    let (mut cluster, vm, volume) = placed();
    cluster.delete(vm);
    cluster.set_up(2, false);
    let vm = vm_with(&mut cluster, volume);
    assert_eq!(cluster.placed_on(vm), None);
    assert_eq!(
        cluster.record(vm).refusals[0].message.worded(),
        "the VM cannot run on this node, because its volume `v1` is stored on node `n2`"
    );
    let advice = explain(&cluster.state, &Policy::default(), cluster.record(vm)).advice;
    assert!(advice.iter().any(|advice| advice.fix.contains("holm vm detach")), "{advice:?}");
    cluster.set_up(2, true);
    assert_eq!(cluster.placed_on(vm), Some(2), "the volume's space is not needed twice");
}

#[test]
fn failed_build_is_not_tried_on_another_node() {
    let (mut cluster, vm, volume) = placed();
    cluster.fail_build(vm, "no memory");
    assert_eq!(cluster.record(vm).status, VmStatus::Error);
    assert_eq!(cluster.state.disk_of_volume(volume).unwrap().nodes, [NodeId(2)]);
}

#[test]
fn predictions_leave_the_vm_with_its_volume() {
    let (mut cluster, vm, _) = placed();
    cluster.run(vm);
    let lost = what_if(&cluster.state, &[NodeId(2)], &[], &Voters::All);
    assert_eq!((lost.moves.len(), lost.stuck[0].vm), (0, vm));
    let plan = rebalance(&cluster.state, &Policy::default(), Bounds::default(), Scope::Failover);
    assert_eq!((plan.moves.len(), plan.fixed[0].vm), (0, vm));
}
