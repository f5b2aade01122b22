//! How a VM gets its second copy, and loses it again.

use holm_model::command::*;
use holm_model::mirror::record::CopyState::{Dropped, Unverified, Verified};
use holm_model::mirror::record::{AttachmentId, Change, Ticket};
use holm_model::mirror::{NO_NODE, ReplicationFacts, Stage};
use holm_model::replication::ProtectionState::{Degraded, Protected, Removing, RestartNeeded};
use holm_model::vm::{Availability, StopMode, VmStatus, WantPower};
use holm_model::*;
use holm_wording::Worded;

use super::healthy::leadership;
use super::site::*;

/// The VM is placed on A, which has not created its files yet.
fn placed() -> Site {
    let mut site = Site::empty();
    site.done(Command::CreateVm(new_vm(true)));
    site.work_until(|site| site.node().is_some());
    site
}

/// The VM ran on A with one copy, and is to have two.
fn converted() -> Site {
    let mut site = Site::empty();
    site.settle_after(Command::CreateVm(new_vm(false)));
    site.settle_after(set_copies(2));
    site
}

#[test]
fn both_nodes_are_charged_but_the_project_only_once() {
    let site = Site::protected();
    assert_eq!((site.protection(), site.copies()), (Protected, vec![(A, Verified), (B, Verified)]));
    assert_eq!(site.disk_gib(), [10, 10, 0]);
    assert_eq!(site.state.usage["default"].get(&ResourceClass::DiskGb), 10);
}

#[test]
fn deletion_frees_both_nodes() {
    let mut site = Site::protected();
    site.take_snapshot();
    site.settle_after(Command::DeleteVm(DeleteVm { vm: DB, expected: None }));
    assert_eq!((site.disk_gib(), site.state.vms.len(), site.state.snapshots.len()), ([0, 0, 0], 0, 0));
}

#[test]
fn refusal_names_the_obstacle_of_each_node() {
    let mut site = Site::empty();
    let no_drbd = Some("install drbd-utils".into());
    site.describe(B, 100, ReplicationFacts { no_drbd, ..ReplicationFacts::default() });
    site.describe(C, 9, ReplicationFacts::default());
    let refusal = site.send(Command::CreateVm(new_vm(true))).unwrap_err();
    assert_eq!(code(refusal.message().unwrap()), "copies_need_two_nodes");
    let text = refusal.worded();
    assert!(
        text.contains("b: install drbd-utils") && text.contains("c: ") && text.contains("10 GiB"),
        "{text}"
    );
}

#[test]
fn copies_need_failover_and_three_nodes() {
    let mut site = Site::empty();
    let pinned = CreateVm { availability: Availability::Pinned, ..new_vm(true) };
    assert_eq!(site.refusal(Command::CreateVm(pinned)), "copies_need_failover");
    site.done(remove(C, false));
    assert_eq!(site.refusal(Command::CreateVm(new_vm(true))), "copies_need_nodes");
}

#[test]
fn second_copy_needs_another_node_with_space() {
    let mut site = placed();
    site.describe(B, 9, ReplicationFacts::default());
    assert_eq!(site.refusal(site.place_copy(NO_NODE, A)), "node_has_copy");
    assert_eq!(site.refusal(site.place_copy(NO_NODE, B)), "no_space_for_copy");
    site.done(site.place_copy(NO_NODE, C));
    assert_eq!((site.copies(), site.disk_gib()), (vec![(A, Unverified), (C, Dropped)], [10, 0, 10]));
}

#[test]
fn vm_runs_while_no_node_takes_its_second_copy() {
    let mut site = placed();
    site.set_up(B, false);
    site.set_up(C, false);
    let (leadership, choice) = (leadership(&site.state), CopyChoice::Refused("all are down".into()));
    site.settle_after(Command::PlaceCopy(PlaceCopy { leadership, vm: DB, replaces: NO_NODE, choice }));
    assert_eq!((site.vm().status, site.protection()), (VmStatus::Active, Degraded));
    assert!(site.reason().contains("all are down"), "{}", site.reason());
}

