//! Tests of drains: which VMs leave, which stop and in which order, which stay, and that a drain comes to
//! rest.

use std::collections::BTreeSet;

use holm_model::command::{Command, FailMigration, ReleaseCause, SetNodeDrain, SetVmPolicies};
use holm_model::flavor::Size;
use holm_model::group::GroupPolicy;
use holm_model::node::DrainPinned;
use holm_model::vm::{Availability, DiskLoss, ObservedState, StopMode, VmStatus, WantPower};
use holm_model::workflow::Ending;
use holm_model::{NodeId, VmId};
use holm_sched::controllers::Drain;
use holm_sched::controllers::drain::{MOVES_AT_ONCE, STOPS_AT_ONCE};
use holm_sched::migrating_drain::{Step, plan, refusals};
use holm_sched::{Controller, Facts};
use holm_wording::Worded;

use crate::cluster::{Cluster, HostSize, MEDIUM, SMALL_VM, strings};

const FULL: HostSize = HostSize { vcpus: 0, memory_mib: 0, disk_gib: 0 };

/// Such a VM restarts on another node, unless its node reports the facts for migrations.
const DISKLESS: Size = Size { disk_gib: 0, ..SMALL_VM };

fn decide(cluster: &Cluster) -> Vec<Command> {
    Drain.decide(&cluster.state, &Facts { now: cluster.now, ..Facts::default() })
}

fn leaving(commands: &[Command]) -> Vec<VmId> {
    let vms = commands.iter().filter_map(|command| match command {
        Command::VacateVms(vacate) => Some(vacate.vms.clone()),
        _ => None,
    });
    vms.flatten().collect()
}

fn stopping(commands: &[Command]) -> Vec<VmId> {
    let vms = commands.iter().filter_map(|command| match command {
        Command::StopForDrain(stop) => Some(stop.vms.clone()),
        _ => None,
    });
    vms.flatten().collect()
}

/// The next step of each VM that is left.
fn next(cluster: &Cluster) -> Vec<(VmId, &'static str)> {
    let node = &cluster.state.nodes[&NodeId(1)];
    let name = |step: &Step| match step {
        Step::Migrating { .. } | Step::Waits => "leaving",
        Step::Blocked(_) => "stuck",
        Step::Stopping => "stopping",
        Step::Stays(_) => "kept",
        _ => "next",
    };
    plan(&cluster.state, node, node.drain.unwrap()).iter().map(|it| (it.vm.id, name(&it.step))).collect()
}

/// Running VMs on node 1, whatever else there is.
fn on_first(cluster: &mut Cluster, count: usize, availability: Availability, start_order: i32) -> Vec<VmId> {
    let others: Vec<u64> = cluster.state.nodes.keys().map(|node| node.0).filter(|node| *node != 1).collect();
    others.iter().for_each(|node| cluster.cordon(*node, "not yet"));
    let vms: Vec<_> = (0..count)
        .map(|_| {
            let vm = cluster.create(DISKLESS, |vm| {
                vm.availability = availability;
                vm.policies.start_order = start_order;
                if availability == Availability::Failover {
                    vm.policies.disk_loss = DiskLoss::Recreate;
                }
            });
            assert_eq!(cluster.placed_on(vm), Some(1));
            cluster.run(vm);
            vm
        })
        .collect();
    for node in others {
        cluster.uncordon(node);
    }
    vms
}

fn is_live(cluster: &Cluster, vm: VmId) -> Option<bool> {
    cluster.migration(vm).map(|migration| migration.is_live)
}

#[test]
fn failover_vms_migrate_live_before_pinned_ones_stop() {
    let mut cluster = Cluster::of(&[MEDIUM; 3]);
    cluster.report_facts(1, Default::default());
    let pinned = cluster.small_on(1);
    let vms = [SMALL_VM, DISKLESS].map(|size| cluster.failover_on(1, size));
    cluster.drain(1, DrainPinned::Stop);
    cluster.control();
    for vm in vms {
        assert_eq!((is_live(&cluster, vm), cluster.record(pinned).power.want), (Some(true), WantPower::On));
        cluster.complete(vm);
    }
    assert_eq!(next(&cluster), [(pinned, "stopping")]);
}

