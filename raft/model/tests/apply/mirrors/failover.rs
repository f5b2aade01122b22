//! Where a VM may run after a failure, a migration or a recovery, and when it waits for an operator.

use holm_model::command::*;
use holm_model::mirror::Stage;
use holm_model::mirror::record::CopyState::{Dropped, Joining, Unverified, Verified};
use holm_model::mirror::record::{AttachmentId, Change, Ticket};
use holm_model::operation::{Arrival, MigrationRequest};
use holm_model::replication::ProtectionState::{Degraded, InDoubt, Protected, Waiting};
use holm_model::vm::{VmStatus, WantPower};
use holm_model::*;

use super::healthy::leadership;
use super::site::*;

/// Both nodes lost power while the VM ran, and only B has returned.
fn after_double_power_loss() -> Site {
    let mut site = Site::protected();
    site.fence(A);
    site.fence(B);
    site.boot(B);
    site.settle();
    site
}

fn recovered(is_complete: bool) -> Site {
    let mut site = Site::protected();
    begin_generation(&mut site.state, site.now, &"b".into(), is_complete, &[A].into());
    let incarnation = Incarnation::default();
    site.done(Command::BeginLeadership(BeginLeadership { node: B, term: 1, incarnation }));
    for node in [B, C] {
        site.describe(node, 100, Default::default());
    }
    site
}

pub fn migrate(node: NodeId) -> Command {
    let request = MigrationRequest { node: Some(node), ..MigrationRequest::default() };
    Command::BeginMigration(BeginMigration { vm: DB, request, leadership: None, expected: None })
}

/// Begins a migration to B, and returns the command that hands the VM over.
fn reserve(site: &mut Site) -> Command {
    site.done(migrate(B));
    let (leadership, operation) = (leadership(&site.state), site.vm().operation.unwrap());
    site.done(Command::ReserveMigration(ReserveMigration { leadership, operation, node: B }));
    let (from, to) = (site.vm().claim.as_ref().unwrap().epoch, site.vm().destination.as_ref().unwrap().epoch);
    Command::HandOver(HandOver { vm: DB, node: A, from, to })
}

#[test]
fn fenced_vm_runs_on_its_other_copy_with_its_volume_and_snapshot() {
    let mut site = Site::with_volume();
    site.take_snapshot();
    let disk_epoch = site.vm().disk_epoch();
    site.fence(A);
    assert!(feasible::feasible(&site.state, &site.state.nodes[&C], site.vm()).is_err());
    site.settle();
    assert_eq!((site.node(), site.vm().status, site.protection()), (Some(B), VmStatus::Active, Degraded));
    assert_eq!((site.volume_nodes(), site.state.snapshots[&SNAPSHOT].node), (&[B][..], B));
    assert_eq!((site.vm().disk_epoch(), site.disk_gib()), (disk_epoch, [17, 17, 0]));
    site.boot(A);
    site.settle();
    assert_eq!((site.node(), site.protection()), (Some(B), Protected));
}

#[test]
fn vm_is_never_placed_on_a_dropped_copy() {
    let mut site = Site::protected();
    site.done(site.planned(A, Change::Drop(B)));
    site.fence(A);
    site.settle();
    assert_eq!((site.node(), site.protection()), (None, Waiting));
}

/// Longhorn #8659: a heuristic chose the surviving replica.
#[test]
fn vm_waits_for_both_nodes_after_a_double_power_loss() {
    let mut site = after_double_power_loss();
    assert_eq!((site.node(), site.protection()), (None, Waiting));
    assert!(
        site.reason().contains("holm vm copies keep db --node b --accept-data-loss"),
        "{}",
        site.reason()
    );
    site.boot(A);
    site.settle();
    assert_eq!((site.vm().status, site.protection()), (VmStatus::Active, Protected));
}

#[test]
fn cleanly_stopped_vm_starts_on_either_copy_alone() {
    let mut site = Site::protected();
    site.settle_after(power(WantPower::Off));
    site.fence(A);
    site.boot(B);
    site.settle();
    site.settle_after(power(WantPower::On));
    assert_eq!((site.node(), site.vm().status), (Some(B), VmStatus::Active));
}

