//! Drains that migrate: the order of their migrations, their fallbacks, and their attempts.

use holm_model::command::{
    CancelOperation, Command, CreateLocalVolume, DrainRequest, FinishMigration, SetNodeDrain,
};
use holm_model::flavor::Size;
use holm_model::node::{DrainMigration, DrainPinned};
use holm_model::operation::{Arrival, FINISHED_MAX};
use holm_model::vm::{ObservedState, StopMode, WantPower};
use holm_model::{NodeId, Timestamp, VmId, VolumeId};
use holm_sched::controllers::Overdue;
use holm_sched::migrating_drain::{Blocker, Status, blockers_of_emptying, status, unattached_volumes};
use holm_sched::what_if::Voters;
use holm_sched::{Controller, Facts, what_if};
use holm_wording::Worded;
use uuid::Uuid;

use crate::cluster::{Cluster, MEDIUM, SMALL_VM, strings};
use crate::migrating::to;

const FIRST: NodeId = NodeId(1);

/// Requests a drain of node 1, and lets the controllers begin.
fn drain(cluster: &mut Cluster, allows_cold: bool, fallback: Option<DrainPinned>) {
    let migration =
        Some(DrainMigration { allows_cold, has_fallback: fallback.is_some(), ..Default::default() });
    let drain =
        Some(DrainRequest { stop_timeout_s: 30, pinned: fallback.unwrap_or(DrainPinned::Keep), migration });
    cluster.done(Command::SetNodeDrain(SetNodeDrain { node: FIRST, drain, expected: None }));
    cluster.control();
}

fn state(cluster: &Cluster) -> Status {
    status(&cluster.state, &cluster.state.nodes[&FIRST]).expect("the drain migrates")
}

fn blocker(cluster: &Cluster) -> Blocker {
    let Status::Blocked(mut blockers) = state(cluster) else { panic!("{:?}", state(cluster)) };
    assert_eq!(blockers.len(), 1, "{blockers:?}");
    blockers.remove(0)
}

fn is_live(cluster: &Cluster, vm: VmId) -> Option<bool> {
    cluster.migration(vm).map(|migration| migration.is_live)
}

fn one_vm() -> (Cluster, VmId) {
    let mut cluster = Cluster::of(&[MEDIUM; 2]);
    let vm = cluster.small_on(1);
    (cluster, vm)
}

/// A VM that can migrate only cold.
fn one_vm_on_another_cpu() -> (Cluster, VmId) {
    let (mut cluster, vm) = one_vm();
    for (n, vendor) in [(1, "GenuineIntel"), (2, "AuthenticAMD")] {
        cluster.report_with(n, |report| report.capabilities = strings(&[("cpu_vendor", vendor)]));
    }
    (cluster, vm)
}

#[test]
fn running_vms_migrate_live_before_stopped_ones_migrate_cold() {
    let mut cluster = Cluster::of(&[MEDIUM; 3]);
    let stopped = cluster.small_on(1);
    cluster.switch_off(stopped);
    let running = cluster.failover_on(1, SMALL_VM);
    drain(&mut cluster, false, None);
    assert_eq!((is_live(&cluster, running), is_live(&cluster, stopped)), (Some(true), None));
    cluster.complete(running);
    assert_eq!(is_live(&cluster, stopped), Some(false));
    cluster.hand_over(stopped);
    assert_eq!(state(&cluster), Status::Working, "the last VM has not arrived");
    cluster.arrive(stopped);
    assert_eq!(state(&cluster), Status::Done);
    assert_eq!((cluster.record(running).power.run, cluster.record(stopped).power.want), (1, WantPower::Off));
}

#[test]
fn blocked_drain_names_the_vm_the_reason_and_the_choices() {
    let (mut cluster, vm) = one_vm_on_another_cpu();
    drain(&mut cluster, false, None);
    let blocker = blocker(&cluster);
    assert_eq!(blocker.name, "vm1");
    assert_eq!(
        blocker.reason.worded(),
        "no node can take the VM (n2: the node's CPU vendor is AuthenticAMD, but the guest runs on GenuineIntel)"
    );
    let commands: Vec<&str> = blocker.choices.iter().filter_map(|choice| choice.split('`').nth(1)).collect();
    let expected = [
        "holm vm migrate vm1 --dry-run",
        "holm vm migrate vm1 --cold",
        "holm node drain n1 --migrate --allow-cold",
        "holm node drain n1 --migrate --pinned stop",
        "holm node drain n1 --migrate --pinned keep",
    ];
    assert_eq!(commands, expected);
    assert_eq!(cluster.record(vm).power.want, WantPower::On);
    assert_eq!(what_if(&cluster.state, &[], &[FIRST], &Voters::All).stuck[0].vm, vm);
}