#[test]
fn failover_vm_migrates_cold_to_another_cpu() {
    let mut cluster = Cluster::of(&[MEDIUM; 3]);
    let vm = cluster.failover_on(1, SMALL_VM);
    for (n, vendor) in [(1, "GenuineIntel"), (2, "AuthenticAMD"), (3, "AuthenticAMD")] {
        cluster.report_with(n, |report| report.capabilities = strings(&[("cpu_vendor", vendor)]));
    }
    cluster.drain(1, DrainPinned::Keep);
    cluster.control();
    assert_eq!((is_live(&cluster, vm), &cluster.record(vm).recovery.vacate), (Some(false), &None));
}

#[test]
fn second_attempt_goes_to_another_node() {
    let mut cluster = Cluster::of(&[MEDIUM; 3]);
    let vm = cluster.failover_on(1, SMALL_VM);
    cluster.drain(1, DrainPinned::Stop);
    cluster.control();
    let first = cluster.reserved(vm).unwrap();
    cluster.give_up(vm);
    cluster.tell(vm, ObservedState::Stopped);
    cluster.control();
    assert_eq!(cluster.reserved(vm), Some(5 - first));
}

#[test]
fn guest_is_not_stopped_for_a_destination_that_has_been_silent_since_the_failure() {
    let mut cluster = Cluster::of(&[MEDIUM; 3]);
    let vm = cluster.failover_on(1, SMALL_VM);
    cluster.cordon(3, "test");
    cluster.drain(1, DrainPinned::Stop);
    cluster.control();
    let (operation, reason) = (cluster.record(vm).operation.unwrap(), "the link broke".into());
    let failure = holm_model::command::FailMigration { operation, reason, restart: false };
    cluster.done(Command::FailMigration(failure));
    for (after_ms, silent_ms, expected) in [(10, 20, None), (1200, 1210, None), (1500, 100, Some(false))] {
        let (now, silent_ms) = (cluster.now.after_ms(after_ms), [(NodeId(2), silent_ms)].into());
        cluster.control_with(&Facts { now, silent_ms, ..Default::default() });
        assert_eq!(is_live(&cluster, vm), expected, "after {after_ms} ms");
    }
}

#[test]
fn vm_stays_after_a_live_and_a_cold_attempt_until_the_next_request() {
    let mut cluster = Cluster::of(&[MEDIUM; 3]);
    let vm = cluster.failover_on(1, SMALL_VM);
    cluster.drain(1, DrainPinned::Stop);
    cluster.control();
    cluster.give_up(vm);
    assert_eq!(is_live(&cluster, vm), Some(false));
    cluster.tell(vm, ObservedState::Stopped);
    cluster.give_up(vm);
    cluster.run(vm);
    assert_eq!((decide(&cluster), next(&cluster)), (vec![], vec![(vm, "stuck")]));

    cluster.drain(1, DrainPinned::Stop);
    cluster.control();
    let operation = cluster.record(vm).operation;
    cluster.drain(1, DrainPinned::Stop);
    assert_eq!((is_live(&cluster, vm), cluster.record(vm).operation), (Some(true), operation));
}

#[test]
fn drain_fails_if_the_majority_needs_its_node() {
    let mut cluster = Cluster::of(&[MEDIUM; 3]);
    cluster.state.voters = (1..=3).map(NodeId).collect();
    let mut end_of_drain = |node| {
        cluster.drain(node, DrainPinned::Stop);
        cluster.set_up(node, false);
        cluster.state.workflows.finished.values().last().unwrap().end.clone().unwrap().1
    };
    assert_eq!(end_of_drain(1), Ending::Succeeded);
    let Ending::Failed(reason) = end_of_drain(2) else { panic!("the drain has not failed") };
    assert!(reason.worded().starts_with("the voter `n1` is down"), "{reason:?}");
}

