//! The security rules that one node must enforce, and the conditions under which nodes can protect traffic.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

use crate::records::access::AccessMode;
use crate::records::network::NetworkKind;
use crate::records::node::Node;
use crate::records::port::{Mac, Port, Publish};
use crate::records::scheduling::NetworkNeeds;
use crate::records::security_group::{Remote, Rule};
use crate::records::vm::Vm;
use crate::rules::hypervisors::simulates;
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::id::{NodeId, SecurityGroupId};
use crate::values::message::Message;
use crate::values::version::Feature;

/// The part of the security groups that one node needs, as plain data.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Policy {
    /// The rules of each group that an interface on the node, or an entry of `published`, is in.
    pub rules: BTreeMap<SecurityGroupId, Vec<Rule>>,
    /// The members of each group that one of those rules names.
    pub members: BTreeMap<SecurityGroupId, Members>,
    /// The published ports of interfaces with groups on other nodes. A node that forwards a connection to one of them
    /// replaces its source address, so that node checks the ingress rules.
    pub published: Vec<GuardedPort>,
}

/// The addresses by which a rule recognises the interfaces of a group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Members {
    /// Their own and their extra addresses. The subnets can overlap.
    pub subnets: BTreeSet<IpNet>,
    /// The MACs of those on `bridge` networks, where Holm does not know every address.
    pub macs: BTreeSet<Mac>,
}

/// A published port, and the groups of the interface that it leads to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GuardedPort {
    pub publish: Publish,
    pub groups: BTreeSet<SecurityGroupId>,
}

impl Policy {
    pub fn of(state: &State, node: NodeId) -> Self {
        if state.security_groups.is_empty() {
            return Self::default();
        }
        let mut published = Vec::new();
        for (key, vm) in &state.port_index.published {
            let claim = state.vms.get(vm).and_then(|vm| vm.claim.as_ref());
            let is_elsewhere = claim.is_some_and(|claim| claim.node != node);
            for port in state.ports_of(*vm).iter().filter(|port| is_elsewhere && port.is_filtered()) {
                let publish = port.publish.iter().find(|publish| publish.key() == *key);
                let groups = &port.options.groups;
                published.extend(publish.map(|&publish| GuardedPort { publish, groups: groups.clone() }));
            }
        }
        let here = state.vms_on(node).chain(state.incoming(node)).flat_map(|vm| state.ports_of(vm.id));
        let used: BTreeSet<&SecurityGroupId> = here
            .flat_map(|port| &port.options.groups)
            .chain(published.iter().flat_map(|port| &port.groups))
            .collect();
        let groups = used.into_iter().filter_map(|id| state.security_groups.get(id));
        let rules: BTreeMap<_, Vec<Rule>> =
            groups.map(|group| (group.id, group.rules.values().cloned().collect())).collect();
        let members = members(state, &mut rules.values().flatten());
        Self { rules, members, published }
    }
}

/// The members of the groups that `rules` name.
pub(crate) fn members(
    state: &State,
    rules: &mut dyn Iterator<Item = &Rule>,
) -> BTreeMap<SecurityGroupId, Members> {
    let mut named = BTreeMap::new();
    for rule in rules {
        if let Remote::Group(id) = rule.remote {
            named.insert(id, Members::default());
        }
    }
    let is_needed = !named.is_empty();
    for port in state.ports.values().take_while(|_| is_needed).flatten() {
        for id in &port.options.groups {
            if let Some(members) = named.get_mut(id) {
                members.add(state, port);
            }
        }
    }
    named
}

impl Members {
    fn add(&mut self, state: &State, port: &Port) {
        let Some(network) = state.networks.get(&port.network) else { return };
        let own = port.ip.map(IpAddr::V4).into_iter().chain(network.ipv6_of(port.mac).map(IpAddr::V6));
        let extra = &port.options.extra_addresses;
        self.subnets.extend(own.map(IpNet::from).chain(extra.iter().map(|extra| extra.subnet)));
        if matches!(network.kind, NetworkKind::Bridge(_)) {
            self.macs.extend(extra.iter().filter_map(|extra| extra.mac).chain([port.mac]));
        }
    }
}

/// Whether the node can enforce security groups. One that has not reported yet blocks the interfaces if it cannot.
pub fn can_filter(node: &Node) -> bool {
    node.migration_facts().is_none_or(|facts| !facts.lacks_filtering)
}

/// The features that a node needs for the VM's interfaces.
pub fn needs_of(state: &State, vm: &Vm) -> NetworkNeeds {
    let needs = vm.spec.scheduling.network_needs;
    NetworkNeeds { encryption: needs.encryption && needs_mesh(state), ..needs }
}

/// Whether real guests can run on two hosts, so that their frames can cross a cable.
pub fn spans_hosts(state: &State) -> bool {
    let nodes = state.nodes.values().filter(|node| !node.witness && !simulates(node));
    let mut hosts = nodes.map(|node| match node.peer_addr.parse::<SocketAddr>() {
        Ok(address) if address.ip().is_loopback() => "",
        _ => node.peer_addr.rsplit_once(':').map_or(&*node.peer_addr, |(host, _)| host),
    });
    hosts.next().is_some_and(|first| hosts.any(|host| host != first))
}

fn needs_mesh(state: &State) -> bool {
    !state.supports(Feature::SafeNetworks) || spans_hosts(state)
}

/// `Networks`: a VM runs only on a node that can enforce its security groups and encrypt its networks.
pub fn check_node(needs: NetworkNeeds, node: &Node) -> Result<(), Message> {
    if needs.security_groups && !can_filter(node) {
        return Err(codes::node_cannot_filter());
    }
    let no_mesh = node.replication_facts().and_then(|facts| facts.no_mesh.as_ref());
    no_mesh.filter(|_| needs.encryption).map_or(Ok(()), |cause| Err(codes::node_cannot_encrypt(cause)))
}

/// Checks that a network can be encrypted. A new one has no guests to cut, so it does not wait for the keys of new nodes.
pub fn check_mesh(state: &State, is_new: bool) -> Result<(), Message> {
    if state.access.mode != AccessMode::Closed {
        return Err(codes::mesh_needs_closed_cluster());
    }
    if is_new && state.supports(Feature::SafeNetworks) {
        return check_no_mesh_is_missing(state);
    }
    mesh_nodes(state).try_for_each(check_mesh_of)
}

/// Checks that no node which needs WireGuard has reported that it cannot use it.
pub fn check_no_mesh_is_missing(state: &State) -> Result<(), Message> {
    let lacks_it = |node: &&Node| node.replication_facts().is_some_and(|facts| facts.no_mesh.is_some());
    mesh_nodes(state).filter(lacks_it).try_for_each(check_mesh_of)
}

fn mesh_nodes(state: &State) -> impl Iterator<Item = &Node> {
    let is_needed = needs_mesh(state);
    state.nodes.values().filter(move |node| is_needed && !node.witness)
}

/// Checks that the node can join the WireGuard mesh.
pub fn check_mesh_of(node: &Node) -> Result<(), Message> {
    let facts = node.replication_facts();
    match facts.and_then(|facts| facts.no_mesh.as_ref()) {
        Some(cause) => Err(codes::node_without_mesh(&node.name, cause)),
        None if facts.is_some_and(|facts| facts.mesh_key.is_some()) => Ok(()),
        None => Err(codes::mesh_key_not_reported(&node.name)),
    }
}
