//! The space of a mirror on its two nodes.
//!
//! The record of a volume or a snapshot names one node and counts against it, as for any other VM. The mirror is charged for
//! everything else.

use std::collections::BTreeMap;

use crate::apply::context::Cx;
use crate::records::mirror::record::CopyState;
use crate::records::mirror::{Mirror, MirroredDisk};
use crate::records::vm::Vm;
use crate::values::id::{DiskId, NodeId, VolumeId};
use crate::values::reply::Reason;

impl Cx<'_> {
    /// Checks that the members of the VM's mirror, except `skipped`, can each store `gib` more.
    pub(in crate::apply) fn check_copies_fit(
        &self,
        vm: &Vm,
        skipped: &[NodeId],
        gib: u64,
    ) -> Result<(), Reason> {
        let members = vm.mirror.iter().flat_map(|mirror| mirror.members()).map(|member| member.node);
        let mut nodes = members.filter(|node| self.state.nodes.contains_key(node) && !skipped.contains(node));
        nodes.try_for_each(|node| self.check_node_space(node, gib))
    }

    /// Records each volume on the member with the best copy, which keeps it after a detachment. Snapshots follow the claim.
    pub(super) fn store_with_best_copy(&mut self, vm: &Vm, mirror: &Mirror) {
        let members = mirror.members().filter(|member| self.state.nodes.contains_key(&member.node));
        let best = members.max_by_key(|it| {
            (it.state.rank(), Some(it.node) == mirror.record.owner, self.state.is_copy_available(mirror, *it))
        });
        let Some(best) = best.map(|member| member.node) else { return };
        for id in mirror.disks.iter().map(|disk| disk.id) {
            let Some(disk) = self.state.disks.get(&id).filter(|disk| !disk.is_root()) else { continue };
            if let Some((from, gib)) =
                disk.nodes.first().filter(|it| **it != best).map(|it| (*it, disk.size_gib))
            {
                self.move_charge(from, best, gib);
                self.state.disks.get_mut(&id).expect("it was just read").nodes = vec![best];
            }
        }
        let to = mirror.record.owner.unwrap_or(best);
        for id in &vm.snapshots.ids {
            let snapshot = &self.state.snapshots[id];
            if snapshot.node != to {
                self.move_charge(snapshot.node, to, snapshot.space_gib());
                self.state.snapshots.get_mut(id).expect("it was just read").node = to;
            }
        }
    }

    /// Marks volumes that leave the mirror as lost if their node has only a dropped or joining copy.
    pub(super) fn lose_incomplete_volumes(&mut self, mirror: &Mirror, leaving: &[MirroredDisk]) {
        for id in leaving.iter().map(|disk| disk.id) {
            let Some(disk) = self.state.disks.get(&id).filter(|disk| !disk.is_root()) else { continue };
            let Some((own, other)) = disk.nodes.first().and_then(|node| mirror.record.pair(*node)) else {
                continue;
            };
            if matches!(own.state, CopyState::Dropped | CopyState::Joining) {
                self.lose_volume(VolumeId(id.0), own.node, &self.name_of_node(other.node));
            }
        }
    }

    pub(super) fn charge_members(&mut self, vm: &Vm, mirror: &mut Mirror) {
        let members = mirror.members().filter(|member| self.state.nodes.contains_key(&member.node));
        let charges = members.map(|member| (member.node, self.uncounted_gib(vm, member.node)));
        let charges = charges.filter(|(_, gib)| *gib > 0).collect();
        self.replace_charges(mirror, charges);
    }

    /// The space of the copy on `node` that no claim, volume or snapshot counts.
    fn uncounted_gib(&self, vm: &Vm, node: NodeId) -> u64 {
        let is_claimed =
            !vm.spec.policies.is_replicated && vm.claim.as_ref().is_some_and(|it| it.node == node);
        let root_gib = if is_claimed { 0 } else { vm.spec.size.disk_gib };
        let volumes = vm.used_volumes().filter_map(|id| self.state.disks.get(&DiskId::from(id)));
        let volumes = volumes.filter(|disk| !disk.nodes.contains(&node)).map(|disk| disk.size_gib);
        let snapshots = self.state.snapshots_of(vm).filter(|it| it.node != node).map(|it| it.space_gib());
        root_gib + volumes.chain(snapshots).sum::<u64>()
    }

    pub(super) fn replace_charges(&mut self, mirror: &mut Mirror, charges: BTreeMap<NodeId, u64>) {
        if mirror.charged == charges {
            return;
        }
        for (node, gib) in std::mem::take(&mut mirror.charged) {
            if self.state.nodes.contains_key(&node) {
                self.release_node(node, gib);
            }
        }
        charges.iter().for_each(|(node, gib)| self.charge_node(*node, *gib));
        mirror.charged = charges;
    }

    fn move_charge(&mut self, from: NodeId, to: NodeId, gib: u64) {
        if self.state.nodes.contains_key(&from) {
            self.release_node(from, gib);
        }
        self.charge_node(to, gib);
    }
}
