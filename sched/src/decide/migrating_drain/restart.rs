//! The move of a failover VM that cannot migrate, but leaves no data on its node. The VM stops, and is placed again. An `affinity`
//! group can leave its node only in this way, because its members must move together.

use std::collections::{BTreeMap, BTreeSet};

use holm_model::group::GroupPolicy;
use holm_model::required_node::required_node;
use holm_model::vm::{Vm, VmStatus};
use holm_model::{NodeId, State, VmId};

use super::always_leaves;
use crate::decide::hypothetical_state::{displace, place};
use crate::decide::{other_copy, queue};
use crate::rules::policy::Policy;

/// Whether `vm` has all its disks and snapshots after a restart on another node.
pub fn keeps_data(state: &State, vm: &Vm) -> bool {
    let has_arrived = |snapshot| {
        let holders = vm.mirror.as_ref().and_then(|mirror| mirror.snapshots.get(snapshot));
        holders.zip(other_copy::node(state, vm)).is_some_and(|(holders, to)| holders.contains(&to.id))
    };
    (vm.keeps_disks() || vm.spec.size.disk_gib == 0)
        && vm.snapshots.ids.iter().all(has_arrived)
        && required_node(state, vm).is_none()
}

/// The VMs that must leave their node together with `vm`, including itself.
pub fn companions<'a>(state: &'a State, vm: &'a Vm) -> Vec<&'a Vm> {
    let group = vm.spec.scheduling.group.and_then(|group| state.groups.get(&group));
    let Some(group) = group.filter(|group| group.policy == GroupPolicy::Affinity) else { return vec![vm] };
    let node = |vm: &Vm| vm.claim.as_ref().map(|claim| claim.node);
    let members = state.group_members.get(&group.id).into_iter().flatten();
    members.filter_map(|id| state.vms.get(id)).filter(|member| node(member) == node(vm)).collect()
}

/// Moves `vm` and its companions in `after`, and returns their nodes. None unless all of them can restart on another node.
pub(super) fn plan(state: &State, after: &mut State, vm: &Vm) -> Option<BTreeMap<VmId, NodeId>> {
    let vms = companions(state, vm);
    let may_restart = |vm: &&Vm| {
        let is_free = vm.status != VmStatus::Deleting && state.migration_of(vm).is_none();
        vm.recovery.vacate.is_some() || always_leaves(vm) && is_free && keeps_data(state, vm)
    };
    let nodes = Some(&vms).filter(|vms| vms.iter().all(may_restart)).map(|vms| destinations(after, vms))?;
    (nodes.len() == vms.len()).then(|| {
        relocate(after, &nodes);
        nodes
    })
}

/// Gives the VMs that are already leaving their nodes the capacity that they need in `after`.
pub(super) fn complete(state: &State, after: &mut State) {
    let vms =
        Vec::from_iter(state.vms.values().filter(|vm| vm.claim.is_some() && vm.recovery.vacate.is_some()));
    if !vms.is_empty() {
        let nodes = destinations(after, &vms);
        relocate(after, &nodes);
    }
}

/// VMs that wait for a node get their capacity first.
fn destinations(state: &State, vms: &[&Vm]) -> BTreeMap<VmId, NodeId> {
    let policy = Policy::of(&state.scheduler);
    let mut batch = queue::run(state, &policy, &BTreeSet::new()).batch;
    batch.leave(vms.iter().map(|vm| vm.id));
    vms.iter().filter_map(|vm| Some((vm.id, batch.place(vm)?.node))).collect()
}

fn relocate(state: &mut State, nodes: &BTreeMap<VmId, NodeId>) {
    for (id, node) in nodes {
        let Some(vm) = state.vms.get(id).cloned() else { continue };
        displace(state, &vm);
        place(state, *id, *node);
    }
}