#[test]
fn allowed_cold_migration_restarts_the_vm_on_its_destination() {
    let (mut cluster, vm) = one_vm_on_another_cpu();
    drain(&mut cluster, true, Some(DrainPinned::Stop));
    assert_eq!(
        (is_live(&cluster, vm), cluster.record(vm).power.stop),
        (Some(false), StopMode::Graceful { timeout_s: 30 })
    );
    cluster.complete(vm);
    assert_eq!(
        (state(&cluster), cluster.node_of(vm), cluster.record(vm).power.want),
        (Status::Done, 2, WantPower::On)
    );
}

#[test]
fn kept_vm_runs_on_and_the_drain_stays_done_while_the_node_is_off() {
    let (mut cluster, vm) = one_vm_on_another_cpu();
    drain(&mut cluster, false, Some(DrainPinned::Keep));
    assert_eq!((state(&cluster), cluster.record(vm).power.want), (Status::Done, WantPower::On));
    cluster.set_up(1, false);
    assert_eq!(state(&cluster), Status::Done);
}

#[test]
fn fallback_stops_a_vm_after_the_others_have_left_and_keeps_its_disk() {
    let (mut cluster, free) = one_vm();
    let fixed = cluster.running_on(1, |cluster| cluster.create(SMALL_VM, |vm| vm.node = Some(FIRST)));
    drain(&mut cluster, false, Some(DrainPinned::Stop));
    assert_eq!(cluster.record(fixed).power.want, WantPower::On);
    cluster.complete(free);
    assert_eq!((cluster.record(fixed).power.want, state(&cluster)), (WantPower::Off, Status::Working));
    cluster.tell(fixed, ObservedState::Stopped);
    cluster.control();
    assert_eq!(state(&cluster), Status::Done);
    cluster.uncordon(1);
    assert_eq!((cluster.node_of(fixed), cluster.record(fixed).power.want), (1, WantPower::On));
}

#[test]
fn vm_gets_two_attempts_for_each_request() {
    let (mut cluster, vm) = one_vm();
    for _ in 0..2 {
        drain(&mut cluster, false, None);
        cluster.give_up(vm);
        assert_eq!(is_live(&cluster, vm), Some(true));
        cluster.give_up(vm);
        assert_eq!(
            blocker(&cluster).reason.worded(),
            "its migration failed 2 times. The last reason was: the link broke"
        );
    }
}

#[test]
fn second_attempt_is_cold_if_that_is_allowed() {
    let (mut cluster, vm) = one_vm();
    drain(&mut cluster, true, None);
    assert_eq!(is_live(&cluster, vm), Some(true));
    cluster.give_up(vm);
    assert_eq!(is_live(&cluster, vm), Some(false));
}

fn cancel(cluster: &mut Cluster, vm: VmId) {
    let operation = cluster.record(vm).operation.unwrap();
    cluster.done(Command::CancelOperation(CancelOperation {
        operation,
        force: false,
        damaged_input: false,
        expected: None,
    }));
}

#[test]
fn cancelled_migration_is_not_repeated_and_leads_to_no_fallback() {
    let mut cluster = Cluster::of(&[MEDIUM; 3]);
    let [vm, other] = [1, 2].map(|n| cluster.small_on(n));
    drain(&mut cluster, true, Some(DrainPinned::Stop));
    cancel(&mut cluster, vm);
    // Later operations do not displace the record of the attempt.
    for _ in 0..=FINISHED_MAX {
        cluster.begin(other, to(3));
        cancel(&mut cluster, other);
    }
    cluster.control();
    assert_eq!(blocker(&cluster).reason.worded(), "its migration was cancelled by test");
    assert_eq!(cluster.record(vm).power.want, WantPower::On);
}

#[test]
fn end_of_a_drain_cancels_its_migrations_before_the_hand_over() {
    let cancel_drain: fn(&mut Cluster) = |cluster| {
        _ = cluster.done(Command::SetNodeDrain(SetNodeDrain { node: FIRST, drain: None, expected: None }))
    };
    for end in [cancel_drain, |cluster| cluster.uncordon(1), |cluster| cluster.drain(1, DrainPinned::Keep)] {
        let (mut cluster, arriving) = one_vm();
        let copying = cluster.small_on(1);
        drain(&mut cluster, false, None);
        cluster.hand_over(arriving);
        cluster.control();
        assert_eq!(cluster.reserved(copying), Some(2));
        end(&mut cluster);
        cluster.control();
        assert_eq!((is_live(&cluster, arriving), is_live(&cluster, copying)), (Some(true), None));
    }
}

