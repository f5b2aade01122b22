//! Whether a node is fit for a VM: its hypervisor works, it can write to its storage, and it has the VM's networks.
//!
//! A node with a fault of its hypervisor or its storage takes no VM (`compute_status`). A node without a network takes a VM only
//! as the last choice, because the guest is connected as soon as the network returns. Forecasts do not count on that choice.

use crate::records::condition::{DISK_FULL, DISK_HUNG, DISK_READ_ONLY, STORAGE_UNRECOGNISED};
use crate::records::network::Network;
use crate::records::node::Node;
use crate::records::vm::Vm;
use crate::rules::hypervisors;
use crate::rules::names::qualified_name;
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::id::{NetworkId, Timestamp};
use crate::values::message::Message;

/// Why `node` is not fit for `vm`.
pub fn fault(state: &State, vm: &Vm, node: &Node) -> Option<Message> {
    let hypervisor = hypervisors::fault(node).map(|reason| codes::hypervisor_unusable(&reason));
    hypervisor.or_else(|| storage_fault(node)).or_else(|| network_fault(networks_of(state, vm), node))
}

/// Describes how a fault of its node affects `vm`, if it should run there.
pub fn impairment(state: &State, vm: &Vm) -> Option<Message> {
    let node = state.nodes.get(&vm.claim.as_ref()?.node).filter(|node| node.up && vm.is_on())?;
    let name = || qualified_name(&vm.project, &vm.name);
    let writes = |_: &Message| vm.task_state.is_some() || !state.local_disks_of(vm).is_empty();
    if let Some(cause) = storage_fault(node).filter(writes) {
        return Some(codes::problem_vm_cannot_write(&name(), &node.name, &cause));
    }
    let lost =
        networks_of(state, vm).find(|it| lacks(node, it.id)).filter(|_| !has_networks_off(state, node))?;
    Some(codes::problem_vm_disconnected(&name(), &node.name, &lost.name))
}

/// Why guests on `node` cannot rely on their writes.
pub fn storage_fault(node: &Node) -> Option<Message> {
    unreadable_storage(node).or_else(|| first_condition(node, &[DISK_READ_ONLY, DISK_FULL]))
}

/// Why `node` cannot even observe its VMs. It cannot release them either.
pub fn unreadable_storage(node: &Node) -> Option<Message> {
    first_condition(node, &[DISK_HUNG, STORAGE_UNRECOGNISED])
}

fn first_condition(node: &Node, names: &[&str]) -> Option<Message> {
    let conditions = &node.report.as_ref()?.conditions;
    names.iter().find_map(|name| Some(conditions.get(*name)?.message.as_str().into()))
}

/// Names the first of `networks` to which `node` cannot connect a guest.
pub fn network_fault<'a>(networks: impl IntoIterator<Item = &'a Network>, node: &Node) -> Option<Message> {
    networks.into_iter().find(|it| lacks(node, it.id)).map(|it| codes::obstacle_network(&it.name))
}

/// Names a network that `vm` would lose by a move between these nodes.
pub fn lost_network(state: &State, vm: &Vm, from: &Node, to: &Node) -> Option<Message> {
    network_fault(networks_of(state, vm).filter(|it| !lacks(from, it.id)), to)
}

pub fn lacks(node: &Node, network: NetworkId) -> bool {
    node.migration_facts().is_some_and(|facts| facts.missing_networks.contains(&network))
}

pub fn networks_of<'a>(state: &'a State, vm: &Vm) -> impl Iterator<Item = &'a Network> + use<'a> {
    state.ports_of(vm.id).iter().filter_map(|port| state.networks.get(&port.network))
}

/// Whether some nodes have `network` and others lack it, so that it matters for the choice of a node.
pub fn is_partial(state: &State, network: NetworkId) -> bool {
    let hosts = || state.nodes.values().filter(|node| !node.witness && node.report.is_some());
    hosts().any(|node| lacks(node, network)) && hosts().any(|node| !lacks(node, network))
}

/// Whether the networks of `node` are switched off in its configuration. It then lacks all of them, but reports no cause.
fn has_networks_off(state: &State, node: &Node) -> bool {
    state.networks.values().all(|it| lacks(node, it.id) || it.revision > node.revision)
        && !node.conditions().any(|(name, _)| name.starts_with("Network"))
}

/// Since when `node` has been as fit or unfit for `vm` as it is now.
pub fn unchanged_since(state: &State, vm: &Vm, node: &Node) -> Timestamp {
    let networks = networks_of(state, vm).filter_map(|it| node.network_changed_at.get(&it.id).copied());
    networks.chain(node.storage_changed_at).fold(node.up_changed_at, Timestamp::max)
}
