//! The way that a packet takes, and the addresses that the interfaces on that way see.

use std::net::{IpAddr, SocketAddr};

use super::steps::{Endpoint, Question, Stage, Step, Verdict};
use crate::records::allowance::Allowance;
use crate::records::network::Network;
use crate::records::node::Node;
use crate::records::port::{Mac, Port, Protocol};
use crate::records::security_group::{Family, ICMP, ICMPV6, TCP, UDP};
use crate::records::vm::Vm;
use crate::rules::isolation::is_daemon_port;
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::id::VmId;
use crate::values::message::Message;

const DNS_PORT: u16 = 53;

/// An interface of a VM.
#[derive(Clone, Copy)]
pub struct Interface<'a> {
    pub vm: &'a Vm,
    pub port: &'a Port,
    pub network: &'a Network,
}

/// A packet at an interface.
pub struct Crossing<'a> {
    pub interface: Interface<'a>,
    pub family: Family,
    /// The address of the other end, as the interface sees it. None if the cluster does not know it.
    pub peer: Option<IpAddr>,
    /// The MAC of the other end, if that is a VM on the same LAN.
    pub peer_mac: Option<Mac>,
    pub port: u16,
    /// Whether the VM belongs to a project that the caller may not see.
    pub is_hidden: bool,
}

pub struct Route<'a> {
    pub step: Step,
    pub leaves: Option<Crossing<'a>>,
    pub enters: Option<Crossing<'a>>,
    /// The node at whose address a published port is called.
    pub entry: Option<&'a Node>,
}

impl Interface<'_> {
    pub fn is_nat(&self) -> bool {
        self.network.is_nat()
    }

    fn address(&self, family: Family) -> Option<IpAddr> {
        match family {
            Family::Ipv4 => self.port.ip.map(IpAddr::V4),
            Family::Ipv6 => self.network.ipv6_of(self.port.mac).map(IpAddr::V6),
        }
    }

    fn has_family(&self, family: Family) -> bool {
        !self.is_nat() || self.address(family).is_some()
    }
}

/// One end of the connection, after its address was looked up.
struct End<'a> {
    /// Empty unless the end is a VM.
    interfaces: Vec<Interface<'a>>,
    address: Option<IpAddr>,
}

struct Finder<'a, 'q> {
    state: &'a State,
    question: &'q Question,
}

pub fn find<'a>(state: &'a State, question: &Question) -> Route<'a> {
    let finder = Finder { state, question };
    match (finder.end(question.from), finder.end(question.to)) {
        (Ok(from), Ok(to)) => finder.between(&from, &to),
        (Err(message), _) | (_, Err(message)) => blocked(message),
    }
}

fn route<'a>(verdict: Verdict, message: Message) -> Route<'a> {
    Route { step: Step::new(Stage::Route, verdict, message), leaves: None, enters: None, entry: None }
}

fn blocked<'a>(message: Message) -> Route<'a> {
    route(Verdict::Blocked, message)
}

fn socket(text: &str) -> Option<SocketAddr> {
    text.parse().ok()
}

/// The addresses of a node that the cluster knows, the preferred ones first.
pub fn addresses_of(node: &Node) -> impl Iterator<Item = IpAddr> {
    let recorded = [&node.peer_addr, &node.api_addr].into_iter().filter_map(|text| Some(socket(text)?.ip()));
    recorded.chain(node.migration_facts().and_then(|facts| facts.ipv6_address).map(IpAddr::V6))
}

/// Whether the node's host has the address, on any interface.
pub fn has_address(node: &Node, address: IpAddr) -> bool {
    addresses_of(node).any(|own| own == address)
        || node.migration_facts().is_some_and(|facts| facts.addresses.contains(&address))
}

fn contains(network: &Network, address: IpAddr) -> bool {
    match address {
        IpAddr::V4(ip) => network.subnet().is_some_and(|subnet| subnet.contains(&ip)),
        IpAddr::V6(ip) => network.settings.subnet6.is_some_and(|subnet| subnet.contains(&ip)),
    }
}

