//! The rules of migrations, on the running VM `vm0` of node 1.

use std::collections::BTreeSet;

use holm_model::command::*;
use holm_model::operation::{Arrival, OperationResult};
use holm_model::vm::{ObservedState, WantPower};
use holm_model::*;
use proptest::prelude::*;

use crate::commands::command_of;
use crate::migrations::MigrationStep::{self, Begin, Cancel, Fail, Finish, Reserve};
use crate::migrations::command;
use crate::snapshot_rules::Site;
use crate::steps::{Step, create, vm_id, volume_id};

const LIVE: MigrationStep = Begin { cold: false };
const HAND_OVER: MigrationStep = MigrationStep::HandOver;

/// The VM has a root disk of 1 GiB, a volume of 2 GiB and a snapshot of 1 GiB.
fn site() -> Site {
    let mut site = Site::new();
    for node in [NodeId(1), NodeId(2)] {
        let mut report = site.state.nodes[&node].report.clone().unwrap();
        report.inventory =
            report.inventory.keys().map(|class| (class.clone(), Inventory::of(4096))).collect();
        let (peer_addr, api_addr) = (format!("h{node}:1"), format!("h{node}:2"));
        site.done(Command::ReportNode(ReportNode { node, sequence: 2, peer_addr, api_addr, report }));
    }
    site.take("before");
    let (vm, volume) = (vm_id(0), volume_id(0));
    site.done(Command::CreateLocalVolume(CreateLocalVolume {
        id: volume,
        name: "data".into(),
        size_gib: 2,
        no_backup: false,
    }));
    site.done(Command::AttachVolume(AttachVolume { vm, volume, admitted: None, expected: None }));
    site.step(Step::Hardware { vm: 0, is_complete: true, stale: false });
    site.state.volumes.get_mut(&volume).unwrap().file.confirmed_gib = 2;
    site
}

fn after(steps: &[MigrationStep]) -> Site {
    let mut site = site();
    run(&mut site, steps);
    site
}

#[track_caller]
fn run(site: &mut Site, steps: &[MigrationStep]) {
    for step in steps {
        site.done(command(*step, &site.state));
    }
}

fn disk_gib(site: &Site) -> [u64; 2] {
    [1, 2].map(|node| site.state.nodes[&NodeId(node)].allocated.get(&ResourceClass::DiskGb))
}

fn node(site: &Site) -> u64 {
    site.vm().claim.as_ref().unwrap().node.0
}

fn result(site: &Site) -> OperationResult {
    let latest = site.state.operations.values().max_by_key(|operation| operation.began).unwrap();
    latest.end.clone().unwrap().result
}

fn failed(reason: Message) -> OperationResult {
    OperationResult::MigrationFailed { reason }
}

#[test]
fn hand_over_moves_the_claim_with_volumes_and_snapshots() {
    let mut site = after(&[LIVE, Reserve]);
    let reserved_at = site.state.revision;
    assert_eq!((node(&site), disk_gib(&site)), (1, [4, 4]));
    let hand_over = command(HAND_OVER, &site.state);
    site.done(hand_over.clone());
    site.done(hand_over);
    assert_eq!((node(&site), disk_gib(&site)), (2, [0, 4]));
    assert_eq!(site.vm().claim.as_ref().unwrap().epoch, Epoch(reserved_at));
    run(&mut site, &[Finish(Arrival::Resumed { pause_ms: Some(7) })]);
    assert_eq!((result(&site), site.vm().power.run), (OperationResult::Succeeded, 1));
}

#[test]
fn late_hand_over_is_refused_also_during_the_next_migration() {
    for end in [Cancel, Fail { restart: false }] {
        let mut site = after(&[LIVE, Reserve]);
        let late = command(HAND_OVER, &site.state);
        run(&mut site, &[end]);
        assert_eq!((site.apply(late.clone()), disk_gib(&site)), (Err(Reason::StaleReport), [4, 0]));
        run(&mut site, &[LIVE, Reserve]);
        assert_eq!(site.apply(late), Err(Reason::StaleReport));
    }
}

#[test]
fn migration_cannot_be_given_up_after_the_hand_over() {
    let mut site = after(&[LIVE, Reserve, HAND_OVER]);
    assert_eq!(site.refusal(command(Cancel, &site.state)), "migration_handed_over");
    assert_eq!(site.apply(command(Fail { restart: true }, &site.state)), Err(Reason::StaleReport));
}

