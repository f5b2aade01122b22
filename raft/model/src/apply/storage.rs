//! Keeps the records of root disks, and accounts for disk space outside the claims of VMs.

use crate::apply::context::{Cx, not_found};
use crate::records::disk::Disk;
use crate::records::vm::Vm;
use crate::rules::feasible::shortage_of_space;
use crate::values::codes;
use crate::values::id::NodeId;
use crate::values::reply::{Kind, Reason};
use crate::values::resources::Resources;
use crate::values::version::Feature;

#[allow(dead_code)]
impl Cx<'_> {
    /// Makes the record of the VM's root disk match the VM.
    pub(super) fn record_root_disk(&mut self, vm: &Vm) {
        if !self.state.supports(Feature::LocalVolumes) {
            return;
        }
        if let Some(disk) = Disk::root_of(vm).filter(|disk| self.state.disks.get(&disk.id) != Some(disk)) {
            self.state.disks.insert(disk.id, disk);
        }
    }

    /// Gives the VMs of an upgraded cluster their disk records. The VMs do not change.
    pub(super) fn record_existing_root_disks(&mut self) {
        let disks: Vec<_> = self.state.vms.values().filter_map(Disk::root_of).collect();
        for disk in disks {
            self.state.disks.insert(disk.id, disk);
        }
    }

    /// Checks that `node` can store `gib` more.
    pub(super) fn check_node_space(&self, node: NodeId, gib: u64) -> Result<(), Reason> {
        let node = self.state.nodes.get(&node).ok_or_else(|| not_found(Kind::Node, node))?;
        match shortage_of_space(node, gib) {
            Some(free) => Err(Reason::Limit { message: codes::node_lacks_space(&node.name, &gib, &free) }),
            None => Ok(()),
        }
    }

    pub(super) fn charge_node(&mut self, node: NodeId, gib: u64) {
        self.change_allocated(node, &|allocated| allocated.add(&Resources::disk(gib)));
    }

    pub(super) fn release_node(&mut self, node: NodeId, gib: u64) {
        self.change_allocated(node, &|allocated| allocated.sub(&Resources::disk(gib)));
    }

    /// Checks that `project` may store `gib` more, by its quota and by the share that a top has lent to this cluster.
    pub(super) fn check_disk_quota(&self, project: &str, gib: u64) -> Result<(), Reason> {
        let more = Resources::disk(gib);
        self.check_quota_of(project, &more)?;
        self.check_lent_to(project, &more)
    }

    pub(super) fn charge_project(&mut self, project: &str, gib: u64) {
        if gib > 0 {
            self.use_quota(project, &Resources::disk(gib));
        }
    }

    pub(super) fn release_project(&mut self, project: &str, gib: u64) {
        self.free_quota(project, &Resources::disk(gib));
    }

    /// Changes the sums of a node, and updates its conditions.
    pub(super) fn change_allocated(&mut self, node: NodeId, change: &dyn Fn(&mut Resources)) {
        let mut node = self.state.nodes.get(&node).cloned().expect("space is counted on a node that exists");
        change(&mut node.allocated);
        node.compare_inventory(self.at, self.rules);
        self.state.nodes.insert(node.id, node);
    }
}
