//! Changes to the disks of a replicated VM: volumes, sizes, snapshots and the replacement of files.

use holm_model::command::*;
use holm_model::mirror::record::CopyState::{Dropped, Verified};
use holm_model::mirror::record::{AttachmentId, Change};
use holm_model::mirror::{ReplicationFacts, Stage};
use holm_model::replication::ProtectionState::{Protected, Resynchronising, Waiting};
use holm_model::vm::VmStatus;
use holm_model::*;

use super::site::*;

const DETACH: Command = Command::DetachVolume(DetachVolume { vm: DB, volume: DATA, expected: None });
const DELETE: Command = Command::DeleteVm(DeleteVm { vm: DB, expected: None });
const REBUILD: Command = Command::RebuildVm(RebuildVm { vm: DB, image: IMAGE, expected: None });
const REVERT: Command = Command::RestoreSnapshot(RestoreSnapshot {
    snapshot: SNAPSHOT,
    skip_missing_volumes: false,
    expected: None,
});

fn commit_job(site: &mut Site) {
    let (operation, milestone) = (site.vm().operation.unwrap(), Milestone::Commit);
    site.done(Command::AdvanceOperation(AdvanceOperation {
        operation,
        node: A,
        milestone,
        losses: Vec::new(),
    }));
}

fn seeding(site: &Site) -> Vec<DiskId> {
    let disks = site.mirror().disks.iter().filter(|disk| matches!(disk.stage, Stage::Seeding { .. }));
    disks.map(|disk| disk.id).collect()
}

#[test]
fn volume_joins_the_mirror_only_while_the_peer_is_dropped() {
    let mut site = Site::protected();
    site.attach(5).unwrap();
    assert_eq!((site.protection(), site.disk_gib()), (Resynchronising, [15, 15, 0]));
    assert_eq!(site.send(site.change(A, MirrorChange::SetDisks)), Err(Reason::StaleReport));
    site.settle();
    assert_eq!((site.protection(), site.mirror().disks.len(), site.disk_gib()), (Protected, 2, [15, 15, 0]));
}

#[test]
fn vm_does_not_fail_over_without_a_volume_that_has_one_copy() {
    let mut site = Site::protected();
    site.attach(5).unwrap();
    site.fence(A);
    site.settle();
    assert_ne!(site.node(), Some(B));
}

#[test]
fn peer_reports_its_attachment_again_after_a_seeding() {
    let mut site = Site::protected();
    site.attach(5).unwrap();
    site.work_until(|site| site.mirror().is_seeding());
    assert!(site.mirror().other_than(A).unwrap().attachment.is_some());
    site.done(site.change(A, MirrorChange::Seeded { attachment: AttachmentId(1), pristine: Vec::new() }));
    assert_eq!(site.mirror().other_than(A).unwrap().attachment, None);
}

#[test]
fn growth_needs_space_on_both_nodes() {
    let resize = |gib| Command::ResizeVm(ResizeVm { vm: DB, disk_gib: Some(gib), ..ResizeVm::default() });
    let mut site = Site::protected();
    site.describe(B, 12, ReplicationFacts::default());
    assert!(site.attach(3).is_err());
    assert!(site.send(resize(13)).is_err());
    site.settle_after(resize(12));
    assert_eq!((site.mirror().disks[0].size_gib, site.disk_gib()), (12, [12, 12, 0]));
}

#[test]
fn grown_volume_is_charged_on_both_nodes() {
    let mut site = Site::with_volume();
    site.done(Command::ResizeVolume(ResizeVolume { id: DATA, size_gib: 8, admitted: None, expected: None }));
    assert_eq!((site.mirror().disks[1].size_gib, site.disk_gib()), (8, [18, 18, 0]));
}

#[test]
fn detached_volume_keeps_both_copies_until_the_guest_releases_it() {
    let mut site = Site::with_volume();
    site.done(DETACH);
    assert_eq!(site.disk_gib(), [15, 15, 0]);
    site.settle();
    assert_eq!((site.volume_nodes(), site.disk_gib(), site.protection()), (&[A][..], [15, 10, 0], Protected));
}

#[test]
fn volume_that_leaves_during_a_failover_stays_on_the_survivor() {
    for (failed, survivor) in [(A, B), (B, A)] {
        let mut site = Site::with_volume();
        if failed == B {
            site.fence(A);
            site.settle();
            site.boot(A);
            site.settle();
        }
        site.done(DETACH);
        site.fence(failed);
        assert_eq!(site.volume_nodes(), [survivor]);
    }
}

#[test]
fn volume_is_not_detached_while_no_copy_is_provably_current() {
    let mut site = Site::with_volume();
    site.boot(A);
    site.boot(B);
    assert_eq!(site.refusal(DETACH), "detach_needs_current");
}

#[test]
fn dropped_copy_of_a_volume_is_never_presented_as_the_volume() {
    let mut site = Site::with_volume();
    site.done(site.planned(A, Change::Drop(B)));
    site.fence(A);
    site.done(remove(A, true));
    assert_eq!(site.refusal(DETACH), "detach_needs_current");
    assert_eq!(site.refusal(DELETE), "detach_needs_current");
    site.done(keep(B));
    site.done(DELETE);
}

#[test]
fn volume_of_a_deleted_vm_keeps_one_copy() {
    let mut site = Site::with_volume();
    site.settle_after(DELETE);
    assert_eq!((site.volume_nodes(), site.disk_gib()), (&[A][..], [5, 0, 0]));
}

#[test]
fn snapshot_is_restored_only_on_a_node_that_has_its_files() {
    let mut site = Site::protected();
    site.take_snapshot();
    site.fence(A);
    site.settle();
    assert_eq!(site.refusal(REVERT), "snapshot_not_on_node");
    site.report(B, MirrorReport::HasSnapshot(SNAPSHOT));
    site.done(REVERT);
}

#[test]
fn files_are_replaced_only_by_a_committed_job_without_a_peer() {
    let mut site = Site::with_volume();
    site.take_snapshot();
    site.settle_after(REVERT);
    assert_eq!(site.copies(), [(A, Verified), (B, Verified)]);
    commit_job(&mut site);
    assert_eq!(site.send(site.change(A, MirrorChange::GoOffline)), Err(Reason::StaleReport));
    site.settle();
    assert_eq!((site.mirror().is_offline, site.copies()), (true, vec![(A, Verified), (B, Dropped)]));
    assert_eq!(seeding(&site), [DB.into(), DATA.into()]);
    site.finish_job();
    site.settle();
    assert_eq!((site.vm().status, site.protection()), (VmStatus::Active, Protected));
}

#[test]
fn rebuild_begins_a_lineage_only_for_the_root_disk() {
    let mut site = Site::with_volume();
    site.done(REBUILD);
    commit_job(&mut site);
    site.settle();
    assert_eq!(seeding(&site), [DB.into()]);
}

#[test]
fn vm_waits_for_a_node_that_fails_while_it_replaces_files() {
    let mut site = Site::protected();
    site.done(REBUILD);
    commit_job(&mut site);
    site.settle();
    site.fence(A);
    site.settle();
    assert_eq!((site.protection(), seeding(&site)), (Waiting, vec![DB.into()]));
}
