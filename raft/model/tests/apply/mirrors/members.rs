//! The replacement of copies, the removal of their nodes, and their verification.

use holm_model::command::*;
use holm_model::mirror::record::Change;
use holm_model::mirror::record::CopyState::{Dropped, Joining, Verified};
use holm_model::operation::OperationResult;
use holm_model::replication::ProtectionState::{Protected, Waiting};
use holm_model::vm::{VmStatus, WantPower};
use holm_model::*;

use super::site::*;

fn result(site: &Site, operation: OperationId) -> Option<OperationResult> {
    site.state.operations[&operation].end.clone().map(|end| end.result)
}

#[test]
fn absent_copy_is_replaced_after_an_hour() {
    let mut site = Site::with_volume();
    site.set_up(B, false);
    site.now = site.now.after_ms(HOUR_MS - 1);
    site.settle();
    assert_eq!(site.copies(), [(A, Verified), (B, Dropped)]);
    site.now = site.now.after_ms(1);
    site.settle();
    assert_eq!((site.copies(), site.disk_gib()), (vec![(A, Verified), (C, Verified)], [15, 0, 15]));
}

#[test]
fn absent_copy_of_a_stopped_vm_is_dropped_before_it_is_replaced() {
    let mut site = Site::protected();
    site.settle_after(power(WantPower::Off));
    site.set_up(B, false);
    site.now = site.now.after_ms(HOUR_MS);
    assert_eq!(site.send(site.place_copy(B, C)), Err(Reason::StaleReport));
    site.settle();
    assert_eq!(site.copies(), [(A, Verified), (C, Verified)]);
}

#[test]
fn dropped_copy_is_not_replaced_while_the_current_one_is_unavailable() {
    let mut site = Site::protected();
    site.set_up(B, false);
    site.settle();
    site.fence(A);
    site.now = site.now.after_ms(24 * HOUR_MS);
    assert_eq!(site.send(site.place_copy(B, C)), Err(Reason::StaleReport));
}

#[test]
fn copy_of_a_removed_node_is_replaced_at_once() {
    let mut site = Site::with_volume();
    site.settle_after(remove(B, false));
    assert_eq!((site.copies(), site.disk_gib()), (vec![(A, Verified), (C, Verified)], [15, 0, 15]));
}

#[test]
fn vm_and_volume_survive_the_removal_of_their_node() {
    let mut site = Site::with_volume();
    site.set_up(A, false);
    site.settle_after(remove(A, true));
    assert_eq!((site.node(), site.protection(), site.volume_nodes()), (Some(B), Protected, &[B][..]));
}

#[test]
fn removal_of_the_only_current_copy_needs_confirmation_and_a_choice() {
    let mut site = Site::protected();
    site.done(site.planned(A, Change::Drop(B)));
    site.fence(A);
    assert_eq!(site.refusal(remove(A, false)), "node_has_needed_copies");
    site.settle_after(remove(A, true));
    assert_eq!((site.node(), site.protection()), (None, Waiting));
    site.settle_after(keep(B));
    assert_eq!((site.node(), site.copies()), (Some(B), vec![(B, Verified), (C, Verified)]));
}

#[test]
fn removal_of_both_nodes_loses_the_disks() {
    let mut site = Site::with_volume();
    site.fence(A);
    site.fence(B);
    site.done(remove(A, true));
    site.done(remove(B, true));
    assert_eq!((site.vm().status, &site.vm().mirror, site.volume_nodes()), (VmStatus::Error, &None, &[][..]));
}

#[test]
fn resynchronisation_is_an_operation_that_blocks_no_action() {
    let mut site = Site::protected();
    site.done(site.planned(A, Change::Drop(B)));
    site.work_until(|site| site.copies().contains(&(B, Joining)));
    let operation = site.mirror().operation.unwrap();
    site.take_snapshot();
    let cancel = CancelOperation { operation, force: true, damaged_input: false, expected: None };
    assert_eq!(site.refusal(Command::CancelOperation(cancel)), "resync_cannot_be_cancelled");
    site.settle();
    assert_eq!(result(&site, operation), Some(OperationResult::Succeeded));
}

#[test]
fn differences_are_repaired_by_a_resynchronisation() {
    let mut site = Site::protected();
    site.done(Command::VerifyCopies(VerifyCopies { vm: DB }));
    let operation = site.mirror().operation.unwrap();
    site.report(A, MirrorReport::Verified { operation, differing_bytes: 4096 });
    assert_ne!(site.protection(), Protected);
    site.work_until(|site| site.copies().contains(&(B, Joining)));
    assert_eq!((site.copies(), site.mirror().needs_repair), (vec![(A, Verified), (B, Joining)], false));
}

#[test]
fn copy_is_admitted_after_a_verification_only_when_it_has_saved_its_blocks() {
    for has_finished in [true, false] {
        let mut site = Site::protected();
        site.done(Command::VerifyCopies(VerifyCopies { vm: DB }));
        let operation = site.mirror().operation.unwrap();
        if has_finished {
            site.report(A, MirrorReport::Verified { operation, differing_bytes: 4096 });
        }
        site.done(site.planned(A, Change::Drop(B)));
        let admit = Change::Admit(B, holm_model::mirror::record::Ticket(1));
        assert!(site.send(site.planned(A, admit)).is_err());
        site.report(B, MirrorReport::SavedBlocks(operation));
        assert!(site.mirror().unsaved_blocks.contains_key(&A), "the owner can become the secondary");
        site.done(site.planned(A, admit));
        assert!(site.mirror().unsaved_blocks.is_empty());
    }
}

#[test]
fn interrupted_verification_stays_due() {
    let mut site = Site::protected();
    site.now = site.now.after_ms(30 * 24 * HOUR_MS);
    site.done(Command::VerifyCopies(VerifyCopies { vm: DB }));
    let operation = site.mirror().operation.unwrap();
    site.settle_after(site.planned(A, Change::Drop(B)));
    assert_eq!(result(&site, operation), Some(OperationResult::CopyInterrupted));
    assert!(replication::is_verification_due(&site.state, site.vm(), site.now));
}
