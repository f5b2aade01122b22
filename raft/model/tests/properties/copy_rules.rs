//! The rules of clones, images of VMs, rebuilds and rescues, on the running VM `vm0`.

use holm_model::command::*;
use holm_model::image::ImageKind;
use holm_model::operation::{JobResult, OperationResult};
use holm_model::vm::{Availability, DiskLoss, ObservedState, TaskState, Vm, VmStatus, WantPower};
use holm_model::*;

use crate::snapshot_rules::Site;
use crate::steps::{Step, image_id, vm_id, volume_id};

const NODE: NodeId = NodeId(1);

/// A node with capacity for clones, and the disk image `i1` of 1 GiB.
fn site() -> Site {
    let mut site = Site::new();
    let mut report = site.state.nodes[&NODE].report.clone().unwrap();
    report.inventory = report.inventory.keys().map(|class| (class.clone(), Inventory::of(4096))).collect();
    let (peer_addr, api_addr) = ("h1:1".into(), "h1:2".into());
    site.done(Command::ReportNode(ReportNode { node: NODE, sequence: 2, peer_addr, api_addr, report }));
    site.done(import(1, 1 << 30));
    site
}

fn import(n: u8, size_bytes: u64) -> Command {
    Command::CreateImage(CreateImage {
        id: image_id(n),
        name: format!("i{n}"),
        kind: ImageKind::RawDisk,
        size_bytes,
        sha256: "b".repeat(64),
        holder: NODE,
        properties: [("os_admin_user".into(), "debian".into())].into(),
        disk: None,
    })
}

fn attach_volume(site: &mut Site) {
    let (volume, name) = (volume_id(0), "data".into());
    site.done(Command::CreateLocalVolume(CreateLocalVolume {
        id: volume,
        name,
        size_gib: 2,
        no_backup: false,
    }));
    site.done(Command::AttachVolume(AttachVolume { vm: vm_id(0), volume, admitted: None, expected: None }));
}

fn clone(n: u8) -> Command {
    Command::CloneVm(CloneVm {
        id: vm_id(n),
        name: format!("vm{n}"),
        source: vm_id(0),
        snapshot: None,
        off: false,
        runs_user_data: false,
        admitted: None,
        expected: None,
    })
}

fn rebuild(image: u8) -> Command {
    Command::RebuildVm(RebuildVm { vm: vm_id(0), image: image_id(image), expected: None })
}

fn rescue(image: Option<u8>) -> Command {
    let image = image.map(image_id);
    Command::SetVmRescue(SetVmRescue { vm: vm_id(0), image, admitted: None, expected: None })
}

fn delete(n: u8) -> Command {
    Command::DeleteVm(DeleteVm { vm: vm_id(n), expected: None })
}

fn vm(site: &Site, n: u8) -> &Vm {
    &site.state.vms[&vm_id(n)]
}

fn finish(site: &mut Site, n: u8, result: JobResult) {
    let operation = vm(site, n).operation.unwrap();
    site.done(Command::FinishJob(FinishJob { operation, node: NODE, result }));
}

fn is_in_use(site: &mut Site, image: u8) -> bool {
    let deleted = site.apply(Command::DeleteImage(DeleteImage { id: image_id(image), expected: None }));
    matches!(deleted, Err(Reason::InUse { .. }))
}

fn volume_names(site: &Site) -> Vec<&str> {
    let kept = site.state.volumes.values().filter(|volume| !volume.file.is_deleting);
    let mut names: Vec<_> = kept.map(|volume| volume.name.as_str()).collect();
    names.sort_unstable();
    names
}

fn lose_node(site: &mut Site) {
    let leadership = site.state.leadership.unwrap().revision;
    site.done(Command::SetNodeUp(SetNodeUp { leadership, node: NODE, up: false }));
}

fn evacuate(n: u8) -> Command {
    Command::EvacuateVm(EvacuateVm { vm: vm_id(n), confirm_node_off: true, admitted: None, expected: None })
}

#[test]
fn clone_is_placed_beside_its_source_and_is_never_built_again() {
    let mut site = site();
    attach_volume(&mut site);
    site.done(clone(1));
    let new = vm(&site, 1);
    assert_eq!((new.claim.as_ref().unwrap().node, new.spec.node, new.clone_of), (NODE, None, Some(vm_id(0))));
    assert_eq!((volume_names(&site), site.charged()), (vec!["data", "vm1-data"], (6, 6)));

    assert_eq!(site.state.volumes[&new.spec.volumes[0]].serial(), "data");

    finish(&mut site, 1, JobResult::Done);
    let new = vm(&site, 1);
    assert_eq!(
        (new.status, new.task_state, new.clone_of),
        (VmStatus::Shutoff, Some(TaskState::PoweringOn), None)
    );
}

