//! Decides from the state whether a disk exists, and describes each difference between records and files with its way out.

use crate::records::condition::STORAGE_UNRECOGNISED;
use crate::records::disk::Disk;
use crate::records::node::Node;
use crate::records::node_files::{Orphan, OrphanKind};
use crate::records::trash::{Cause, Stage, TrashItem};
use crate::records::vm::{DiskLoss, Fault, Vm, VmStatus, WantPower};
use crate::records::volume::{FileProblem, Volume};
use crate::rules::disk_series::last_with;
use crate::rules::fitness::impairment;
use crate::rules::holds;
use crate::rules::lost_disks::{advice, advice_for_volume};
use crate::rules::names::qualified_name;
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::id::{DiskId, NodeId, VmId, VolumeId};
use crate::values::message::Message;
use crate::values::version::Feature;

/// One difference between the records and the files of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    /// Whether data that the records promise is not available.
    pub is_missing: bool,
    /// The difference, and the command that resolves it.
    pub message: Message,
}

/// Whether the root disk of `vm` has been created, so that a missing file means lost data.
pub fn has_root_disk(state: &State, vm: &Vm) -> bool {
    if state.has_trash() { vm.root.exists } else { has_run_with_root_disk(vm) }
}

/// The answer for a VM whose cluster did not record it yet.
pub(crate) fn has_run_with_root_disk(vm: &Vm) -> bool {
    let is_first_start =
        vm.power.run == 1 && vm.status == VmStatus::Shutoff && vm.power.want == WantPower::On;
    let has_run = vm.claim.is_some() && vm.status != VmStatus::Build && vm.power.run > 0 && !is_first_start;
    vm.spec.size.disk_gib > 0 && (has_run || vm.keeps_disks())
}

/// Whether a start may give `vm` a new root disk if it has no file.
pub fn may_create_root_disk(state: &State, vm: &Vm) -> bool {
    !has_root_disk(state, vm) || vm.spec.policies.disk_loss == DiskLoss::Recreate
}

/// Why `vm` cannot start with its data.
pub fn obstacle_to_start(state: &State, vm: &Vm) -> Option<Message> {
    let is_lost = vm.root.is_missing && !may_create_root_disk(state, vm);
    is_lost.then(|| root_missing(state, vm)).or_else(|| missing_volume(state, vm))
}

/// Why the node of `vm` can neither read nor write its disks.
pub fn unrecognised_storage(state: &State, vm: &Vm) -> Option<Message> {
    let node =
        state.nodes.get(&vm.claim.as_ref()?.node).filter(|node| state.has_trash() && lacks_storage(node))?;
    Some(codes::vm_storage_unrecognised(&name(vm), &node.name))
}

/// Why a copy of the disks of `vm` would be incomplete or could not be restored.
pub fn obstacle_to_copy(state: &State, vm: &Vm) -> Option<Message> {
    unrecognised_storage(state, vm).or_else(|| missing_disk(state, vm)).or_else(|| {
        let files = state.files.get(&vm.claim.as_ref()?.node)?;
        state.local_disks_of(vm).iter().find_map(|disk| larger(state, disk, *files.larger.get(&disk.id)?))
    })
}

/// Describes the first disk of `vm` that its node has reported as missing.
pub fn missing_disk(state: &State, vm: &Vm) -> Option<Message> {
    vm.root.is_missing.then(|| root_missing(state, vm)).or_else(|| missing_volume(state, vm))
}

/// Describes each disk of `vm` that its node has reported as missing.
pub fn missing_disks(state: &State, vm: &Vm) -> Vec<Message> {
    let volumes = vm.spec.volumes.iter().filter_map(|id| missing_volume_with_id(state, vm, *id));
    vm.root.is_missing.then(|| root_missing(state, vm)).into_iter().chain(volumes).collect()
}

