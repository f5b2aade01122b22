//! The states of VMs and nodes that stop a connection although its route and its rules allow it.

use std::collections::BTreeMap;

use super::route::{Interface, Route};
use super::steps::{Stage, Step, Verdict};
use crate::records::node::Node;
use crate::records::vm::VmStatus;
use crate::rules::firewall;
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::message::Message;

/// The conditions of a node that can affect the traffic of any of its guests.
const SUSPECT: [&str; 5] =
    ["NetworkMissing", "NetworkBlocked", "NetworkOverlap", "NetworkFailing", "PortTaken"];

pub fn check(state: &State, route: &Route<'_>, project: &Option<String>) -> Vec<Step> {
    let crossings = route.leaves.iter().chain(&route.enters);
    let interfaces: Vec<Interface<'_>> =
        crossings.filter(|it| !it.is_hidden).map(|it| it.interface).collect();
    let node_of = |interface: &Interface<'_>| state.nodes.get(&interface.vm.claim.as_ref()?.node);
    let mut nodes: BTreeMap<_, &Node> = interfaces.iter().filter_map(node_of).map(|it| (it.id, it)).collect();
    let mut causes: Vec<Message> = Vec::new();
    for interface in &interfaces {
        causes.extend(of_interface(interface, node_of(interface)));
    }
    if let [source, target] = interfaces[..]
        && source.network.id == target.network.id
        && source.network.settings.is_encrypted
        && nodes.len() > 1
        && firewall::spans_hosts(state)
    {
        let lacking = nodes.values().filter_map(|node| firewall::check_mesh_of(node).err());
        causes.extend(lacking.map(|cause| codes::condition_no_mesh(&source.network.name, &cause)));
    }
    nodes.extend(route.entry.map(|node| (node.id, node)));
    causes.extend(nodes.values().filter(|node| !node.up).map(|node| codes::condition_node_down(&node.name)));
    let mut steps: Vec<Step> =
        causes.into_iter().map(|cause| Step::new(Stage::Condition, Verdict::Blocked, cause)).collect();
    for node in nodes.values().filter(|node| node.up) {
        for (name, finding) in node.conditions().filter(|(name, _)| SUSPECT.contains(name)) {
            // The text can name the networks of other projects.
            let detail = if project.is_none() { finding.message } else { codes::ask_an_administrator() };
            let message = codes::condition_of_node(&node.name, &name, &detail);
            steps.push(Step::new(Stage::Condition, Verdict::Unknown, message));
        }
    }
    steps
}

fn of_interface(interface: &Interface<'_>, node: Option<&Node>) -> Option<Message> {
    let Interface { vm, port, network } = interface;
    let is_running = matches!(vm.status, VmStatus::Active | VmStatus::Migrating) && !vm.paused;
    let Some(node) = node.filter(|_| is_running) else {
        return Some(codes::condition_vm_not_running(&vm.name));
    };
    if node.migration_facts().is_some_and(|facts| facts.missing_networks.contains(&network.id)) {
        return Some(codes::condition_network_missing(&node.name, &network.name));
    }
    if vm.pending.as_ref().is_some_and(|pending| !pending.has.interfaces.contains(&port.mac)) {
        return Some(codes::condition_interface_pending(&vm.name, &network.name));
    }
    let is_cut_off = port.is_filtered() && !firewall::can_filter(node);
    is_cut_off.then(|| codes::node_of_vm_cannot_filter(&node.name, &vm.name))
}