fn is_gateway(network: &Network, address: IpAddr) -> bool {
    let gateways = [network.gateway().map(IpAddr::V4), network.gateway6().map(IpAddr::V6)];
    network.is_nat() && gateways.contains(&Some(address))
}

impl<'a> Finder<'a, '_> {
    fn interfaces(&self, vm: VmId) -> impl Iterator<Item = Interface<'a>> + use<'a> {
        let state = self.state;
        state.ports_of(vm).iter().filter_map(move |port| {
            Some(Interface { vm: state.vms.get(&vm)?, port, network: state.networks.get(&port.network)? })
        })
    }

    fn end(&self, endpoint: Endpoint) -> Result<End<'a>, Message> {
        let family = self.question.family;
        match endpoint {
            Endpoint::Vm(id) => {
                let name = self.state.vms.get(&id).map_or_else(|| id.to_string(), |vm| vm.name.clone());
                let mut interfaces: Vec<_> = self.interfaces(id).collect();
                let first = interfaces.first().copied().ok_or_else(|| codes::route_no_interface(&name))?;
                if let Some(chosen) =
                    interfaces.iter().find(|it| Some(it.network.id) == self.question.network)
                {
                    interfaces = vec![*chosen];
                }
                let network = interfaces.first().unwrap_or(&first).network;
                interfaces.retain(|interface| interface.has_family(family));
                match interfaces.is_empty() {
                    true => Err(codes::network_without_ipv6(&network.name)),
                    false => Ok(End { interfaces, address: None }),
                }
            }
            Endpoint::Address(address) => {
                // LANs can have the same subnet, so several interfaces can have the address.
                let all = self.state.ports.keys().flat_map(|vm| self.interfaces(*vm));
                let owners =
                    all.filter(|it| it.address(family) == Some(address) && self.is_known(it.network));
                let mut owners: Vec<_> = owners.collect();
                owners.sort_by_key(|it| Some(it.network.id) != self.question.network);
                Ok(End { interfaces: owners, address: Some(address) })
            }
        }
    }

    fn is_hidden(&self, project: &str) -> bool {
        self.question.project.as_ref().is_some_and(|own| own != project)
    }

    /// Whether the caller may learn the network's name and which of its addresses are in use.
    fn is_known(&self, network: &Network) -> bool {
        self.question.project.as_ref().is_none_or(|own| network.is_usable_by(own))
    }

    fn name_of(&self, network: &Network) -> String {
        if self.is_known(network) { network.name.clone() } else { network.id.to_string() }
    }

    fn crossing(&self, interface: Interface<'a>, peer: Option<IpAddr>) -> Crossing<'a> {
        let Question { family, port, .. } = *self.question;
        Crossing {
            interface,
            family,
            peer,
            peer_mac: None,
            port,
            is_hidden: self.is_hidden(&interface.vm.project),
        }
    }

    fn between(&self, from: &End<'a>, to: &End<'a>) -> Route<'a> {
        let shared = from.interfaces.iter().find_map(|source| {
            Some((*source, *to.interfaces.iter().find(|target| target.network.id == source.network.id)?))
        });
        if let Some((source, target)) = shared {
            return self.within_network(source, target);
        }
        // A guest uses the interface that is on the destination's subnet, and otherwise its first one.
        let on_link = |it: &&Interface<'a>| to.address.is_some_and(|address| contains(it.network, address));
        let source = from.interfaces.iter().find(on_link).or(from.interfaces.first()).copied();
        match (to.interfaces.first(), to.address) {
            (Some(first), _) => {
                let calls_as_host =
                    |it: &&Interface<'a>| from.address.is_some_and(|address| is_gateway(it.network, address));
                let on_lan = || to.interfaces.iter().find(|it| !it.is_nat());
                let target = to.interfaces.iter().find(calls_as_host).or_else(on_lan).unwrap_or(first);
                self.towards_vm(source, from.address, *target)
            }
            (None, Some(address)) => self.towards_address(source, from.address, address),
            (None, None) => route(Verdict::Unknown, codes::route_outside()),
        }
    }

    fn within_network(&self, source: Interface<'a>, target: Interface<'a>) -> Route<'a> {
        if source.vm.id == target.vm.id {
            return route(Verdict::Allowed, codes::route_same_vm());
        }
        let (name, projects) = (self.name_of(source.network), [&source.vm.project, &target.vm.project]);
        if !source.network.connects(projects[0], projects[1]) {
            return blocked(match projects.iter().any(|project| self.is_hidden(project)) {
                true => codes::route_other_project(&name),
                false => codes::route_projects_separated(
                    &name,
                    &Allowance::projects(projects[0], projects[1]).to_string(),
                ),
            });
        }
        let at = |own: Interface<'a>, peer: Interface<'a>| {
            let peer_mac = (!peer.is_nat()).then_some(peer.port.mac);
            Some(Crossing { peer_mac, ..self.crossing(own, peer.address(self.question.family)) })
        };
        let found = route(Verdict::Allowed, codes::route_same_network(&name));
        Route { leaves: at(source, target), enters: at(target, source), ..found }
    }

    /// The way to a VM from a machine that is not on its network.
    fn towards_vm(
        &self,
        source: Option<Interface<'a>>,
        address: Option<IpAddr>,
        target: Interface<'a>,
    ) -> Route<'a> {
        let (family, network) = (self.question.family, self.name_of(target.network));
        if target.is_nat() {
            if address.is_some_and(|address| is_gateway(target.network, address)) {
                let enters = Some(self.crossing(target, address));
                return Route { enters, ..route(Verdict::Allowed, codes::route_from_own_node(&network)) };
            }
            let mut published = target.port.publish.iter().filter(|_| !self.is_hidden(&target.vm.project));
            let found = published
                .find(|it| Some(it.protocol) == self.protocol() && it.guest_port == self.question.port);
            return blocked(match found {
                Some(publish) => codes::route_only_published(&network, &publish.node_port),
                None => codes::route_private_network(&network),
            });
        }
        let (message, seen) = match source {
            Some(source) if source.is_nat() => {
                let node = source.vm.claim.as_ref().and_then(|claim| self.state.nodes.get(&claim.node));
                let own = node.and_then(|node| socket(&node.peer_addr)).map(|socket| socket.ip());
                // The node sends from its address on that LAN, which can differ from the one in its record.
                let is_used = |ip: &IpAddr| {
                    Family::of(*ip) == family
                        && (contains(target.network, *ip) || target.network.subnet().is_none())
                };
                (codes::route_translated_to_lan(&network), own.filter(is_used))
            }
            Some(source) => (codes::route_through_site(&network), source.address(family)),
            None => (codes::route_through_site(&network), address),
        };
        let leaves = source.map(|source| self.crossing(source, target.address(family)));
        Route { leaves, enters: Some(self.crossing(target, seen)), ..route(Verdict::Allowed, message) }
    }

    fn protocol(&self) -> Option<Protocol> {
        [(TCP, Protocol::Tcp), (UDP, Protocol::Udp)]
            .into_iter()
            .find_map(|(number, protocol)| (number == self.question.protocol).then_some(protocol))
    }

    /// The way to an address that no VM has.
    fn towards_address(&self, source: Option<Interface<'a>>, from: Option<IpAddr>, to: IpAddr) -> Route<'a> {
        let Question { port, family, .. } = *self.question;
        let leaves = source.map(|source| self.crossing(source, Some(to)));
        let node = self.state.nodes.values().find(|node| has_address(node, to));
        let is_to_gateway = source.is_some_and(|source| is_gateway(source.network, to));
        if is_to_gateway && port == DNS_PORT && self.protocol().is_some() {
            return route(Verdict::Allowed, codes::route_gateway_dns());
        }
        let own_node = || self.state.nodes.get(&source?.vm.claim.as_ref()?.node).filter(|_| is_to_gateway);
        let is_daemon = |node: &Node| {
            self.protocol().is_some_and(|protocol| is_daemon_port(self.state, node, protocol, port))
        };
        if source.is_some_and(|source| source.is_nat()) && node.or_else(own_node).is_some_and(is_daemon) {
            return blocked(codes::route_daemon_port(&port));
        }
        if let Some((node, (target, guest_port))) = node.zip(self.published()) {
            if !target.has_family(family) {
                return blocked(codes::network_without_ipv6(&self.name_of(target.network)));
            }
            let holder = target.vm.claim.as_ref().and_then(|claim| self.state.nodes.get(&claim.node));
            let is_unreachable = |holder: &&Node| {
                let has_name = socket(&holder.peer_addr).is_none();
                holder.id != node.id && !has_name && addresses_of(holder).all(|ip| Family::of(ip) != family)
            };
            if let Some(holder) = holder.filter(is_unreachable) {
                return blocked(codes::route_node_lacks_family(&holder.name, &family.to_string()));
            }
            let client = source.map_or(from, |source| source.address(family));
            let enters = Some(Crossing { port: guest_port, ..self.crossing(target, client) });
            let found = match self.is_hidden(&target.vm.project) {
                true => route(Verdict::Allowed, codes::route_published_by_other(&node.name, &port)),
                false => route(Verdict::Allowed, codes::route_published(&node.name, &port, &guest_port)),
            };
            return Route { leaves, enters, entry: Some(node), ..found };
        }
        let guests = source.filter(|_| node.is_some() || is_to_gateway);
        if let Some(refusal) = guests.and_then(|source| self.refusal_by_host(source.network)) {
            return blocked(refusal);
        }
        let private = self.state.networks.values().find(|network| network.is_nat() && contains(network, to));
        let found = match (source, node, private) {
            (Some(_), ..) if is_to_gateway => route(Verdict::Allowed, codes::route_to_gateway()),
            (Some(source), _, Some(network))
                if source.network.id == network.id && self.is_extra(network, to) =>
            {
                route(Verdict::Unknown, codes::route_extra_address(&to))
            }
            (_, _, Some(network)) if !self.is_known(network) => {
                return blocked(codes::route_private_network(&self.name_of(network)));
            }
            (Some(source), _, Some(network))
                if source.network.id == network.id
                    && network.settings.is_isolated
                    && self.question.project.is_some() =>
            {
                return blocked(codes::route_other_project(&self.name_of(network)));
            }
            (_, _, Some(network)) => {
                return blocked(codes::route_unused_address(&to, &self.name_of(network)));
            }
            (None, Some(node), _) => return blocked(codes::route_not_published(&node.name, &port)),
            (None, None, _) => route(Verdict::Unknown, codes::route_outside()),
            (Some(source), Some(node), _) if source.is_nat() => {
                route(Verdict::Allowed, codes::route_to_node(&node.name))
            }
            (Some(source), ..) if source.is_nat() => route(Verdict::Allowed, codes::route_translated()),
            (Some(source), ..) => {
                route(Verdict::Allowed, codes::route_through_site(&self.name_of(source.network)))
            }
        };
        Route { leaves, ..found }
    }

    /// The reason why the nodes refuse the question's protocol and port from the guests of `network`.
    fn refusal_by_host(&self, network: &Network) -> Option<Message> {
        let (name, is_ping) = (self.name_of(network), [ICMP, ICMPV6].contains(&self.question.protocol));
        match self.protocol().map(|protocol| Allowance::HostService(self.question.port, protocol)) {
            Some(needed) => {
                (!network.permits(&needed)).then(|| codes::route_host_service(&name, &needed.to_string()))
            }
            None => (network.settings.is_isolated && !is_ping).then(|| codes::route_host_protocol(&name)),
        }
    }

    fn is_extra(&self, network: &Network, address: IpAddr) -> bool {
        let ports = self.state.ports.values().flatten().filter(|port| port.network == network.id);
        ports.flat_map(|port| &port.options.extra_addresses).any(|extra| extra.subnet.contains(&address))
    }

    /// The interface and the port of the guest to which the nodes forward the question's port.
    fn published(&self) -> Option<(Interface<'a>, u16)> {
        let key = (self.protocol()?, self.question.port);
        self.interfaces(*self.state.port_index.published.get(&key)?).find_map(|interface| {
            Some((interface, interface.port.publish.iter().find(|it| it.key() == key)?.guest_port))
        })
    }
}