/// DRBD #145: a returning node cleared the survivor's bitmap.
#[test]
fn returning_node_cannot_change_the_survivor() {
    let mut site = Site::protected();
    let delayed = site.planned(A, Change::Drop(B));
    site.fence(A);
    site.settle();
    site.boot(A);
    assert_eq!(site.send(delayed), Err(Reason::StaleReport));
    let force = Change::Force { keep: A, other: B };
    for change in
        [Change::Drop(B), Change::Admit(A, Ticket(1)), Change::Confirm, Change::Report(B, None), force]
    {
        assert_eq!(site.send(site.planned(A, change)), Err(Reason::StaleReport), "{change:?}");
    }
    assert_eq!(site.copies(), [(A, Dropped), (B, Verified)]);
}

#[test]
fn keeping_a_copy_needs_a_waiting_vm_a_member_and_consent() {
    assert_eq!(Site::protected().refusal(keep(B)), "keep_not_needed");
    let mut site = after_double_power_loss();
    assert_eq!(site.refusal(keep(C)), "keep_without_copy");
    let unsure = KeepCopy { vm: DB, node: B, accept_data_loss: false, expected: None };
    assert_eq!(site.refusal(Command::KeepCopy(unsure)), "keep_needs_consent");
}

#[test]
fn kept_copy_begins_a_new_lineage_and_runs_the_vm() {
    let mut site = after_double_power_loss();
    site.done(keep(B));
    let disk = site.mirror().disks[0];
    assert_eq!((disk.lineage, disk.stage), (site.state.revision, Stage::Seeding { is_forced: true }));
    site.settle();
    assert_eq!((site.node(), site.copies()), (Some(B), vec![(A, Dropped), (B, Unverified)]));
}

#[test]
fn copy_that_never_received_data_cannot_be_kept() {
    let mut site = Site::empty();
    site.done(Command::CreateVm(new_vm(true)));
    site.work_until(|site| site.node().is_some());
    site.done(site.place_copy(mirror::NO_NODE, B));
    site.done(
        site.change(A, MirrorChange::Seeded { attachment: AttachmentId(1), pristine: vec![DB.into()] }),
    );
    site.fence(A);
    assert_eq!(site.refusal(keep(B)), "keep_without_copy");
}

/// Longhorn #7425: a half-rebuilt replica was kept, and the good ones were deleted.
#[test]
fn choice_of_a_half_built_copy_can_be_corrected() {
    let mut site = Site::protected();
    site.done(site.planned(A, Change::Drop(B)));
    site.work_until(|site| site.copies().contains(&(B, Joining)));
    site.fence(A);
    site.done(keep(B));
    site.report(B, MirrorReport::Problem(Some("the copy is inconsistent".into())));
    site.now = site.now.after_ms(24 * HOUR_MS);
    assert_eq!(site.send(site.place_copy(A, C)), Err(Reason::StaleReport));
    site.done(keep(A));
    assert_eq!(site.copies(), [(A, Unverified), (B, Dropped)]);
}

#[test]
fn recovery_with_lost_entries_waits_for_an_operator() {
    let mut site = recovered(false);
    assert_eq!(site.protection(), InDoubt);
    assert_eq!(site.send(site.planned(B, Change::Report(B, None))), Err(Reason::StaleReport));
    site.settle_after(keep(B));
    site.fence(A);
    site.settle();
    assert_eq!((site.node(), site.vm().status), (Some(B), VmStatus::Active));
}

#[test]
fn recovery_without_lost_entries_fails_over_as_usual() {
    let mut site = recovered(true);
    site.fence(A);
    site.settle();
    assert_eq!((site.node(), site.vm().status), (Some(B), VmStatus::Active));
}

#[test]
fn migration_goes_only_to_the_other_copy_and_reserves_no_space() {
    let mut site = Site::with_volume();
    assert_eq!(site.refusal(migrate(C)), "no_copy_here");
    let hand_over = reserve(&mut site);
    assert_eq!((site.mirror().record.destination, site.disk_gib()), (Some(B), [15, 15, 0]));
    site.done(hand_over);
    let (operation, arrival) = (site.vm().operation.unwrap(), Arrival::Resumed { pause_ms: None });
    site.settle_after(Command::FinishMigration(FinishMigration { operation, node: B, arrival }));
    assert_eq!((site.node(), site.protection(), site.disk_gib()), (Some(B), Protected, [15, 15, 0]));
}

#[test]
fn drop_of_the_destination_ends_a_live_or_cold_migration() {
    for want in [WantPower::On, WantPower::Off] {
        let mut site = Site::protected();
        if want == WantPower::Off {
            site.settle_after(power(want));
        }
        let hand_over = reserve(&mut site);
        site.done(site.planned(A, Change::Drop(B)));
        assert_eq!((site.send(hand_over), site.node()), (Err(Reason::StaleReport), Some(A)), "{want:?}");
    }
}