/// The fault to show for `vm`. A missing volume and a fault of the node are not in the VM's own record.
pub fn shown_fault(state: &State, vm: &Vm) -> Option<Fault> {
    let node = vm.claim.as_ref().map(|claim| claim.node);
    let hold = || holds::obstacle(state, vm).filter(|_| !vm.should_run());
    vm.fault.clone().or_else(|| {
        Some(Fault {
            message: missing_volume(state, vm).or_else(hold).or_else(|| impairment(state, vm))?,
            node,
            at: vm.updated_at,
        })
    })
}

fn missing_volume(state: &State, vm: &Vm) -> Option<Message> {
    describe_missing_volume(state, vm, &|_| true)
}

/// Describes the volume `id` of `vm`, if its node has reported it as missing.
pub fn missing_volume_with_id(state: &State, vm: &Vm, id: VolumeId) -> Option<Message> {
    describe_missing_volume(state, vm, &|volume| volume.id == id)
}

fn describe_missing_volume(state: &State, vm: &Vm, counts: &dyn Fn(&Volume) -> bool) -> Option<Message> {
    let (volume, disk) =
        state.local_volumes_of(vm).find(|(volume, _)| is_missing(volume) && counts(volume))?;
    (state.has_trash() && !vm.mirrors(disk.id)).then(|| volume_missing(state, volume, disk))
}

fn is_missing(volume: &Volume) -> bool {
    volume.file.problem == Some(FileProblem::Missing)
}

pub fn lacks_storage(node: &Node) -> bool {
    node.report.as_ref().is_some_and(|report| report.conditions.contains_key(STORAGE_UNRECOGNISED))
}

/// Describes the missing file of the root disk or of a volume of `vm`, with the ways out.
pub fn missing(state: &State, vm: &Vm, disk: &Disk) -> Message {
    match state.volumes.get(&VolumeId(disk.id.0)) {
        Some(volume) => volume_missing(state, volume, disk),
        None => root_missing(state, vm),
    }
}

/// Describes the missing root disk of `vm`, with the ways out.
pub fn root_missing(state: &State, vm: &Vm) -> Message {
    let node = vm.claim.as_ref().map_or("", |claim| node_name(state, claim.node));
    let next = where_found(state, vm.id.into(), |_| true).unwrap_or_else(|| {
        match state.supports(Feature::LostDisks) {
            true => codes::advice_root_from_backup(&name(vm), &advice(state, vm)),
            false => codes::advice_root_missing(&name(vm)),
        }
    });
    codes::root_disk_missing(&name(vm), &node, &next)
}

fn volume_missing(state: &State, volume: &Volume, disk: &Disk) -> Message {
    let node = disk.nodes.first().map_or("", |node| node_name(state, *node));
    let Some(user) = state.users_of_volume(volume.id).next() else {
        let backup = last_with(state, disk.id, state.vault.catalog.values());
        let backup = backup.filter(|_| state.supports(Feature::ChosenDisks));
        let restore = || Some(codes::advice_volume_of_other_vm(&backup?.short_id(), &volume.project));
        return match where_found(state, disk.id, |_| true).or_else(restore) {
            Some(next) => codes::volume_file_elsewhere(&volume.name, &node, &next),
            None => codes::volume_file_missing(&volume.name, &node),
        };
    };
    // The file of an attached volume can be taken back only on the node of its VM.
    let detach = || match state.supports(Feature::LostDisks) {
        true => codes::advice_volume_from_backup(
            &name(user),
            &volume.name,
            &advice_for_volume(state, user, volume),
        ),
        false => codes::advice_volume_missing(&name(user), &volume.name),
    };
    let next = where_found(state, disk.id, |on| disk.nodes == [on]).unwrap_or_else(detach);
    codes::volume_file_elsewhere(&volume.name, &node, &next)
}

