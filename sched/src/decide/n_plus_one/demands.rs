//! The failover VMs of each node, counted by shape, and kept from one judgement to the next: then only VMs that changed in
//! between are looked at.

use std::collections::{BTreeMap, BTreeSet};

use holm_model::vm::{Availability, Vm, VmStatus};
use holm_model::{FlavorId, GroupId, ImageId, NodeId, State, VmId};

use crate::decide::copies::is_missing;
use crate::decide::hypothetical_state::is_fulfilled;
use crate::decide::relocate::moves_by_itself;

/// Failover VMs, counted by node and shape.
#[derive(Default)]
pub struct Demands {
    /// The state whose VMs are counted.
    counted: State,
    /// Number of VMs that are to fail over, whether or not they do yet.
    failover: usize,
    /// Placed VMs with a request that has not come about.
    pub unfulfilled: BTreeSet<VmId>,
    /// Replicated VMs whose second copy has no node.
    pub without_second_node: BTreeSet<VmId>,
    /// How many VMs of each shape a fence of a node frees.
    by_node: BTreeMap<NodeId, BTreeMap<ShapeId, u32>>,
    shapes: BTreeMap<ShapeId, Shape>,
    /// Shapes by a likeness that is quick to compare, since comparing whole specs is dear.
    like: BTreeMap<ShapeKey, Vec<ShapeId>>,
    last_shape: ShapeId,
}

pub type ShapeId = u64;
/// The last part has the nodes with the copies of a replicated VM.
type ShapeKey = (FlavorId, ImageId, Option<GroupId>, Option<[NodeId; 2]>);

/// VMs that ask for the same.
pub struct Shape {
    /// One VM of the shape, as it is when it has lost its host. No VM has its id, so that it counts as none of its
    /// group's members.
    pub vm: Vm,
    vms: u32,
}

impl Demands {
    /// Counts the VMs of `state` instead of the state before, by way of the VMs that changed.
    pub fn follow(&mut self, state: &State) {
        let before = std::mem::replace(&mut self.counted, state.clone());
        for (before, now) in state.vms_changed_since(&before) {
            before.into_iter().for_each(|vm| self.count(vm, false));
            now.into_iter().for_each(|vm| self.count(vm, true));
        }
    }

    /// Whether any VM is to fail over.
    pub fn any(&self) -> bool {
        self.failover > 0
    }

    /// Number of VMs that fences of all nodes would free.
    pub fn vms(&self) -> usize {
        self.by_node.values().flat_map(BTreeMap::values).map(|vms| *vms as usize).sum()
    }

    /// The shapes of the VMs that a fence of `node` frees, and how many there are of each.
    pub fn of(&self, node: NodeId) -> impl Iterator<Item = (ShapeId, u32)> {
        self.by_node.get(&node).into_iter().flatten().map(|(shape, vms)| (*shape, *vms))
    }

    pub fn shapes(&self) -> impl Iterator<Item = (ShapeId, &Shape)> {
        self.shapes.iter().map(|(id, shape)| (*id, shape))
    }

    fn count(&mut self, vm: &Vm, is_there: bool) {
        let change = |count: usize| if is_there { count + 1 } else { count - 1 };
        if vm.spec.availability == Availability::Failover {
            self.failover = change(self.failover);
        }
        if is_missing(vm) {
            match is_there {
                true => _ = self.without_second_node.insert(vm.id),
                false => _ = self.without_second_node.remove(&vm.id),
            }
        }
        let Some(claim) = &vm.claim else { return };
        match is_there && !is_fulfilled(vm) {
            true => _ = self.unfulfilled.insert(vm.id),
            false => _ = self.unfulfilled.remove(&vm.id),
        }
        if !moves_by_itself(vm) {
            return;
        }
        let shape = self.shape_of(vm);
        let on_node = self.by_node.entry(claim.node).or_default();
        let here = on_node.entry(shape).or_default();
        let Some(all) = self.shapes.get_mut(&shape) else { return };
        (*here, all.vms) = if is_there { (*here + 1, all.vms + 1) } else { (*here - 1, all.vms - 1) };
        if *here == 0 {
            on_node.remove(&shape);
        }
        if all.vms == 0 {
            self.shapes.remove(&shape);
            self.like.entry(likeness(vm)).or_default().retain(|id| *id != shape);
        }
    }

    fn shape_of(&mut self, vm: &Vm) -> ShapeId {
        let like = self.like.entry(likeness(vm)).or_default();
        let is_same = |id: &&ShapeId| {
            self.shapes.get(id).is_some_and(|one| one.vm.project == vm.project && one.vm.spec == vm.spec)
        };
        if let Some(known) = like.iter().find(is_same) {
            return *known;
        }
        self.last_shape += 1;
        like.push(self.last_shape);
        let mut lost = Vm {
            id: VmId::default(),
            claim: None,
            destination: None,
            handed_over: None,
            status: VmStatus::Build,
            batch: None,
            ..vm.clone()
        };
        lost.forget_failed_builds();
        // The reserve includes the memory of screens, although a failover can do without it.
        lost.recovery.failing_over &= !lost.spec.has_screen;
        self.shapes.insert(self.last_shape, Shape { vm: lost, vms: 0 });
        self.last_shape
    }
}

fn likeness(vm: &Vm) -> ShapeKey {
    let members = vm.mirror.as_ref().map(|mirror| mirror.record.members.map(|member| member.node));
    (vm.spec.flavor, vm.spec.image, vm.spec.scheduling.group, members)
}
