//! Security groups on published ports. The source of such a connection is often translated before it reaches the tap,
//! so an `inet` table checks it against the real client, which the host's connection tracking remembers.
//!
//! Every node checks each connection to a guarded port of any node, also those of its own guests and programs. The
//! node with the VM can therefore accept the connections that come from other nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use holm_model::SecurityGroupId;
use holm_model::firewall::{GuardedPort, Policy};
use holm_model::port::Protocol;
use holm_model::security_group::{Direction, Remote, TCP, UDP};
use ipnet::IpNet;

use super::packet::{Field, Mark, Role, Side, VERSIONS, goto, is_in, is_version, protocol, version_name};
use super::permits::{Subnets, family};
use super::taps::{Filtered, Taps};
use crate::desired::{DesiredState, Publish};
use crate::names::Scope;
use crate::nft::expression::{Expression, Tuple};
use crate::nft::ruleset::Ruleset;
use crate::nft::table::{Hook, HookPoint, Type, joined};
use crate::perform::TUNNEL_PORT;
use crate::rules::addresses::{Version, octets};
use crate::rules::matching::{ACCEPT, DROP, REGISTER, Rule, arrives_at, is_published, leaves_at, rule};

/// After the destination is translated, at -100.
const PRIORITY: i32 = -90;

/// This node, as the rules for published ports need it.
pub struct Node<'a> {
    pub scope: Scope,
    pub address: IpAddr,
    pub wanted: &'a DesiredState,
    pub filtered: &'a [Filtered<'a>],
}

/// The sets with which the bridge table recognises the connections that the `inet` table checks.
pub struct Forwarded {
    /// The tap, the protocol and the guest's port.
    ports: String,
    /// The same with the guest's address, for each IP version.
    addressed_ports: [String; 2],
    nodes: Subnets,
    this_node: Subnets,
}

impl Node<'_> {
    /// The addresses by which other nodes know this one. It has its tunnels' port on each one of its record.
    fn own(&self) -> BTreeSet<IpAddr> {
        let tunnels = self.wanted.services.iter().filter(|it| it.is_here && it.port == TUNNEL_PORT);
        tunnels
            .map(|it| it.node)
            .chain([self.address])
            .chain(self.wanted.ipv6_address.map(IpAddr::V6))
            .collect()
    }

    /// The other nodes, without daemons on this host.
    fn others(&self) -> impl Iterator<Item = IpAddr> {
        let own = self.own();
        self.wanted.members.iter().copied().filter(move |ip| !own.contains(ip) && !ip.is_loopback())
    }

    /// The other nodes that check their connections to published ports.
    fn trusted(&self) -> impl Iterator<Item = IpAddr> {
        self.others().filter(|ip| !self.wanted.unfiltered_members.contains(ip))
    }

    fn local(&self) -> impl Iterator<Item = (&Filtered<'_>, &Publish)> {
        self.filtered.iter().flat_map(|it| it.port.publish.iter().map(move |publish| (it, publish)))
    }

    /// The clients that each guarded port allows, by its protocol and its number on the nodes.
    fn guarded(&self) -> BTreeMap<(u8, u16), BTreeSet<IpNet>> {
        let policy = &self.wanted.policy;
        let here = self.local().map(|(it, publish)| {
            (publish.protocol.number(), publish.node_port, publish.guest_port, &it.port.options.groups)
        });
        let elsewhere = policy.published.iter().map(|it| {
            let (protocol, node_port) = key(it);
            (protocol, node_port, it.publish.guest_port, &it.groups)
        });
        let ports = here.chain(elsewhere);
        ports
            .map(|(protocol, port, to, groups)| ((protocol, port), clients(policy, groups, protocol, to)))
            .collect()
    }

    /// The ports of the daemons and of replication, whose traffic between nodes a VM's groups must never cut.
    fn reserved(&self) -> BTreeSet<(u8, u16)> {
        let services = self.wanted.services.iter().map(|it| (it.protocol.number(), it.port));
        services.chain(self.wanted.replication.iter().map(|it| (it.protocol.number(), it.port))).collect()
    }
}

/// The protocol number and the port on the nodes.
pub fn key(port: &GuardedPort) -> (u8, u16) {
    (if port.publish.protocol == Protocol::Tcp { TCP } else { UDP }, port.publish.node_port)
}

/// The subnets from which `groups` allow connections to a port of the guest.
fn clients(policy: &Policy, groups: &BTreeSet<SecurityGroupId>, protocol: u8, port: u16) -> BTreeSet<IpNet> {
    let rules = groups.iter().filter_map(|id| policy.rules.get(id)).flatten().filter(|rule| {
        rule.direction == Direction::Ingress
            && rule.protocol.is_none_or(|wanted| wanted == protocol)
            && rule.ports.is_none_or(|(first, last)| (first..=last).contains(&port))
    });
    let mut clients = BTreeSet::new();
    for rule in rules {
        let subnets: Vec<IpNet> = match rule.remote {
            Remote::Any => vec![IpNet::V4(Default::default()), IpNet::V6(Default::default())],
            Remote::Subnet(subnet) => vec![subnet],
            Remote::Group(id) => {
                policy.members.get(&id).into_iter().flat_map(|it| it.subnets.clone()).collect()
            }
        };
        clients.extend(subnets.into_iter().filter(|subnet| rule.covers(family(Version::of(subnet.addr())))));
    }
    clients
}