#[test]
fn destination_that_goes_down_after_the_hand_over_blocks_the_drain() {
    let (mut cluster, vm) = one_vm();
    drain(&mut cluster, false, Some(DrainPinned::Keep));
    cluster.hand_over(vm);
    cluster.set_up(2, false);
    assert_eq!(blocker(&cluster).reason.worded(), "node `n2` is down");
}

#[test]
fn drain_waits_for_a_vm_that_is_starting() {
    let (mut cluster, vm) = one_vm();
    cluster.switch_off(vm);
    cluster.power(vm, WantPower::On, None);
    drain(&mut cluster, true, Some(DrainPinned::Stop));
    assert_eq!((state(&cluster), is_live(&cluster, vm)), (Status::Working, None));
    cluster.run(vm);
    cluster.control();
    assert_eq!(is_live(&cluster, vm), Some(true));
}

#[test]
fn vm_that_does_not_stop_blocks_the_drain() {
    let (mut cluster, _) = one_vm_on_another_cpu();
    drain(&mut cluster, false, Some(DrainPinned::Stop));
    assert_eq!(state(&cluster), Status::Working);
    cluster.now = Timestamp(cluster.now.0 + 3_600_000);
    cluster.carry_out(Overdue.decide(&cluster.state, &Facts { now: cluster.now, ..Facts::default() }));
    assert_eq!(blocker(&cluster).choices, ["To see what the node is waiting for, run `holm vm show vm1`"]);
}

#[test]
fn node_can_be_emptied_only_if_all_its_vms_fit_together() {
    let mut cluster = Cluster::of(&[MEDIUM; 2]);
    let three_vcpus = |cluster: &mut Cluster| cluster.vm(Size { vcpus: 3, ..SMALL_VM });
    let [_, second] = [1, 1].map(|n| cluster.running_on(n, three_vcpus));
    let blocking = |cluster: &Cluster| -> Vec<VmId> {
        blockers_of_emptying(&cluster.state, &cluster.state.nodes[&FIRST]).iter().map(|of| of.vm).collect()
    };
    assert_eq!(blocking(&cluster), []);
    cluster.running_on(2, three_vcpus);
    assert_eq!(blocking(&cluster), [second]);
}

#[test]
fn volume_without_a_vm_stays_on_the_node() {
    let mut cluster = Cluster::of(&[MEDIUM; 2]);
    let id = VolumeId(Uuid::from_u128(9000));
    cluster.done(Command::CreateLocalVolume(CreateLocalVolume {
        id,
        name: "data".into(),
        size_gib: 1,
        no_backup: false,
    }));
    let vm = cluster.running_on(1, |cluster| cluster.create(SMALL_VM, |vm| vm.volumes = vec![id]));
    assert_eq!(unattached_volumes(&cluster.state, FIRST).len(), 0);
    cluster.delete(vm);
    assert_eq!(unattached_volumes(&cluster.state, FIRST)[0].name, "data");
}

#[test]
fn restarted_guest_is_remembered_until_the_drain_ends() {
    let (mut cluster, vm) = one_vm();
    drain(&mut cluster, false, None);
    cluster.hand_over(vm);
    let operation = cluster.record(vm).operation.expect("it migrates");
    let blamed =
        |cluster: &Cluster| cluster.state.drain_that_restarted_guest(&cluster.state.operations[&operation]);
    assert_eq!(blamed(&cluster), None);
    cluster.done(Command::FinishMigration(FinishMigration {
        operation,
        node: NodeId(2),
        arrival: Arrival::GuestLost,
    }));
    assert_eq!((state(&cluster), blamed(&cluster)), (Status::Done, Some(FIRST)));
    cluster.now.0 += 1;
    drain(&mut cluster, false, None);
    assert_eq!(blamed(&cluster), Some(FIRST), "a repeated request continues the drain");
    cluster.uncordon(1);
    drain(&mut cluster, false, None);
    assert_eq!(blamed(&cluster), None);
}

#[test]
fn drain_offers_a_cold_migration_for_a_screen() {
    let mut cluster = Cluster::of(&[MEDIUM; 2]);
    let vm = cluster.running_on(1, |cluster| cluster.create(SMALL_VM, |vm| vm.has_screen = true));
    drain(&mut cluster, false, None);
    let blocker = blocker(&cluster);
    assert_eq!(blocker.reason, holm_model::codes::obstacle_screen());
    assert!(blocker.choices.iter().any(|choice| choice.contains("--allow-cold")), "{blocker:?}");
    drain(&mut cluster, true, None);
    assert_eq!(is_live(&cluster, vm), Some(false));
}