#[test]
fn failover_vms_leave_a_few_at_a_time_until_none_is_left() {
    let mut cluster = Cluster::of(&[MEDIUM; 3]);
    let vms = on_first(&mut cluster, 6, Availability::Failover, 0);
    assert_eq!(decide(&cluster), [], "nothing is drained");
    cluster.drain(1, DrainPinned::Keep);

    let commands = decide(&cluster);
    let [Command::VacateVms(vacate)] = commands.as_slice() else { panic!("{commands:?}") };
    assert_eq!(vacate.vms, vms[..MOVES_AT_ONCE]);
    assert_eq!(
        (vacate.reason.worded().as_str(), vacate.stop),
        ("drain of n1", StopMode::Graceful { timeout_s: 30 })
    );
    cluster.carry_out(commands);
    assert_eq!(decide(&cluster), [], "as many as may leave at once");

    cluster.release(vms[0], ReleaseCause::Vacated);
    let commands = decide(&cluster);
    assert_eq!(leaving(&commands), [vms[4]]);
    cluster.carry_out(commands);
    for vm in &vms[1..5] {
        cluster.release(*vm, ReleaseCause::Vacated);
    }
    let commands = decide(&cluster);
    assert_eq!(leaving(&commands), [vms[5]]);
    cluster.carry_out(commands);
    cluster.release(vms[5], ReleaseCause::Vacated);
    assert_eq!((decide(&cluster), next(&cluster)), (vec![], vec![]));
    for vm in vms {
        assert_ne!(cluster.placed_on(vm), Some(1));
    }
}

#[test]
fn a_vm_that_fits_on_no_other_node_stays_with_the_reason() {
    let mut cluster = Cluster::of(&[MEDIUM, FULL, FULL]);
    let vms = on_first(&mut cluster, 2, Availability::Failover, 0);
    cluster.drain(1, DrainPinned::Stop);
    assert_eq!(decide(&cluster), []);
    assert_eq!(next(&cluster), [(vms[0], "stuck"), (vms[1], "stuck")]);
    let node = &cluster.state.nodes[&NodeId(1)];
    let refusals = &refusals(&cluster.state, &plan(&cluster.state, node, node.drain.unwrap()))[&vms[0]];
    let by: Vec<_> = refusals.iter().map(|refusal| (refusal.node.0, refusal.by.as_str())).collect();
    assert_eq!(by, [(1, "ComputeStatus"), (2, "Capacity"), (3, "Capacity")]);
}

#[test]
fn a_drain_moves_no_more_vms_than_there_is_room_for() {
    let two = HostSize { vcpus: 2, memory_mib: 8192, disk_gib: 100 };
    let mut cluster = Cluster::of(&[MEDIUM, two, FULL]);
    let vms = on_first(&mut cluster, 3, Availability::Failover, 0);
    cluster.drain(1, DrainPinned::Stop);
    let commands = decide(&cluster);
    assert_eq!(leaving(&commands), vms[..2]);
    cluster.carry_out(commands);
    assert_eq!(leaving(&decide(&cluster)), [], "their room is theirs before they have it");
    assert_eq!(next(&cluster)[2], (vms[2], "stuck"));
}

#[test]
fn a_drain_moves_no_vm_to_a_node_that_may_be_dead() {
    let mut cluster = Cluster::of(&[MEDIUM, MEDIUM, FULL]);
    let vms = on_first(&mut cluster, 1, Availability::Failover, 0);
    cluster.drain(1, DrainPinned::Keep);
    let facts = Facts { now: cluster.now, unheard: [NodeId(2)].into(), ..Facts::default() };
    assert_eq!(Drain.decide(&cluster.state, &facts), []);
    assert_eq!(leaving(&decide(&cluster)), vms);
}