/// The command that takes a missing disk back from an orphan or from the trash of a node that `is_usable`.
fn where_found(state: &State, disk: DiskId, is_usable: impl Fn(NodeId) -> bool) -> Option<Message> {
    let has_disk = |node: NodeId, orphan: &Orphan| {
        orphan.id == disk.0 && is_adoptable(state, node, orphan) && !orphan.disks.is_empty()
    };
    let orphan = state
        .files
        .iter()
        .find(|(node, files)| is_usable(**node) && files.orphans.iter().any(|it| has_disk(**node, it)));
    let orphan = orphan.map(|(node, _)| codes::advice_adopt(&disk.0.to_string(), &node_name(state, *node)));
    orphan.or_else(|| {
        let is_unexplained = |item: &TrashItem| {
            matches!(item.cause, Cause::Lost | Cause::Orphan) && item.stage == Stage::Stored
        };
        let items = state
            .trash
            .values()
            .filter(|item| is_unexplained(item) && item.disks.iter().any(|it| it.id == disk));
        let item = items.max_by_key(|item| item.began)?;
        let (id, node) = (item.id.to_string(), node_name(state, item.node));
        Some(match state.disks.get(&disk).is_some_and(|disk| disk.nodes.contains(&item.node)) {
            true => codes::advice_restore_lost(&id, &node),
            false => codes::advice_restore_elsewhere(&id, &node),
        })
    })
}

/// Whether an orphan on `node` is complete. A directory without a root disk must not replace one on another node.
pub(crate) fn is_adoptable(state: &State, node: NodeId, orphan: &Orphan) -> bool {
    let has_disk_elsewhere =
        |vm: &Vm| vm.root.exists && vm.claim.as_ref().is_some_and(|claim| claim.node != node);
    match &orphan.kind {
        OrphanKind::Vm(found) if found.is_incomplete => false,
        OrphanKind::Vm(_) => {
            !orphan.disks.is_empty() || !state.vms.get(&VmId(orphan.id)).is_some_and(has_disk_elsewhere)
        }
        OrphanKind::Copy { .. } => false,
        OrphanKind::Volume | OrphanKind::Snapshot { .. } => true,
    }
}

fn is_lost(item: &TrashItem) -> bool {
    item.cause == Cause::Lost && item.stage == Stage::Stored
}

/// Describes a file of `file_gib` that is larger than the record of `disk`.
pub fn larger(state: &State, disk: &Disk, file_gib: u64) -> Option<Message> {
    if file_gib <= disk.size_gib {
        return None;
    }
    Some(match state.volumes.get(&VolumeId(disk.id.0)) {
        Some(volume) => {
            codes::volume_larger(&qualified_name(&volume.project, &volume.name), &file_gib, &disk.size_gib)
        }
        None => codes::root_disk_larger(&name(state.vms.get(&VmId(disk.id.0))?), &file_gib, &disk.size_gib),
    })
}

/// Describes a volume that the guest of `vm` has, although the record does not list it.
pub fn unrecorded_volume(state: &State, vm: &Vm, volume: VolumeId) -> Message {
    match state.volumes.get(&volume) {
        Some(known) if vm.uses_volume(volume) => codes::volume_not_released(&name(vm), &known.name),
        Some(known) => codes::volume_not_recorded(&name(vm), &known.name),
        None => codes::guest_has_orphan_volume(&name(vm), &volume.to_string()),
    }
}

/// The missing volumes and snapshots on `node` that do not keep a VM from starting.
pub fn missing_besides_vms(state: &State, node: NodeId) -> impl Iterator<Item = Message> {
    let is_loose = |volume: &Volume| state.users_of_volume(volume.id).next().is_none();
    let volumes = state.volumes_on(node).filter(move |(volume, _)| is_missing(volume) && is_loose(volume));
    let snapshots = state.files.get(&node).into_iter().flat_map(|files| &files.missing_snapshots);
    let snapshots = snapshots.filter_map(|id| state.snapshots.get(id)).map(move |snapshot| {
        codes::snapshot_files_missing(
            &snapshot.name,
            &name(&state.vms[&snapshot.vm]),
            &node_name(state, node),
        )
    });
    volumes.map(|(volume, disk)| volume_missing(state, volume, disk)).chain(snapshots)
}

