//! Chooses the node for the second copy of a replicated VM.
//!
//! Every node that passes [`standby::check`] and has the space is acceptable. Among those, the order of preference is:
//!
//! 1. The node has the networks and the capacity to run the VM, in addition to the other replicated VMs that would fail over to it from the
//!    same node.
//! 2. The node holds a copy of a VM with which this VM must share a node.
//! 3. The node is in another zone than the remaining copy.
//! 4. The weighers rank the node highest.

use std::collections::BTreeSet;

use holm_model::group::GroupPolicy;
use holm_model::host_devices::HeldDevices;
use holm_model::mirror::NO_NODE;
use holm_model::vm::Vm;
use holm_model::{Message, NodeId, State, VmId, replication};

use crate::decide::hypothetical_state::place_copy;
use crate::decide::select::Batch;
use crate::rules::policy::Policy;
use crate::rules::standby;

/// The result of the search for a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Choice {
    Node(NodeId),
    /// Only withheld nodes are suitable.
    Undecided,
    Refused(Message),
}

/// Chooses a node to replace the dropped copy of `vm`. No node of `withheld` is chosen.
pub fn choose(state: &State, vm: &Vm, withheld: &BTreeSet<NodeId>) -> Choice {
    let Some(mirror) = &vm.mirror else { return Choice::Undecided };
    let dropped = mirror.dropped().map(|member| member.node);
    let Some(kept) = mirror.members().map(|member| member.node).find(|node| Some(*node) != dropped) else {
        return Choice::Undecided;
    };
    let (loaded, policy) = (with_failover_claims(state, vm, kept), Policy::of(&state.scheduler));
    let weighers = Policy { filters: Vec::new(), ..Policy::of(&state.scheduler) };
    let batch = Batch::new(&loaded, &weighers);
    let request = batch.request(vm);
    let filters = standby::filters(&policy, &request);
    let (companions, zone) = (nodes_of_companions(state, vm), state.zone_of(kept));

    let (mut suitable, mut refusals) = (Vec::new(), Vec::new());
    for host in batch.hosts().iter().filter(|host| !mirror.has_member(host.id())) {
        let verdict = standby::check(&filters, &request, host)
            .and_then(|()| replication::check_new_member(state, vm, host.node));
        match verdict {
            Ok(()) => {
                let has_capacity = filters.iter().all(|filter| filter.passes(&request, host));
                suitable
                    .push(((has_capacity, companions.contains(&host.id()), host.zone() != zone), host.id()));
            }
            Err(refusal) => refusals.push((host.id(), refusal)),
        }
    }
    if suitable.is_empty() {
        return Choice::Refused(standby::no_node(state, &refusals));
    }
    suitable.retain(|(_, node)| !withheld.contains(node));
    let best = suitable.iter().map(|(rank, _)| *rank).max();
    let best: BTreeSet<NodeId> =
        suitable.iter().filter(|(rank, _)| Some(*rank) == best).map(|(_, node)| *node).collect();
    batch.best_among(vm, |node| best.contains(&node)).map_or(Choice::Undecided, Choice::Node)
}

/// Whether `vm` waits for the first node of its second copy.
pub fn is_missing(vm: &Vm) -> bool {
    let dropped = vm.mirror.as_ref().and_then(|mirror| mirror.dropped());
    vm.spec.policies.is_replicated && dropped.is_some_and(|member| member.node == NO_NODE)
}

/// Gives the missing copies of `vms` the nodes that the controller would choose, on a hypothetical state.
pub fn place_missing<'v>(state: &mut State, vms: impl IntoIterator<Item = &'v VmId>) {
    for id in vms {
        let missing = state.vms.get(id).filter(|vm| is_missing(vm));
        if let Some(Choice::Node(node)) = missing.map(|vm| choose(state, vm, &BTreeSet::new())) {
            place_copy(state, *id, node);
        }
    }
}

/// `state` in which the other replicated VMs of the node `from` also have their claims on their second nodes. Without these
/// claims the weighers would choose the same node for all of them.
fn with_failover_claims(state: &State, vm: &Vm, from: NodeId) -> State {
    let mut loaded = state.clone();
    for other in state.vms_on(from).filter(|other| other.id != vm.id) {
        if let Some(second) = other.mirror.as_ref().and_then(|mirror| mirror.other_than(from))
            && let Some(claim) = &other.claim
            && let Some(mut node) = loaded.nodes.get_mut(&second.node)
        {
            node.add_claim(&claim.resources, &HeldDevices::default());
        }
    }
    loaded
}

/// The nodes with copies of the VMs that must run on the same node as `vm`.
fn nodes_of_companions(state: &State, vm: &Vm) -> BTreeSet<NodeId> {
    let scheduling = &vm.spec.scheduling;
    let group = scheduling.group.and_then(|group| state.groups.get(&group));
    let group = group.filter(|group| group.policy == GroupPolicy::Affinity);
    let members = group.and_then(|group| state.group_members.get(&group.id));
    let companions = members.into_iter().flatten().chain(&scheduling.same_host);
    let mirrors = companions.filter_map(|id| state.vms.get(id)?.mirror.as_ref());
    mirrors.flat_map(|mirror| mirror.members()).map(|member| member.node).collect()
}
