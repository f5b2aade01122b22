//! VMs with a screen prefer the nodes that can provide it, and need its memory.

use holm_model::command::{FenceNode, ReportScreen, SetVmPolicies};
use holm_model::flavor::Size;
use holm_model::vm::{Availability, DiskLoss};
use holm_model::{Command, NodeId, Reason, Reply, ResourceClass, screen};
use holm_sched::Policy;
use holm_sched::explain::{Verdict, explain};
use holm_sched::what_if::{Voters, what_if};
use holm_wording::Worded;

use crate::cluster::{Cluster, HostSize, MEDIUM, SMALL_VM};
use crate::migrating::cold;

/// The weighers prefer node 2.
fn site(without_screens: &[u64]) -> Cluster {
    let mut cluster =
        Cluster::of(&[MEDIUM, HostSize { vcpus: 64, memory_mib: 65_536, disk_gib: 1000 }, MEDIUM]);
    for n in without_screens {
        cluster.report_with(*n, |report| {
            _ = report.capabilities.insert(screen::CAPABILITY.into(), "no ROM".into())
        });
    }
    cluster
}

#[test]
fn only_a_vm_with_a_screen_avoids_the_node_and_is_told_why() {
    let mut cluster = site(&[1, 2]);
    let vms = [cluster.vm(SMALL_VM), cluster.create(SMALL_VM, |vm| vm.has_screen = true)];
    assert_eq!(vms.map(|vm| cluster.placed_on(vm)), [Some(2), Some(3)]);
    let explained = explain(&cluster.state, &Policy::default(), cluster.record(vms[1]));
    let Verdict::Refused { message, .. } = &explained.hosts[1].verdict else { panic!("{explained:?}") };
    assert_eq!(message.worded(), "the node cannot provide a screen: no ROM");
    assert_eq!(explained.best, Some(NodeId(3)));
}

#[test]
fn node_without_screens_is_the_last_choice_of_a_failover_or_migration() {
    for (lacking, taken) in [(&[2][..], 3), (&[2, 3], 2)] {
        let mut cluster = site(lacking);
        let vm = cluster.running_on(1, |cluster| {
            cluster.create(SMALL_VM, |vm| {
                (vm.availability, vm.policies.disk_loss) = (Availability::Failover, DiskLoss::Recreate);
                vm.has_screen = true;
            })
        });
        assert_eq!(cluster.outlook(vm, cold()).destination, Some(NodeId(taken)));
        assert_eq!(what_if(&cluster.state, &[NodeId(1)], &[], &Voters::All).moves.len(), 1);
        cluster.done(Command::FenceNode(FenceNode { leadership: cluster.leadership(), node: NodeId(1) }));
        assert_eq!(cluster.placed_on(vm), Some(taken));
    }
}

#[test]
fn screen_needs_24_mib_on_its_node() {
    let mut cluster = Cluster::of(&[MEDIUM]);
    let capacity_mib = cluster.state.nodes[&NodeId(1)].inventory[&ResourceClass::MemoryMb].capacity();
    let size = Size { memory_mib: capacity_mib - 38, ..SMALL_VM };
    let vms = [cluster.create(size, |vm| vm.has_screen = true), cluster.vm(size)];
    assert_eq!(vms.map(|vm| cluster.placed_on(vm)), [None, Some(1)]);
    let turn_on = SetVmPolicies { vm: vms[1], has_screen: Some(true), ..SetVmPolicies::default() };
    assert!(matches!(cluster.apply(Command::SetVmPolicies(turn_on)), Reply::Rejected(Reason::Limit { .. })));
}

#[test]
fn units_of_an_inventory_apply_only_to_the_memory_of_the_guest() {
    for step_size in [1, 1024] {
        let mut cluster = Cluster::of(&[MEDIUM]);
        cluster.report_with(1, |report| {
            let memory = report.inventory.get_mut(&ResourceClass::MemoryMb).unwrap();
            (memory.max_unit, memory.step_size) = (1024, step_size);
        });
        let vm = cluster.create(SMALL_VM, |vm| vm.has_screen = true);
        assert_eq!(cluster.placed_on(vm), Some(1));
    }
}

#[test]
fn failovers_need_no_memory_for_screens() {
    let mut cluster = site(&[]);
    let vms = [(); 2].map(|()| {
        cluster.running_on(1, |cluster| {
            cluster.create(SMALL_VM, |vm| {
                (vm.availability, vm.policies.disk_loss) = (Availability::Failover, DiskLoss::Recreate);
                vm.has_screen = true;
            })
        })
    });
    let room_mib = 2 * (SMALL_VM.memory_mib + holm_model::vm::VMM_OVERHEAD_MIB);
    for (n, total) in [(2, room_mib), (3, SMALL_VM.memory_mib)] {
        cluster.report_with(n, |report| {
            let memory = report.inventory.get_mut(&ResourceClass::MemoryMb).unwrap();
            (memory.total, memory.reserved, memory.step_size) = (total, 0, 512);
        });
    }
    cluster.done(Command::FenceNode(FenceNode { leadership: cluster.leadership(), node: NodeId(1) }));
    for vm in vms {
        assert_eq!(cluster.placed_on(vm), Some(2));
        let record = cluster.record(vm);
        let (epoch, run) = (record.claim.as_ref().unwrap().epoch, record.power.run);
        let devices = screen::ScreenDevices::Present { drives: [None, None] };
        cluster.done(Command::ReportScreen(ReportScreen {
            vm,
            found: screen::ScreenRun { epoch, run, devices },
        }));
    }
    assert_eq!(cluster.state.nodes[&NodeId(2)].allocated.get(&ResourceClass::MemoryMb), room_mib);
}