fn port_key(protocol: u8, port: u16) -> Vec<u8> {
    joined([&[protocol], &port.to_be_bytes()])
}

impl Forwarded {
    pub fn add(table: &mut Ruleset, node: &Node<'_>) -> Self {
        let port = |publish: &Publish| port_key(publish.protocol.number(), publish.guest_port);
        let addressed_ports = VERSIONS.map(|version| {
            let elements = node.local().filter_map(|(it, publish)| {
                Some(joined([&it.key(), &octets(it.guest_and_gateway(version)?.0), &port(publish)]))
            });
            let key = [Type::Interface, version.kind(), Type::Protocol, Type::Port];
            table.add_set(&format!("{}_published", version_name(version)), &key, elements)
        });
        let ports = node.local().map(|(it, publish)| joined([&it.key(), &port(publish)]));
        Self {
            this_node: Subnets::add(table, node.own().into_iter().map(IpNet::from)),
            ports: table.add_set("published", &[Type::Interface, Type::Protocol, Type::Port], ports),
            addressed_ports,
            nodes: Subnets::add(table, node.trusted().map(IpNet::from)),
        }
    }

    /// Whether the guest's end of a packet is a published port. Such packets pass to and from the gateway without a
    /// recorded flow, because with `br_netfilter` the tap sees different addresses in both directions.
    pub fn is_through_gateway(&self, side: Side, version: Version) -> Rule {
        let port = side.pick(Role::Server, Role::Client).server_port();
        is_in(&[side.tap(), side.guest(version), protocol(), port], &self.addressed_ports[version.pick(0, 1)])
    }

    /// Accepts the connections that other nodes forward to published ports.
    pub fn permits(&self, side: Side, role: Role, taps: &Taps) -> Vec<Rule> {
        let is_published = is_in(&[side.tap(), protocol(), role.server_port()], &self.ports);
        let has_migrated = is_in(&[side.tap()], &taps.migrated);
        let mut rules = Vec::new();
        for version in VERSIONS {
            let peer = side.peer(version);
            // Before a migration, this node may have forwarded a connection to the guest's previous node.
            let own =
                self.this_node.contain(version, &peer).into_iter().map(|own| rule([&own, &has_migrated]));
            let nodes = self.nodes.contain(version, &peer).into_iter().chain(own);
            rules.extend(nodes.map(|node| rule([&is_version(version), &is_published, &node, &ACCEPT])));
        }
        rules
    }
}

/// A field of the connection's first packet.
fn original(key: Tuple, kind: Type) -> Field {
    Field::new(kind, Expression::Tracked { key, is_reply: false, to: REGISTER })
}

fn client(version: Version) -> Field {
    original(version.pick(Tuple::Source, Tuple::Source6), version.kind())
}

fn called(version: Version) -> Field {
    original(version.pick(Tuple::Destination, Tuple::Destination6), version.kind())
}

/// The address that answers, which differs from the called one if that was translated.
fn server(version: Version) -> Field {
    let key = version.pick(Tuple::Source, Tuple::Source6);
    Field::new(version.kind(), Expression::Tracked { key, is_reply: true, to: REGISTER })
}

fn called_port() -> [Field; 2] {
    [original(Tuple::Protocol, Type::Protocol), original(Tuple::DestinationPort, Type::Port)]
}

/// Fills the `inet` table. It stays empty unless a published port is affected by security groups.
pub fn add(table: &mut Ruleset, node: &Node<'_>) {
    add_hairpins(table, node);
    let guarded = node.guarded();
    if guarded.is_empty() {
        return;
    }
    let check = add_ports(table, node, &guarded);
    let mut ports = |without: &BTreeSet<(u8, u16)>| {
        let keys = guarded
            .keys()
            .filter(|port| !without.contains(port))
            .map(|(protocol, port)| port_key(*protocol, *port));
        is_in(&called_port(), &table.add_set("ports", &[Type::Protocol, Type::Port], keys))
    };
    let (is_guarded, is_guarded_on_nodes) = (ports(&BTreeSet::new()), ports(&node.reserved()));
    let here = node.filtered.iter().flat_map(|it| it.network.addresses_of(it.port.mac, it.port.ip));
    let departed = node.wanted.networks.iter().flat_map(|network| {
        let both = |ip: &_| [Some(IpAddr::V4(*ip)), network.ipv6_of_guest(*ip).map(IpAddr::V6)];
        network.departed.iter().flat_map(both).flatten()
    });
    let translated = Subnets::add(table, here.chain(departed).chain(node.others()).map(IpNet::from));
    let nodes = Subnets::add(table, node.others().map(IpNet::from));
    let mut rules = Vec::new();
    for version in VERSIONS {
        for to in translated.contain(version, &server(version)) {
            rules.push(rule([&version.matches(), &is_published(), &is_guarded, &to, &goto(&check)]));
        }
        for to in nodes.contain(version, &server(version)) {
            rules.push(rule([&version.matches(), &is_guarded_on_nodes, &to, &goto(&check)]));
        }
        rules.extend(direct_connections(table, node, &guarded, version));
    }
    for (name, point) in [("arriving", HookPoint::Prerouting), ("leaving", HookPoint::Output)] {
        table.add_chain(
            name.to_owned(),
            Some(Hook { kind: "filter", point, priority: PRIORITY }),
            rules.clone(),
        );
    }
}