/// Every difference that `node` has reported.
pub fn differences(state: &State, node: NodeId) -> Vec<Difference> {
    let missing = state.vms_on(node).flat_map(|vm| missing_disks(state, vm));
    let missing = missing
        .chain(missing_besides_vms(state, node))
        .map(|message| Difference { is_missing: true, message });
    let others =
        unexplained(state, node).into_iter().map(|message| Difference { is_missing: false, message });
    missing.chain(others).collect()
}

/// Describes an item that the cluster had no record of. Its disks may be older than those of a VM that still exists.
fn describe_lost(state: &State, item: &TrashItem) -> Message {
    let (node, id) = (node_name(state, item.node), item.id.to_string());
    match item.disks.iter().any(|disk| state.disks.contains_key(&disk.id)) {
        true => codes::trash_item_lost_twin(&item.name, &node, &id),
        false => codes::trash_item_lost(&item.name, &node, &id),
    }
}

pub(crate) fn unexplained(state: &State, node: NodeId) -> Vec<Message> {
    let lost = state.trash_on(node).filter(|item| is_lost(item));
    let mut messages: Vec<_> = lost.map(|item| describe_lost(state, item)).collect();
    let Some(files) = state.files.get(&node) else { return messages };
    messages
        .extend(files.larger.iter().filter_map(|(disk, gib)| larger(state, state.disks.get(disk)?, *gib)));
    for (volume, vm) in files.unrecorded_users.iter().filter(|(volume, _)| state.volumes.contains_key(volume))
    {
        let vm = state.vms.get(vm).filter(|vm| !vm.uses_volume(*volume));
        messages.extend(vm.map(|vm| unrecorded_volume(state, vm, *volume)));
    }
    messages.extend(files.orphans.iter().map(|orphan| describe_orphan(state, node, orphan)));
    messages
}

/// The name of the record that an orphan belongs to, or else the name in its files.
pub fn orphan_name<'a>(state: &'a State, orphan: &'a Orphan) -> Option<&'a str> {
    let recorded = state.vms.get(&VmId(orphan.id)).map(|vm| &vm.name);
    let recorded = recorded.or_else(|| state.volumes.get(&VolumeId(orphan.id)).map(|volume| &volume.name));
    recorded.or(orphan.name.as_ref()).map(String::as_str)
}

/// Describes an orphan, with the commands that adopt and delete it.
pub fn describe_orphan(state: &State, node: NodeId, orphan: &Orphan) -> Message {
    let is_adoptable = is_adoptable(state, node, orphan);
    let (id, node) = (orphan.id.to_string(), node_name(state, node));
    let shown = orphan_name(state, orphan).unwrap_or(&id);
    let record = state.vms.get(&VmId(orphan.id));
    match &orphan.kind {
        OrphanKind::Vm(found) if found.is_incomplete => codes::orphan_incomplete(&shown, &node, &id),
        OrphanKind::Vm(_) if !is_adoptable => codes::orphan_without_disk(&shown, &node, &id),
        OrphanKind::Vm(_) if record.is_some() => codes::orphan_of_known_vm(&shown, &node, &id),
        OrphanKind::Vm(_) => codes::orphan_of_unknown_vm(&shown, &node, &id),
        OrphanKind::Copy { .. } => codes::orphan_copy(&shown, &node, &id),
        OrphanKind::Volume => codes::orphan_volume(&shown, &node, &id),
        OrphanKind::Snapshot { vm } => {
            codes::orphan_snapshot(&state.vms.get(vm).map_or_else(|| vm.to_string(), name), &node, &id)
        }
    }
}

fn name(vm: &Vm) -> String {
    qualified_name(&vm.project, &vm.name)
}

fn node_name(state: &State, node: NodeId) -> &str {
    state.nodes.get(&node).map_or("", |node| &node.name)
}