#[test]
fn pinned_vms_stop_in_the_reverse_of_the_order_in_which_they_start() {
    let mut cluster =
        Cluster::of(&[HostSize { vcpus: 64, memory_mib: 65_536, disk_gib: 100 }, MEDIUM, MEDIUM]);
    let database = on_first(&mut cluster, 1, Availability::Pinned, -1);
    let web = on_first(&mut cluster, STOPS_AT_ONCE + 1, Availability::Pinned, 7);
    cluster.drain(1, DrainPinned::Stop);

    let commands = decide(&cluster);
    assert_eq!((stopping(&commands), leaving(&commands)), (web[..STOPS_AT_ONCE].to_vec(), vec![]));
    cluster.carry_out(commands);
    assert_eq!(decide(&cluster), []);
    for vm in &web[..STOPS_AT_ONCE] {
        cluster.tell(*vm, ObservedState::Stopped);
    }
    let commands = decide(&cluster);
    assert_eq!(stopping(&commands), [web[STOPS_AT_ONCE]], "the database waits for the last of them");
    cluster.carry_out(commands);
    assert_eq!(decide(&cluster), []);
    cluster.tell(web[STOPS_AT_ONCE], ObservedState::Stopped);
    let commands = decide(&cluster);
    assert_eq!(stopping(&commands), database);
    cluster.carry_out(commands);
    assert_eq!(next(&cluster), [(database[0], "stopping")]);
    cluster.tell(database[0], ObservedState::Stopped);
    assert_eq!((decide(&cluster), next(&cluster)), (vec![], vec![]));

    // Once the node is open again, its VMs are started.
    cluster.uncordon(1);
    assert_eq!(cluster.record(database[0]).power.want, WantPower::On);
}

#[test]
fn pinned_vms_that_are_kept_run_on() {
    let mut cluster = Cluster::of(&[MEDIUM; 3]);
    let pinned = on_first(&mut cluster, 1, Availability::Pinned, 0);
    let failover = on_first(&mut cluster, 1, Availability::Failover, 0);
    cluster.drain(1, DrainPinned::Keep);
    let commands = decide(&cluster);
    assert_eq!((leaving(&commands), stopping(&commands)), (failover.clone(), vec![]));
    cluster.carry_out(commands);
    assert_eq!(next(&cluster), [(pinned[0], "kept"), (failover[0], "leaving")]);
}

#[test]
fn a_stopped_vm_stays_with_its_disk() {
    let mut cluster = Cluster::of(&[MEDIUM; 3]);
    let vms = on_first(&mut cluster, 1, Availability::Failover, 0);
    cluster.tell(vms[0], ObservedState::GuestOff);
    assert_eq!(cluster.record(vms[0]).status, VmStatus::Shutoff);
    cluster.drain(1, DrainPinned::Stop);
    assert_eq!((decide(&cluster), next(&cluster)), (vec![], vec![]));
}

#[test]
fn a_cancelled_drain_asks_for_nothing_more_and_one_of_a_node_that_is_down_waits() {
    let mut cluster = Cluster::of(&[MEDIUM; 3]);
    on_first(&mut cluster, 6, Availability::Failover, 0);
    cluster.drain(1, DrainPinned::Keep);
    cluster.set_up(1, false);
    assert_eq!(decide(&cluster), []);
    cluster.set_up(1, true);
    let commands = decide(&cluster);
    cluster.carry_out(commands);
    cluster.done(Command::SetNodeDrain(SetNodeDrain { node: NodeId(1), drain: None, expected: None }));
    assert_eq!(decide(&cluster), []);
}

/// Running failover VMs of a group that is kept on one host, on node 1.
fn group_on_first(cluster: &mut Cluster, count: usize) -> Vec<VmId> {
    let group = cluster.group(1, GroupPolicy::Affinity, None);
    let others: Vec<u64> = cluster.state.nodes.keys().map(|node| node.0).filter(|node| *node != 1).collect();
    others.iter().for_each(|node| cluster.cordon(*node, "not yet"));
    let vms: Vec<_> = (0..count)
        .map(|_| {
            let vm = cluster.create(DISKLESS, |vm| {
                vm.availability = Availability::Failover;
                vm.policies.disk_loss = DiskLoss::Recreate;
                vm.scheduling.group = Some(group);
            });
            assert_eq!(cluster.placed_on(vm), Some(1));
            cluster.run(vm);
            vm
        })
        .collect();
    others.into_iter().for_each(|node| cluster.uncordon(node));
    vms
}