/// Adds the chain that drops the packets of connections from clients that their port does not allow.
fn add_ports(table: &mut Ruleset, node: &Node<'_>, guarded: &BTreeMap<(u8, u16), BTreeSet<IpNet>>) -> String {
    // Other nodes have checked the connections that they make to this node's address in the cluster, and no others.
    let nodes = Subnets::add(table, node.trusted().map(IpNet::from));
    let mut rules = Vec::new();
    for own in node.own() {
        let version = Version::of(own);
        let to_node = rule([&version.matches(), &called(version).is(&octets(own))]);
        rules.extend(
            nodes.contain(version, &client(version)).iter().map(|from| rule([&to_node, from, &ACCEPT])),
        );
    }
    for ((number, port), clients) in guarded {
        let clients = Subnets::add(table, clients.iter().copied());
        let permits = VERSIONS.into_iter().flat_map(|version| {
            let allowed = clients.contain(version, &client(version));
            allowed.into_iter().map(move |from| rule([&version.matches(), &from, &ACCEPT]))
        });
        let chain =
            table.add_chain(format!("port_{number}_{port}"), None, permits.chain([DROP.to_vec()]).collect());
        let [protocol, called] = called_port();
        rules.push(rule([&protocol.is(&[*number]), &called.is(&port.to_be_bytes()), &goto(&chain)]));
    }
    table.add_chain("check".to_owned(), None, rules)
}

/// The taps pass all packets between a published port and the gateway. These rules drop the ones that were not
/// translated: connections from the host that the groups do not allow, and connections that the guest opens.
fn direct_connections(
    table: &mut Ruleset,
    node: &Node<'_>,
    guarded: &BTreeMap<(u8, u16), BTreeSet<IpNet>>,
    version: Version,
) -> Vec<Rule> {
    let (mut all, mut closed) = (Vec::new(), Vec::new());
    for (interface, publish) in node.local() {
        let Some((guest, gateway)) = interface.guest_and_gateway(version) else { continue };
        let protocol = publish.protocol.number();
        let key = joined([&octets(guest), &octets(gateway), &port_key(protocol, publish.guest_port)]);
        let mut clients = guarded.get(&(protocol, publish.node_port)).into_iter().flatten();
        closed.extend((!clients.any(|subnet| subnet.contains(&gateway))).then(|| key.clone()));
        all.push(key);
    }
    let [protocol, to_port] = called_port();
    let is_not_dns = to_port.is_not(&53_u16.to_be_bytes());
    let from_guest =
        [client(version), called(version), protocol.clone(), original(Tuple::SourcePort, Type::Port)];
    let from_host = [called(version), client(version), protocol, to_port];
    let key = [version.kind(), version.kind(), Type::Protocol, Type::Port];
    let mut dropping = |elements: Vec<Vec<u8>>, fields: &[Field], condition: &[Expression]| {
        let set = (!elements.is_empty()).then(|| table.add_set("direct", &key, elements.into_iter()))?;
        Some(rule([&version.matches(), &is_in(fields, &set), condition, &DROP]))
    };
    [dropping(all, &from_guest, &is_not_dns), dropping(closed, &from_host, &[])]
        .into_iter()
        .flatten()
        .collect()
}

/// Marks the packets between a guest and a published port on its own bridge. With `br_netfilter`, they reach a tap's
/// rules with addresses that are only half translated.
fn add_hairpins(table: &mut Ruleset, node: &Node<'_>) {
    let mut rules = Vec::new();
    for network in node.wanted.nat_networks() {
        let published = network.ports.iter().flat_map(|port| &port.publish);
        let ports: Vec<_> = published.map(|it| port_key(it.protocol.number(), it.node_port)).collect();
        if !ports.is_empty() && node.filtered.iter().any(|it| it.network.number == network.number) {
            let set = table.add_set("ports", &[Type::Protocol, Type::Port], ports.into_iter());
            let bridge = node.scope.bridge(network.number);
            let turns = rule([&arrives_at(&bridge), &leaves_at(&bridge)]);
            rules.push(rule([&turns, &is_published(), &is_in(&called_port(), &set), &Mark::Checked.set()]));
        }
    }
    if !rules.is_empty() {
        let hook = Hook { kind: "filter", point: HookPoint::Forward, priority: PRIORITY };
        table.add_chain("hairpins".to_owned(), Some(hook), rules);
    }
}