#[test]
fn volume_of_a_clone_gets_a_free_name() {
    let mut site = site();
    attach_volume(&mut site);
    site.done(clone(1));
    finish(&mut site, 1, JobResult::Done);
    site.done(delete(1));
    site.step(Step::Release { vm: 1, deleted: true, stale: false });
    let Command::CloneVm(again) = clone(1) else { unreachable!() };
    site.done(Command::CloneVm(CloneVm { id: vm_id(2), ..again }));
    assert_eq!(volume_names(&site), ["data", "vm1-data", "vm1-data-2"]);
}

#[test]
fn unfinished_clone_is_deleted_with_its_volumes() {
    for is_deleted_by_user in [false, true] {
        let mut site = site();
        attach_volume(&mut site);
        site.done(clone(1));
        match is_deleted_by_user {
            true => site.done(delete(1)),
            false => finish(&mut site, 1, JobResult::Failed { reason: "full".into() }),
        }
        assert_eq!(vm(&site, 1).status, VmStatus::Deleting);
        site.step(Step::Release { vm: 1, deleted: true, stale: false });
        assert_eq!((site.state.vms.len(), volume_names(&site)), (1, vec!["data"]));
    }
}

#[test]
fn clone_whose_volume_exceeds_the_quota_changes_nothing() {
    let mut site = site();
    attach_volume(&mut site);
    site.set_quota(5);
    assert!(matches!(site.apply(clone(1)), Err(Reason::Quota { .. })));
}

#[test]
fn clone_on_a_full_node_is_refused_instead_of_waiting() {
    let mut site = site();
    let refusal = (1..=20).find_map(|n| site.apply(clone(n)).err()).unwrap();
    assert_eq!(refusal.message().unwrap().as_coded().unwrap().code(), "clone_does_not_fit");
    assert!(site.state.waiting.is_empty());
}

#[test]
fn source_cannot_be_destroyed_under_its_clone() {
    let mut site = site();
    let snapshot = site.take("a");
    site.done(clone(1));
    let restore = RestoreSnapshot { snapshot, skip_missing_volumes: false, expected: None };
    for command in [delete(0), rebuild(1), Command::RestoreSnapshot(restore)] {
        assert_eq!(site.refusal(command), "vm_being_cloned");
    }
    finish(&mut site, 1, JobResult::Done);
    site.done(delete(0));
}

#[test]
fn clone_ends_when_it_or_its_source_loses_the_node() {
    for evacuated in [0, 1] {
        let mut site = site();
        site.done(clone(1));
        let operation = vm(&site, 1).operation.unwrap();
        lose_node(&mut site);
        site.done(evacuate(evacuated));
        assert!(site.state.vms.get(&vm_id(1)).is_none_or(|vm| vm.status == VmStatus::Deleting));
        assert_ne!(
            site.state.operations[&operation].end.as_ref().unwrap().result,
            OperationResult::Succeeded
        );
    }
}

#[test]
fn rebuild_changes_the_image_and_the_instance_id_only_when_it_succeeds() {
    let mut site = site();
    let epoch = site.vm().claim.as_ref().unwrap().epoch;
    site.done(import(2, (1 << 30) + 1));
    assert_eq!(site.refusal(rebuild(2)), "image_exceeds_root_disk");
    site.done(rebuild(1));
    assert!(is_in_use(&mut site, 1));
    finish(&mut site, 0, JobResult::Failed { reason: "full".into() });
    assert_eq!((site.vm().spec.image, &site.vm().origin), (image_id(0), &None));

    site.report(ObservedState::Running);
    site.done(rebuild(1));
    assert_eq!(site.vm().power.want, WantPower::Off);
    finish(&mut site, 0, JobResult::Done);
    let vm = site.vm();
    assert_eq!((vm.spec.image, vm.power.want), (image_id(1), WantPower::On));
    assert_eq!(
        (vm.claim.as_ref().unwrap().epoch, &*vm.spec.image_properties["os_admin_user"]),
        (epoch, "debian")
    );
    assert!(vm.origin.as_ref().unwrap().instance_id.is_some_and(|id| id != vm.id));
}