#[test]
fn a_group_that_is_kept_on_one_host_leaves_it_as_a_whole_and_is_together_again_elsewhere() {
    let mut cluster = Cluster::of(&[MEDIUM; 3]);
    let vms = group_on_first(&mut cluster, MOVES_AT_ONCE + 1);
    cluster.drain(1, DrainPinned::Keep);
    let commands = decide(&cluster);
    assert_eq!(leaving(&commands), vms, "more than may else leave at once");
    cluster.carry_out(commands);
    assert!(next(&cluster).iter().all(|(_, next)| *next == "leaving"), "{:?}", next(&cluster));
    for vm in &vms {
        assert_eq!(cluster.record(*vm).claim.as_ref().map(|claim| claim.node), Some(NodeId(1)));
        cluster.release(*vm, ReleaseCause::Vacated);
    }
    let to: BTreeSet<_> = vms.iter().map(|vm| cluster.placed_on(*vm)).collect();
    assert_eq!(to.len(), 1, "{to:?}");
    assert!(!to.contains(&Some(1)) && !to.contains(&None), "{to:?}");
    assert_eq!((decide(&cluster), next(&cluster)), (vec![], vec![]));
}

#[test]
fn a_group_stays_if_one_member_cannot_leave() {
    let mut cluster = Cluster::of(&[MEDIUM; 3]);
    let vms = group_on_first(&mut cluster, 2);
    let keeper = vms[1];
    let pinned =
        SetVmPolicies { vm: keeper, availability: Some(Availability::Pinned), ..SetVmPolicies::default() };
    cluster.done(Command::SetVmPolicies(pinned));
    cluster.drain(1, DrainPinned::Keep);
    assert_eq!(decide(&cluster), []);
    assert_eq!(next(&cluster)[0], (vms[0], "stuck"));
}

#[test]
fn a_group_with_disks_stays() {
    let mut cluster = Cluster::of(&[MEDIUM; 3]);
    let vms = group_on_first(&mut cluster, 2);
    cluster.state.vms.get_mut(&vms[1]).unwrap().spec.size.disk_gib = 1;
    cluster.drain(1, DrainPinned::Stop);
    assert_eq!((decide(&cluster), next(&cluster)), (vec![], vec![(vms[0], "stuck"), (vms[1], "stuck")]));
}

#[test]
fn a_group_for_which_no_host_has_room_stays_as_a_whole() {
    let two = HostSize { vcpus: 2, memory_mib: 8192, disk_gib: 100 };
    let mut cluster = Cluster::of(&[MEDIUM, two, two]);
    let vms = group_on_first(&mut cluster, 3);
    cluster.drain(1, DrainPinned::Keep);
    assert_eq!(decide(&cluster), []);
    assert!(next(&cluster).iter().all(|(vm, next)| vms.contains(vm) && *next == "stuck"));
}

#[test]
fn guest_is_not_stopped_for_disks_that_could_not_be_copied() {
    for third in [MEDIUM, FULL] {
        let mut cluster = Cluster::of(&[MEDIUM, MEDIUM, third]);
        let vm = cluster.failover_on(1, SMALL_VM);
        cluster.drain(1, DrainPinned::Stop);
        cluster.control();
        let operation = cluster.record(vm).operation.unwrap();
        let reason = holm_model::codes::transfer_of_disks_failed(&"web", &"n2", &"no space");
        cluster.done(Command::FailMigration(FailMigration { operation, reason, restart: false }));
        cluster.control();
        assert_eq!(is_live(&cluster, vm), Some(true));
    }
}
