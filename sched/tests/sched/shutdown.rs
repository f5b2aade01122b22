//! The controller of a shutdown, with guests that the tests stop and start.

use holm_model::command::{FenceNode, RaiseVersion, ReportVms, SetVmPower, ShutdownChange, VmReport};
use holm_model::shutdown::{Shutdown, ShutdownPhase};
use holm_model::vm::{ObservedState, StopMode, WantPower};
use holm_model::{BootId, Command, NodeId, Reply, VmId};
use holm_sched::controllers::shutdown::{ClusterShutdown, RETURN_WAIT_MS};
use holm_sched::{Controller, Facts};
use uuid::Uuid;

use crate::cluster::{Cluster, MEDIUM, SMALL_VM};

const BATTERY_LOW: Command =
    Command::ChangeShutdown(ShutdownChange::BatteryLow { node: NodeId(1), limit_s: 120 });

/// Three nodes, and on the first one a running VM for each start order. The second VM boots Windows.
fn site() -> (Cluster, [VmId; 2]) {
    let mut cluster = Cluster::of(&[MEDIUM; 3]);
    cluster.done(Command::RaiseVersion(RaiseVersion { to: 7 }));
    let images = [cluster.image(2, &[]), cluster.image(3, &[("os_type", "windows")])];
    let vms = [0, 1].map(|order| {
        let vm = cluster.create(SMALL_VM, |vm| {
            (vm.policies.start_order, vm.image, vm.node) = (order, images[order as usize], Some(NodeId(1)));
        });
        cluster.placed_on(vm).unwrap();
        cluster.run(vm);
        vm
    });
    (cluster, vms)
}

/// Lets the time pass, and carries out all steps that are due. A node that is down has been silent for ever.
fn after(cluster: &mut Cluster, ms: u64) -> Shutdown {
    cluster.now = cluster.now.after_ms(ms);
    loop {
        let silent_ms =
            cluster.state.nodes.values().map(|node| (node.id, if node.up { 0 } else { u64::MAX })).collect();
        let commands = ClusterShutdown
            .decide(&cluster.state, &Facts { now: cluster.now, silent_ms, ..Facts::default() });
        if commands.is_empty() {
            return cluster.state.shutdown.as_deref().unwrap().clone();
        }
        cluster.carry_out(commands);
        holm_model::invariant::check(&cluster.state).unwrap();
    }
}

fn report(cluster: &mut Cluster, vm: VmId, state: ObservedState) {
    let record = cluster.record(vm);
    let (claim, run) = (record.claim.clone().unwrap(), record.power.run);
    let boot_id = cluster.state.nodes[&claim.node].report.as_ref().unwrap().boot_id;
    let reports = vec![VmReport { vm, epoch: claim.epoch, run, state, armed_for: None, note: None }];
    cluster.done(Command::ReportVms(ReportVms {
        node: claim.node,
        boot_id,
        sequence: cluster.state.revision.0,
        reports,
    }));
}

fn are_on(cluster: &Cluster, vms: [VmId; 2]) -> [bool; 2] {
    vms.map(|vm| cluster.record(vm).is_on())
}

#[test]
fn guests_stop_in_reverse_order_and_return_in_order_although_a_host_stays_dead() {
    let (mut cluster, vms @ [first, last]) = site();
    cluster.done(BATTERY_LOW);
    after(&mut cluster, 0);
    assert_eq!(are_on(&cluster, vms), [true, false]);
    report(&mut cluster, last, ObservedState::Stopped);
    assert_eq!(
        (after(&mut cluster, 1000).phase, are_on(&cluster, vms)),
        (ShutdownPhase::Stopping, [false, false])
    );
    report(&mut cluster, first, ObservedState::Stopped);
    let shutdown = after(&mut cluster, 1000);
    assert_eq!((shutdown.phase, shutdown.problems), (ShutdownPhase::Off, Vec::new()));

    (1..=3).for_each(|node| cluster.set_up(node, false));
    let fence = Command::FenceNode(FenceNode { leadership: cluster.leadership(), node: NodeId(3) });
    assert!(!matches!(cluster.apply(fence), Reply::Done(_)), "failover is suspended");
    after(&mut cluster, 3_600_000);
    for node in [1, 2] {
        cluster.report_with(node, |report| report.boot_id = BootId(Uuid::from_u128(2)));
        cluster.set_up(node, true);
    }
    assert_eq!(after(&mut cluster, RETURN_WAIT_MS - 1).phase, ShutdownPhase::Off);
    assert_eq!(
        (after(&mut cluster, 1).phase, are_on(&cluster, vms)),
        (ShutdownPhase::Starting, [true, false])
    );
    report(&mut cluster, first, ObservedState::Running);
    after(&mut cluster, 0);
    report(&mut cluster, last, ObservedState::Running);
    assert_eq!((after(&mut cluster, 0).phase, are_on(&cluster, vms)), (ShutdownPhase::Ended, [true, true]));
}

