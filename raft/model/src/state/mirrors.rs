//! Lookups of mirrors, and the questions about a mirror that also depend on its VM and its nodes.

use crate::records::disk::Disk;
use crate::records::mirror::Mirror;
use crate::records::mirror::record::{CopyState, Member};
use crate::records::operation::{Job, Operation};
use crate::records::vm::Vm;
use crate::state::replicated::State;
use crate::values::id::{DiskId, NodeId, Timestamp};

impl State {
    /// Every mirror with its VM. This reads all VMs.
    pub fn mirrors(&self) -> impl Iterator<Item = (&Vm, &Mirror)> {
        self.vms.values().filter_map(|vm| Some((vm, vm.mirror.as_deref()?)))
    }

    /// The mirrors of which `node` is a member. This reads all VMs.
    pub fn mirrors_on(&self, node: NodeId) -> impl Iterator<Item = (&Vm, &Mirror)> {
        self.mirrors().filter(move |(_, mirror)| mirror.has_member(node))
    }

    /// The mirror that contains `disk`. This reads all VMs.
    pub fn mirror_with(&self, disk: DiskId) -> Option<(&Vm, &Mirror)> {
        self.mirrors().find(|(_, mirror)| mirror.disk(disk).is_some())
    }

    /// The local disks of `vm` that its mirror does not contain yet.
    pub fn unmirrored_disks_of(&self, vm: &Vm) -> Vec<Disk> {
        let mut disks = self.local_disks_of(vm);
        disks.retain(|disk| vm.mirror.as_ref().is_none_or(|mirror| mirror.disk(disk.id).is_none()));
        disks
    }

    /// The running operation that gives `vm` other disk files.
    pub fn replacement_of_disks(&self, vm: &Vm) -> Option<&Operation> {
        self.operation_on(vm).filter(|operation| {
            operation.restore().is_some() || operation.job().is_some_and(Job::needs_vm_off)
        })
    }

    /// Whether the owner must drop its peer, and keep it away for the present (FENCING.md, rule 37).
    pub fn must_isolate(&self, vm: &Vm, now: Timestamp) -> bool {
        let Some(mirror) = vm.mirror.as_deref() else { return false };
        let peer = mirror.record.owner.and_then(|owner| mirror.other_than(owner));
        let gives_up = |peer: Member| {
            peer.state != CopyState::Dropped
                && self.gives_up_at(mirror, peer.node).is_some_and(|at| at <= now)
        };
        mirror.needs_repair
            || !vm.spec.policies.is_replicated
            || self.replacement_of_disks(vm).is_some_and(|operation| operation.is_committing)
            || !self.unmirrored_disks_of(vm).is_empty()
            || peer.is_some_and(gives_up)
    }

    /// When the cluster stops waiting for the copy on `node`. None if the copy is available, or the policy waits forever.
    pub fn gives_up_at(&self, mirror: &Mirror, node: NodeId) -> Option<Timestamp> {
        let Some(record) = self.nodes.get(&node) else { return Some(Timestamp(0)) };
        let since = match record.up {
            _ if record.maintenance.is_some() => None,
            false => Some(record.up_changed_at),
            true => mirror.behind_since.get(&node).copied().filter(|_| mirror.problems.contains_key(&node)),
        };
        Some(since?.after_ms(self.policy.replication.replace_after_ms?))
    }

    /// Whether the node of `member` is up, and has attached its copy.
    pub fn is_copy_available(&self, mirror: &Mirror, member: Member) -> bool {
        self.nodes.get(&member.node).is_some_and(|node| node.up && node.fence.is_none())
            && member.attachment.is_some()
            && !mirror.problems.contains_key(&member.node)
    }

    /// Whether the other member has all data of `vm` without `node`, and could prove that. Its capacity is not checked.
    pub fn survives_loss_of(&self, vm: &Vm, node: NodeId) -> bool {
        let Some(mirror) = vm.mirror.as_deref() else { return false };
        let Some(other) = mirror.other_than(node) else { return false };
        mirror.is_established
            && mirror.stands_alone(other.node)
            && self.is_copy_available(mirror, other)
            && self.unmirrored_disks_of(vm).is_empty()
    }
}