#[test]
fn cold_migration_stops_the_vm_only_while_it_has_a_destination() {
    for end in [&[Cancel][..], &[HAND_OVER, Finish(Arrival::Stored)]] {
        let mut site = after(&[Begin { cold: true }]);
        assert_eq!(site.vm().power.want, WantPower::On);
        run(&mut site, &[Reserve]);
        assert_eq!(site.vm().power.want, WantPower::Off);
        site.report(ObservedState::Stopped);
        run(&mut site, end);
        assert_eq!((site.vm().power.want, site.vm().power.run), (WantPower::On, 2));
    }
}

#[test]
fn lost_guest_is_started_again_and_is_not_a_success() {
    let site = after(&[LIVE, Reserve, HAND_OVER, Finish(Arrival::GuestLost)]);
    assert_eq!(result(&site), OperationResult::GuestRestarted { node: "node2".into() });
    assert_eq!((node(&site), site.vm().power.run), (2, 2));
    let site = after(&[LIVE, Reserve, Fail { restart: true }]);
    assert_eq!((node(&site), site.vm().power.run), (1, 2));
}

#[test]
fn guest_that_powers_off_ends_its_live_migration() {
    let mut site = after(&[LIVE, Reserve]);
    site.report(ObservedState::GuestOff);
    assert_eq!((result(&site), disk_gib(&site)), (failed(codes::migration_guest_stopped()), [4, 0]));
}

#[test]
fn fence_ends_a_live_migration_but_not_a_cold_one_of_a_pinned_vm() {
    let mut site = after(&[LIVE, Reserve]);
    site.step(Step::Fence(NodeId(2)));
    assert_eq!(result(&site), failed(codes::migration_node_fenced(&"node2")));
    let mut site = after(&[Begin { cold: true }, Reserve]);
    site.step(Step::Fence(NodeId(2)));
    assert!(site.vm().destination.is_some());
}

#[test]
fn removal_of_the_destination_leaves_the_vm_running() {
    let mut site = after(&[LIVE, Reserve]);
    site.done(Command::RemoveNode(RemoveNode { node: NodeId(2), confirm_node_off: false }));
    assert_eq!(result(&site), failed(codes::migration_node_removed(&"node2")));
    assert_eq!((node(&site), site.vm().power.want, site.vm().power.run), (1, WantPower::On, 1));
}

#[test]
fn node_takes_part_in_a_limited_number_of_migrations() {
    let mut site = after(&[LIVE, Reserve]);
    site.done(Command::CreateVm(create(1)));
    site.step(Step::Place { node: 1, vms: vec![1], atomic: true });
    site.step(Step::Report { vm: 1, state: ObservedState::Running, stale: false, run_back: 0 });
    let (vm, request) = (vm_id(1), Default::default());
    site.done(Command::BeginMigration(BeginMigration { vm, request, leadership: None, expected: None }));
    let (leadership, operation) =
        (site.state.leadership.unwrap().revision, site.state.vms[&vm].operation.unwrap());
    let reserve = Command::ReserveMigration(ReserveMigration { leadership, operation, node: NodeId(2) });
    assert_eq!(site.refusal(reserve.clone()), "too_many_migrations");
    site.done(Command::SetClusterPolicy(SetClusterPolicy {
        migrations_per_node: Some(2),
        ..Default::default()
    }));
    site.done(reserve);
}

#[test]
fn reservation_counts_as_lost_after_a_recovery_that_lost_entries() {
    for is_complete in [false, true] {
        let mut site = after(&[LIVE, Reserve]);
        let epoch = site.vm().destination.as_ref().unwrap().epoch;
        begin_generation(
            &mut site.state,
            Timestamp(3_000_000),
            &"node".into(),
            is_complete,
            &BTreeSet::new(),
        );
        invariant::check(&site.state).unwrap();
        assert_eq!((site.state.is_lost(epoch), disk_gib(&site)), (!is_complete, [4, 0]));
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 150, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn no_command_breaks_a_migration(
        steps in proptest::collection::vec(
            prop_oneof![crate::migrations::step().prop_map(Step::Migration), crate::steps::step()],
            1..80,
        )
    ) {
        let mut site = after(&[LIVE, Reserve]);
        for step in &steps {
            // This checks the invariants, and that a refusal changes nothing.
            let _ = site.apply(command_of(step, &site.state, site.state.revision.0));
        }
        prop_assert_eq!(&snapshot::decode(&snapshot::encode(&site.state)).unwrap(), &site.state);
    }
}