#[test]
fn snapshot_from_before_a_rebuild_restores_its_image_and_instance_id() {
    let mut site = site();
    let (snapshot, before) = (site.take("a"), site.vm().spec.clone());
    site.done(rebuild(1));
    finish(&mut site, 0, JobResult::Done);
    site.report(ObservedState::Running);
    assert!(is_in_use(&mut site, 0));
    site.done(Command::RestoreSnapshot(RestoreSnapshot {
        snapshot,
        skip_missing_volumes: false,
        expected: None,
    }));
    finish(&mut site, 0, JobResult::Done);
    assert_eq!((&site.vm().spec, &site.vm().origin), (&before, &None));
}

#[test]
fn rescue_holds_its_image_and_space_on_the_node_until_it_ends() {
    let mut site = site();
    assert!(site.apply(rescue(None)).is_err());
    site.done(rescue(Some(1)));
    site.report(ObservedState::Running);
    assert_eq!((site.vm().power.run, site.charged()), (2, (2, 1)));
    assert!(is_in_use(&mut site, 1));
    for command in [rescue(Some(1)), rebuild(1), clone(1)] {
        assert!(matches!(site.apply(command), Err(Reason::WrongState { .. })));
    }
    site.done(rescue(None));
    assert_eq!((site.vm().power.run, site.charged()), (3, (1, 1)));
    assert!(!is_in_use(&mut site, 1));
}

#[test]
fn rescue_ends_with_the_claim() {
    let mut site = site();
    site.done(rescue(Some(1)));
    lose_node(&mut site);
    site.done(evacuate(0));
    assert_eq!((site.vm().rescue, site.charged()), (None, (0, 1)));
}

#[test]
fn image_of_a_vm_reserves_its_name_and_keeps_the_properties() {
    let mut site = site();
    site.done(rebuild(1));
    finish(&mut site, 0, JobResult::Done);
    site.report(ObservedState::Running);
    let (id, name) = (image_id(2), "i2".into());
    site.done(Command::CreateVmImage(CreateVmImage {
        id,
        name,
        vm: vm_id(0),
        snapshot: None,
        expected: None,
        properties: Default::default(),
    }));
    assert!(matches!(site.apply(import(2, 1)), Err(Reason::NameTaken { .. })));
    let operation = site.vm().operation.unwrap();
    let without_bytes = FinishJob { operation, node: NODE, result: JobResult::Done };
    assert_eq!(site.apply(Command::FinishJob(without_bytes)), Err(Reason::StaleReport));

    let sha256 = "c".repeat(64);
    site.done(Command::VmImageStored(VmImageStored { operation, node: NODE, size_bytes: 1 << 30, sha256 }));
    let image = &site.state.images[&id];
    assert_eq!((&*image.properties["os_admin_user"], image.disk_bytes()), ("debian", 1 << 30));
    assert_eq!((site.vm().operation, site.vm().status), (None, VmStatus::Active));
}

/// Makes `vm0` a failover VM whose node has confirmed that.
fn with_failover(site: &mut Site) {
    let vm = site.state.vms.get_mut(&vm_id(0)).unwrap();
    (vm.spec.availability, vm.spec.policies.disk_loss) = (Availability::Failover, DiskLoss::Recreate);
    vm.claim.as_mut().unwrap().availability = Availability::Failover;
}

fn fence(site: &mut Site) {
    let leadership = site.state.leadership.unwrap().revision;
    site.done(Command::FenceNode(FenceNode { leadership, node: NODE }));
}

#[test]
fn fence_during_the_clone_of_a_failover_vm_removes_the_clone() {
    let mut site = site();
    with_failover(&mut site);
    site.done(clone(1));
    fence(&mut site);
    assert!(vm(&site, 0).waits() && !site.state.vms.contains_key(&vm_id(1)));
}

#[test]
fn failover_vm_that_is_off_for_a_rebuild_fails_over() {
    let mut site = site();
    with_failover(&mut site);
    site.done(rebuild(1));
    fence(&mut site);
    let vm = vm(&site, 0);
    assert_eq!((vm.waits(), vm.power.want, vm.operation), (true, WantPower::On, None));
}

#[test]
fn recovery_ends_jobs_that_replace_disks_and_keeps_their_vms() {
    for command in [rebuild(1), clone(1)] {
        let mut site = site();
        site.done(command);
        let vms = site.state.vms.len();
        begin_generation(
            &mut site.state,
            Timestamp(3_000_000),
            &Message::default(),
            false,
            &Default::default(),
        );
        invariant::check(&site.state).unwrap();
        let ends: Vec<_> =
            site.state.operations.values().map(|job| job.end.clone().map(|end| end.result)).collect();
        assert_eq!((ends, site.state.vms.len()), (vec![Some(OperationResult::Recovered)], vms));
        assert!(site.state.vms.values().all(|vm| vm.status != VmStatus::Deleting && vm.clone_of.is_none()));
    }
}