#[test]
fn guests_that_ignore_the_request_are_powered_off_within_the_limit_and_named() {
    let (mut cluster, vms) = site();
    cluster.done(BATTERY_LOW);
    let mut forced_at_s = [0; 2];
    after(&mut cluster, 0);
    for second in 1..=120 {
        after(&mut cluster, 1000);
        for (vm, at_s) in vms.into_iter().zip(&mut forced_at_s) {
            if cluster.record(vm).is_powering_off() && cluster.record(vm).power.stop == StopMode::Force {
                report(&mut cluster, vm, ObservedState::Stopped);
                *at_s = second;
            }
        }
    }
    // Windows gets five times the share of the other guest, and 20 seconds are kept in reserve.
    assert!(matches!(forced_at_s, [99..=100, 83]), "{forced_at_s:?}");
    let shutdown = after(&mut cluster, 0);
    assert_eq!((shutdown.phase, shutdown.problems.len()), (ShutdownPhase::Off, 2));
}

#[test]
fn power_that_returns_during_the_shutdown_starts_the_stopped_guest_again() {
    let (mut cluster, vms @ [first, last]) = site();
    cluster.done(BATTERY_LOW);
    after(&mut cluster, 0);
    cluster.done(Command::ChangeShutdown(ShutdownChange::PowerReturned { node: NodeId(1) }));
    assert_eq!(
        (after(&mut cluster, 1000).phase, are_on(&cluster, vms)),
        (ShutdownPhase::Starting, [true, true])
    );
    report(&mut cluster, last, ObservedState::Running);
    assert_eq!(after(&mut cluster, 0).phase, ShutdownPhase::Ended);
    assert_eq!([first, last].map(|vm| cluster.record(vm).power.run), [1, 2]);
}

/// Stops both guests at once.
fn shut_down(cluster: &mut Cluster, [first, last]: [VmId; 2]) {
    for vm in [last, first] {
        after(cluster, 0);
        report(cluster, vm, ObservedState::Stopped);
    }
    assert_eq!(after(cluster, 0).phase, ShutdownPhase::Off);
}

#[test]
fn dead_node_with_a_low_battery_does_not_keep_the_others_off() {
    let (mut cluster, vms) = site();
    cluster.done(Command::ChangeShutdown(ShutdownChange::BatteryLow { node: NodeId(3), limit_s: 120 }));
    shut_down(&mut cluster, vms);
    cluster.set_up(3, false);
    cluster.done(Command::ChangeShutdown(ShutdownChange::PowerReturned { node: NodeId(2) }));
    assert_eq!(after(&mut cluster, RETURN_WAIT_MS).phase, ShutdownPhase::Starting);
}

#[test]
fn host_that_stays_on_does_not_keep_the_others_off() {
    let (mut cluster, vms) = site();
    let allowed = [(holm_model::shutdown::CAPABILITY.into(), holm_model::rolling_reboot::ALLOWED.into())];
    [1, 2]
        .into_iter()
        .for_each(|node| cluster.report_with(node, |report| report.capabilities.extend(allowed.clone())));
    cluster.done(Command::ChangeShutdown(ShutdownChange::Begin { limit_s: 120, powers_off: true }));
    shut_down(&mut cluster, vms);
    for (node, phase) in [(1, ShutdownPhase::Off), (2, ShutdownPhase::Starting)] {
        cluster.report_with(node, |report| report.boot_id = BootId(Uuid::from_u128(2)));
        assert_eq!(after(&mut cluster, 1000).phase, phase);
    }
}

#[test]
fn vm_that_a_user_stops_during_the_shutdown_stays_off() {
    let (mut cluster, vms @ [vm, _]) = site();
    cluster.done(Command::RaiseVersion(RaiseVersion { to: 8 }));
    cluster.done(BATTERY_LOW);
    shut_down(&mut cluster, vms);
    let (want, stop) = (WantPower::Off, StopMode::Force);
    cluster.done(Command::SetVmPower(SetVmPower {
        vm,
        want,
        reboot: false,
        stop,
        admitted: None,
        expected: None,
    }));
    cluster.done(Command::ChangeShutdown(ShutdownChange::Cancel));
    after(&mut cluster, 0);
    assert_eq!(are_on(&cluster, vms), [false, true]);
}

#[test]
fn cold_migration_is_cancelled_and_its_vm_returns() {
    let mut cluster = Cluster::of(&[MEDIUM; 3]);
    cluster.done(Command::RaiseVersion(RaiseVersion { to: 8 }));
    let vm = cluster.small_on(1);
    cluster.begin(vm, crate::migrating::cold());
    cluster.control();
    report(&mut cluster, vm, ObservedState::Stopped);
    assert!(!cluster.record(vm).is_on() && cluster.record(vm).operation.is_some());
    cluster.done(BATTERY_LOW);
    assert_eq!((after(&mut cluster, 0).phase, cluster.record(vm).operation), (ShutdownPhase::Off, None));
    cluster.done(Command::ChangeShutdown(ShutdownChange::Cancel));
    after(&mut cluster, 0);
    assert!(cluster.record(vm).is_on());
}

#[test]
fn vm_that_fails_at_its_return_is_named() {
    let (mut cluster, vms @ [first, last]) = site();
    cluster.done(BATTERY_LOW);
    shut_down(&mut cluster, vms);
    cluster.done(Command::ChangeShutdown(ShutdownChange::Cancel));
    for (vm, state) in
        [(first, ObservedState::Failed { reason: "no disk".into() }), (last, ObservedState::Running)]
    {
        after(&mut cluster, 1000);
        report(&mut cluster, vm, state);
    }
    let shutdown = after(&mut cluster, 1000);
    assert_eq!(vms.map(|vm| shutdown.fault_at_return(cluster.record(vm)).is_some()), [true, false]);
}