#[test]
fn disk_is_pristine_from_its_seeding_until_the_first_admission() {
    let mut site = placed();
    site.done(site.place_copy(NO_NODE, B));
    let admit = Change::Admit(B, Ticket(1));
    assert_eq!(site.send(site.planned(A, admit)), Err(Reason::StaleReport));
    let seeded = MirrorChange::Seeded { attachment: AttachmentId(1), pristine: vec![DB.into()] };
    assert_eq!(site.send(site.change(B, seeded.clone())), Err(Reason::StaleReport));
    site.done(site.change(A, seeded));
    assert_eq!(site.mirror().disks[0].stage, Stage::Pristine);
    site.done(site.planned(A, admit));
    assert_eq!(site.mirror().disks[0].stage, Stage::InUse);
}

#[test]
fn copy_without_a_node_is_never_admitted() {
    let mut site = placed();
    site.done(site.change(A, MirrorChange::Seeded { attachment: AttachmentId(1), pristine: Vec::new() }));
    assert_eq!(site.send(site.planned(A, Change::Admit(NO_NODE, Ticket(1)))), Err(Reason::StaleReport));
}

#[test]
fn new_vm_begins_again_if_its_node_is_lost_before_seeding() {
    let mut site = placed();
    site.fence(A);
    site.settle();
    assert_eq!((site.copies(), site.disk_gib()), (vec![(B, Verified), (C, Verified)], [0, 10, 10]));
}

/// Longhorn #5709: a reused port led to the replica of another disk.
#[test]
fn successor_of_a_deleted_vm_gets_another_port() {
    let mut site = Site::protected();
    let (port, generation) = (site.mirror().port(), site.mirror().record.generation);
    site.settle_after(Command::DeleteVm(DeleteVm { vm: DB, expected: None }));
    site.settle_after(Command::CreateVm(new_vm(true)));
    assert_ne!(site.mirror().port(), port);
    assert!(site.mirror().record.generation.0 > generation.0);
}

#[test]
fn running_vm_is_protected_after_its_next_stop() {
    let mut site = converted();
    assert_eq!((site.protection(), site.disk_gib()), (RestartNeeded, [10, 10, 0]));
    site.settle_after(power(WantPower::Off));
    site.settle_after(power(WantPower::On));
    assert_eq!((site.protection(), site.disk_gib()), (Protected, [10, 10, 0]));
}

#[test]
fn vm_stays_with_its_plain_files_until_it_has_restarted() {
    let mut site = converted();
    let (leadership, stop) = (leadership(&site.state), StopMode::Force);
    let _ = site.send(Command::VacateVms(VacateVms {
        to: None,
        leadership,
        vms: vec![DB],
        reason: "drain".into(),
        stop,
    }));
    assert_eq!(site.vm().recovery.vacate, None);
    site.fence(A);
    assert_eq!(site.node(), Some(A));
}

#[test]
fn one_copy_frees_the_other_node_at_once_and_ends_the_mirror_at_the_next_stop() {
    let mut site = Site::with_volume();
    site.take_snapshot();
    site.settle_after(set_copies(1));
    assert_eq!((site.protection(), site.vm().spec.availability), (Removing, Availability::Pinned));
    assert_eq!((site.copies(), site.disk_gib()), (vec![(A, Verified)], [17, 0, 0]));
    site.settle_after(power(WantPower::Off));
    assert_eq!((&site.vm().mirror, site.disk_gib(), site.state.snapshots.len()), (&None, [17, 0, 0], 1));
}

#[test]
fn one_copy_is_refused_unless_the_remaining_copy_is_current() {
    let mut site = Site::protected();
    site.done(site.planned(A, Change::Drop(A)));
    assert_eq!(site.refusal(set_copies(1)), "one_copy_needs_current");
}
