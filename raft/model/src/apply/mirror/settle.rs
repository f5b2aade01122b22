//! Makes a mirror follow its VM whenever the VM is stored: its beginning and end, its claim, its disks and its operation.

use std::collections::{BTreeMap, BTreeSet};

use uuid::Uuid;

use super::advance;
use crate::apply::context::Cx;
use crate::records::disk_snapshot::SnapshotState;
use crate::records::mirror::record::{Change, CopyState, Record};
use crate::records::mirror::{FIRST_PORT, Mirror, MirrorWork, MirroredDisk, NO_NODE, NUMBERS, SLOTS, Stage};
use crate::records::operation::{End, Operation, OperationResult, Target, Work};
use crate::records::port::Protocol;
use crate::records::vm::{Vm, VmStatus, WantPower};
use crate::values::id::{DiskId, NodeId, OperationId, VolumeId};
use crate::values::reply::Kind;

impl Cx<'_> {
    pub(in crate::apply) fn settle_mirror(&mut self, vm: &mut Vm) {
        let mut mirror = match (vm.mirror.take(), &vm.claim) {
            (Some(mirror), _) => mirror,
            (None, Some(claim)) if vm.spec.policies.is_replicated => self.new_mirror(vm, claim.node),
            (None, _) => return,
        };
        self.follow_claim(vm, &mut mirror);
        self.store_with_best_copy(vm, &mirror);
        self.follow_disks(vm, &mut mirror);
        self.follow_members(vm, &mut mirror);
        self.follow_operation(vm, &mut mirror);
        self.charge_members(vm, &mut mirror);
        vm.mirror = Some(mirror);
    }

    /// Ends the VM's mirror. Its volumes and snapshots stay on one node. The caller stores or removes the VM.
    pub(in crate::apply) fn end_mirror(&mut self, vm: &mut Vm) {
        let Some(mut mirror) = vm.mirror.take() else { return };
        self.end_mirror_operation(&mut mirror, OperationResult::VmDeleted);
        self.lose_incomplete_volumes(&mirror, &mirror.disks);
        self.replace_charges(&mut mirror, BTreeMap::new());
    }

    fn new_mirror(&self, vm: &Vm, node: NodeId) -> Box<Mirror> {
        let taken: BTreeSet<u16> = self.state.mirrors().map(|(_, mirror)| mirror.slot).collect();
        // A node may still be removing the resource of a deleted VM, so the search begins at another slot each time.
        let first = (self.revision.0 % u64::from(SLOTS)) as u16;
        let free = (first..SLOTS).chain(0..first).filter(|slot| !taken.contains(slot));
        let slot = free.min_by_key(|slot| {
            self.state.port_index.published.contains_key(&(Protocol::Tcp, FIRST_PORT + slot))
        });
        let mut mirror = Box::new(Mirror {
            began: self.revision,
            slot: slot.expect("the number of replicated VMs is limited to the slots"),
            record: Record::new(self.revision.0, node, NO_NODE),
            disks: Vec::new(),
            is_established: false,
            is_offline: false,
            needs_repair: false,
            unsaved_blocks: BTreeMap::new(),
            operation: None,
            verification: None,
            checked_at: self.at,
            behind_since: BTreeMap::new(),
            problems: BTreeMap::new(),
            obstacles: BTreeMap::new(),
            refusal: None,
            snapshots: BTreeMap::new(),
            charged: BTreeMap::new(),
        });
        self.add_disks(vm, &mut mirror);
        mirror
    }

    /// Adds the VM's local disks that the mirror lacks. Their files are on the only current copy's node.
    pub(super) fn add_disks(&self, vm: &Vm, mirror: &mut Mirror) {
        for disk in self.state.local_disks_of(vm) {
            let number = (0..NUMBERS).find(|number| mirror.disks.iter().all(|other| other.number != *number));
            if let Some(number) = number.filter(|_| mirror.disk(disk.id).is_none()) {
                let (lineage, stage) = (self.revision, Stage::Seeding { is_forced: false });
                mirror.disks.push(MirroredDisk {
                    id: disk.id,
                    number,
                    size_gib: disk.size_gib,
                    lineage,
                    stage,
                });
            }
        }
    }

    /// Whether the VM has a reason to keep DRBD away from its files.
    pub(super) fn may_be_offline(&self, vm: &Vm) -> bool {
        let replacement = self.state.replacement_of_disks(vm);
        vm.claim.is_some()
            && (!vm.spec.policies.is_replicated || replacement.is_some_and(|it| it.is_committing))
    }

    fn follow_claim(&self, vm: &Vm, mirror: &mut Mirror) {
        let is_live = self.state.migration_of(vm).is_some_and(|(_, migration)| migration.is_live);
        let owner = vm.claim.as_ref().map(|claim| claim.node);
        let destination = vm.destination.as_ref().filter(|_| is_live).map(|reserved| reserved.node);
        let (run, is_offline) =
            (vm.power.want == WantPower::On, mirror.is_offline && self.may_be_offline(vm));
        let record = &mut mirror.record;
        if (owner, destination, run, is_offline)
            != (record.owner, record.destination, record.run, mirror.is_offline)
        {
            (record.owner, record.destination, record.run) = (owner, destination, run);
            mirror.is_offline = is_offline;
            record.touch();
        }
    }

    /// Removes the volumes that the guest has released, and updates the sizes and the list of snapshots.
    fn follow_disks(&mut self, vm: &Vm, mirror: &mut Mirror) {
        let root = DiskId::from(vm.id);
        let is_used = |disk: &MirroredDisk| disk.id == root || vm.uses_volume(VolumeId(disk.id.0));
        let (used, leaving): (Vec<_>, Vec<_>) = mirror.disks.drain(..).partition(is_used);
        mirror.disks = used;
        for disk in &mut mirror.disks {
            let volume = self.state.disks.get(&disk.id).filter(|_| disk.id != root);
            disk.size_gib = volume.map_or(vm.spec.size.disk_gib, |volume| volume.size_gib);
        }
        if !leaving.is_empty() {
            self.lose_incomplete_volumes(mirror, &leaving);
            mirror.record.touch();
        }
        let ready = self.state.snapshots_of(vm).filter(|snapshot| snapshot.state == SnapshotState::Ready);
        let mut holders = std::mem::take(&mut mirror.snapshots);
        let with_holders =
            ready.map(|it| (it.id, holders.remove(&it.id).unwrap_or_else(|| [it.node].into())));
        mirror.snapshots = with_holders.collect();
    }

    /// Removes the second copy of a VM that no longer wants one, and forgets the facts about former members.
    fn follow_members(&self, vm: &Vm, mirror: &mut Mirror) {
        let unwanted = mirror.dropped().filter(|it| !vm.spec.policies.is_replicated && it.node != NO_NODE);
        if let Some(member) = unwanted {
            // This is refused while the dropped copy is the owner's.
            let _ = advance(mirror, Change::Replace { old: member.node, new: NO_NODE });
        }
        let members: Vec<_> = mirror.members().filter(|it| self.state.nodes.contains_key(&it.node)).collect();
        let is_member = |node: &NodeId| members.iter().any(|member| member.node == *node);
        mirror.problems.retain(|node, _| is_member(node));
        mirror.obstacles.retain(|node, _| is_member(node));
        mirror.snapshots.values_mut().for_each(|holders| holders.retain(is_member));
        let behind = members.iter().filter(|member| member.state != CopyState::Verified);
        let since = |node: NodeId| (node, mirror.behind_since.get(&node).copied().unwrap_or(self.at));
        mirror.behind_since = behind.map(|member| since(member.node)).collect();
        if mirror.dropped().is_none() {
            mirror.refusal = None;
        }
    }

    /// A resynchronisation runs exactly while a copy is joining. A verification ends when the copies are no longer equal.
    fn follow_operation(&mut self, vm: &Vm, mirror: &mut Mirror) {
        let is_wanted = vm.status != VmStatus::Deleting && !mirror.record.in_doubt;
        let joining = mirror.members().find(|it| it.state == CopyState::Joining).map(|it| it.node);
        let running = mirror.operation.map(|id| &self.state.operations[&id]);
        let result = running.and_then(|operation| match operation.work {
            _ if vm.status == VmStatus::Deleting => Some(OperationResult::VmDeleted),
            _ if !is_wanted || operation.node != mirror.record.owner => {
                Some(OperationResult::CopyInterrupted)
            }
            Work::Mirror(MirrorWork::Resync(node)) if joining == Some(node) => None,
            Work::Mirror(MirrorWork::Resync(_)) if mirror.is_redundant() => Some(OperationResult::Succeeded),
            Work::Mirror(MirrorWork::Verify) if mirror.is_redundant() => None,
            _ => Some(OperationResult::CopyInterrupted),
        });
        match (result, joining) {
            (Some(result), _) => self.end_mirror_operation(mirror, result),
            (None, Some(node))
                if mirror.operation.is_none() && is_wanted && mirror.record.owner.is_some() =>
            {
                self.begin_mirror_operation(vm, mirror, MirrorWork::Resync(node));
            }
            (None, _) => {}
        }
    }

    pub(super) fn begin_mirror_operation(
        &mut self,
        vm: &Vm,
        mirror: &mut Mirror,
        work: MirrorWork,
    ) -> OperationId {
        // The same entry may begin an operation of the VM itself, whose id comes from the VM's id.
        let id = Operation::id_for(Uuid::from_u128(!vm.id.0.as_u128()), self.revision);
        let target = Target { kind: Kind::Vm, id: vm.id.0, name: vm.name.clone() };
        let mut operation = self.new_operation(id, &vm.project, target, Work::Mirror(work));
        operation.node = mirror.record.owner;
        self.state.operations.insert(id, operation);
        mirror.operation = Some(id);
        self.event(Kind::Operation, id, &vm.name, "started", "");
        id
    }

    /// Ends the mirror's operation, if it has one. An interrupted verification is repeated, and a cancelled one is not.
    pub(in crate::apply) fn end_mirror_operation(&mut self, mirror: &mut Mirror, result: OperationResult) {
        let Some(id) = mirror.operation.take() else { return };
        self.remove_old_operations();
        let operation = &self.state.operations[&id];
        if operation.work == Work::Mirror(MirrorWork::Verify) && result != OperationResult::CopyInterrupted {
            mirror.checked_at = self.at;
        }
        let (name, at) = (operation.target.name.clone(), self.at);
        self.event(Kind::Operation, id, &name, result.state().as_str(), "");
        self.change_operation(id).end = Some(End { at, result });
    }
}
