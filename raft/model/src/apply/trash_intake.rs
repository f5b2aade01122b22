//! Records an item whenever disk files leave their VM or volume.

use crate::apply::context::Cx;
use crate::command::TrashContent;
use crate::records::description::VmDescription;
use crate::records::disk::Disk;
use crate::records::mirror::Mirror;
use crate::records::node_files::{FoundDisk, recovered_name};
use crate::records::operation::{Job, Operation};
use crate::records::trash::{Cause, Source, Stage, TrashItem, TrashedDisk, TrashedVolume};
use crate::records::vm::{Claim, Vm, VmStatus};
use crate::records::volume::Volume;
use crate::values::id::{DiskId, NodeId, Revision, TrashId, VmId, VolumeId};
use crate::values::version::Feature;

/// The files of a VM that leave one node.
pub(super) struct Leaving {
    pub cause: Cause,
    /// Whether the files may hold data that is worth keeping.
    pub keeps: bool,
    pub volumes: Vec<VolumeId>,
}

impl Cx<'_> {
    /// Records the item for the files of a claim or a reservation. Call it while `vm` still has its snapshots.
    pub(super) fn trash_placement(&mut self, vm: &Vm, claim: &Claim, leaving: &Leaving) {
        // The disks of a VM with two copies are in the copy.
        if self.supports(Feature::Trash) && !vm.keeps_disks() {
            let id = TrashItem::id_of_placement(vm.id, claim.node, claim.epoch);
            let source = Source::Placement { vm: vm.id, epoch: claim.epoch };
            self.record_trash(self.item_of_vm(id, claim.node, source, vm, leaving));
        }
    }

    /// Whether the root disk of `vm` exists, or may have been created by entries that a recovery has lost.
    pub(super) fn may_have_data(&self, vm: &Vm) -> bool {
        vm.root.exists || vm.claim.as_ref().is_some_and(|claim| self.state.is_uncertain(claim.epoch))
    }

    /// Records the item for the directory of a VM that is being deleted.
    pub(super) fn trash_deleted_vm(&mut self, vm: &Vm) {
        let Some(claim) = &vm.claim else { return };
        let keeps =
            !vm.root.is_purged && vm.clone_of.is_none() && (self.may_have_data(vm) || vm.power.run > 0);
        self.trash_placement(vm, claim, &Leaving { cause: Cause::Deleted, keeps, volumes: Vec::new() });
    }

    /// Records the items for the copies and the volumes that have left the stored mirror of `vm`. `now` is its new mirror.
    pub(super) fn trash_copies(&mut self, vm: &Vm, now: Option<&Mirror>) {
        let Some(stored) = self
            .state
            .vms
            .get(&vm.id)
            .filter(|it| self.supports(Feature::Trash) && it.mirror.is_some())
            .cloned()
        else {
            return;
        };
        let Some(before) = stored.mirror.as_deref() else { return };
        let now = now.filter(|now| now.began == before.began);
        let nodes: Vec<NodeId> = before.members().map(|member| member.node).collect();
        let owner = stored.claim.as_ref().map(|claim| claim.node);
        let is_up = |node: &NodeId| self.state.nodes.get(node).map(|node| node.up);
        let rank = |node: &NodeId| (before.stands_alone(*node), is_up(node), Some(*node) == owner);
        let best = nodes.iter().copied().filter(|node| is_up(node).is_some()).max_by_key(rank);
        let is_deleted = vm.status == VmStatus::Deleting;
        for node in nodes.into_iter().filter(|node| self.state.nodes.contains_key(node)).collect::<Vec<_>>() {
            let stays = now.filter(|now| now.has_member(node));
            let is_spare = |id: &DiskId| {
                stays.is_none_or(|now| now.disk(*id).is_none())
                    && self
                        .state
                        .disks
                        .get(id)
                        .is_some_and(|disk| !disk.is_root() && !disk.nodes.contains(&node))
            };
            let spare = before.disks.iter().map(|disk| disk.id).filter(is_spare).map(|id| VolumeId(id.0));
            let volumes: Vec<_> = spare.collect();
            if stays.is_some() {
                for id in volumes {
                    self.trash_volume(id, node, false);
                }
                continue;
            }
            // A dissolved mirror has moved its files back into the VM's directory.
            let has_ended = now.is_none() && (is_deleted || vm.claim.is_none());
            let is_last = has_ended && best == Some(node);
            let may_be_current = is_last || has_ended && before.record.in_doubt;
            let keeps = may_be_current && self.may_have_data(&stored) && !vm.root.is_purged;
            let leaving = Leaving {
                cause: if is_deleted && is_last { Cause::Deleted } else { Cause::Left },
                keeps,
                volumes,
            };
            let id = TrashItem::id_of_copy(vm.id, node, before.began);
            let source = Source::Copy { vm: vm.id, began: before.began };
            self.record_trash(self.item_of_vm(id, node, source, &stored, &leaving));
        }
    }

    /// Records the item for the file that a volume has on `node`.
    pub(super) fn trash_volume(&mut self, id: VolumeId, node: NodeId, keeps: bool) {
        let Some(disk) = self.trashed_volume(id).filter(|_| self.supports(Feature::Trash)) else { return };
        let item = TrashId(Operation::id_for(Operation::id_for(id.0, self.revision).0, Revision(node.0)).0);
        let Volume { project, name, .. } = self.state.volumes[&id].clone();
        let item = self.new_item(item, node, Cause::Deleted, Source::Volumes);
        self.record_trash(TrashItem { project, name, keeps, disks: vec![disk], ..item });
    }

    /// Records the item for the disks that `operation` is about to replace.
    pub(super) fn trash_replaced(&mut self, operation: &Operation) {
        let (vm, id) = (self.target_vm(operation), TrashId(operation.id.0));
        let Some(node) = operation.node.filter(|_| self.supports(Feature::Trash)) else { return };
        if self.state.disposal_by(operation).trash().is_none() {
            return;
        }
        let cause =
            if matches!(operation.job(), Some(Job::Rebuild(_))) { Cause::Rebuilt } else { Cause::Restored };
        // The node's report reduces the list to the disks that it has replaced.
        let leaving = Leaving { cause, keeps: true, volumes: vm.spec.volumes.clone() };
        let item = self.item_of_vm(id, node, Source::Replaced(operation.id), &vm, &leaving);
        self.record_trash(TrashItem { snapshots: Vec::new(), ..item });
    }

    fn item_of_vm(&self, id: TrashId, node: NodeId, source: Source, vm: &Vm, leaving: &Leaving) -> TrashItem {
        let root =
            Disk::root_of(vm).map(|root| TrashedDisk { id: root.id, size_gib: root.size_gib, volume: None });
        let volumes = leaving.volumes.iter().filter_map(|id| self.trashed_volume(*id));
        TrashItem {
            project: vm.project.clone(),
            name: vm.name.clone(),
            keeps: leaving.keeps,
            from_top: vm.from_top && self.supports(Feature::RestoreQuota),
            vm: leaving.keeps.then(|| {
                let described = self.state.describe(vm);
                Box::new(VmDescription { is_on: described.is_on || vm.root.was_on, ..described })
            }),
            disks: root.into_iter().chain(volumes).collect(),
            snapshots: vm
                .snapshots
                .ids
                .iter()
                .filter_map(|id| self.state.snapshots.get(id))
                .cloned()
                .collect(),
            ..self.new_item(id, node, leaving.cause, source)
        }
    }

    fn trashed_volume(&self, id: VolumeId) -> Option<TrashedDisk> {
        let (volume, disk) = (self.state.volumes.get(&id)?, self.state.disk_of_volume(id)?);
        let volume = Some(TrashedVolume {
            name: volume.name.clone(),
            serial: volume.serial(),
            no_backup: volume.no_backup,
        });
        Some(TrashedDisk { id: disk.id, size_gib: disk.size_gib, volume })
    }

    fn new_item(&self, id: TrashId, node: NodeId, cause: Cause, source: Source) -> TrashItem {
        TrashItem {
            id,
            project: String::new(),
            name: recovered_name(id.0),
            node,
            cause,
            source,
            stage: Stage::Pending,
            keeps: true,
            vm: None,
            disks: Vec::new(),
            snapshots: Vec::new(),
            since: self.at,
            began: self.revision,
            hold: None,
            from_top: false,
            counts_from: None,
            is_newer: false,
        }
    }

    /// An item for files that had no record. It takes names and settings from the records that have the same ids.
    pub(super) fn item_of_files(&self, node: NodeId, source: Source, files: &TrashContent) -> TrashItem {
        let vm = files.disks.iter().find_map(|disk| self.state.vms.get(&VmId(disk.id.0)));
        let volume = files.disks.iter().find_map(|disk| self.state.volumes.get(&VolumeId(disk.id.0)));
        let owner = vm.map(|vm| (&vm.project, &vm.name)).or(volume.map(|it| (&it.project, &it.name)));
        let disk = |&FoundDisk { id, size_gib }: &FoundDisk| {
            let unknown =
                TrashedVolume { name: recovered_name(id.0), serial: recovered_name(id.0), no_backup: false };
            let volume =
                self.trashed_volume(VolumeId(id.0)).and_then(|known| known.volume).unwrap_or(unknown);
            TrashedDisk { id, size_gib, volume: vm.is_none_or(|vm| vm.id.0 != id.0).then_some(volume) }
        };
        let cause = if source == Source::Trash { Cause::Lost } else { Cause::Orphan };
        let item = self.new_item(files.id, node, cause, source);
        TrashItem {
            project: owner.map(|(project, _)| project.clone()).unwrap_or_default(),
            name: owner.map_or(item.name.clone(), |(_, name)| name.clone()),
            vm: vm.map(|vm| Box::new(self.state.describe(vm))),
            disks: files.disks.iter().map(disk).collect(),
            snapshots: files
                .snapshots
                .iter()
                .filter_map(|id| self.state.snapshots.get(id))
                .cloned()
                .collect(),
            ..item
        }
    }

    /// Stores a new item, unless it has no files or exists already.
    pub(super) fn record_trash(&mut self, mut item: TrashItem) {
        let has_files = !item.disks.is_empty() || !item.snapshots.is_empty() || item.cause == Cause::Orphan;
        if !has_files && !matches!(item.source, Source::Copy { .. } | Source::Trash) {
            return;
        }
        let is_awaited = item.vm.as_ref().is_some_and(|vm| self.state.vault.lost.contains_key(&vm.id));
        item.is_newer = self.supports(Feature::AwaitedLosses) && is_awaited && item.is_left_behind();
        if item.cause != Cause::Lost && !item.is_newer && (self.state.policy.trash_ms == 0 || !item.keeps) {
            (item.keeps, item.vm) = (false, None);
        }
        if !self.state.trash.contains_key(&item.id) {
            self.state.trash.insert(item.id, item);
        }
    }
}
