//! The cluster state of the tests, and the desired state of a node that follows from it.

use std::net::{IpAddr, Ipv4Addr};

use holm_model::firewall::Policy;
use holm_model::flavor::Size;
use holm_model::network::{Addresses, Bridge, Network, NetworkKind};
use holm_model::port::{Mac, Port, Protocol, Publish};
use holm_model::port_index::PortIndex;
use holm_model::security_group::{Direction, Remote, Rule, SecurityGroup};
use holm_model::vm::{Availability, Claim, Power, StopMode, Vm, VmSpec, VmStatus, WantPower};
use holm_model::{FlavorId, ImageId, NetworkId, NodeId, Revision, SecurityGroupId, State, Timestamp, VmId};
use holm_net::desired::{self, DesiredState, PublishedElsewhere, Relay, RemotePort};
use serde_json::json;
use uuid::Uuid;

use crate::node::port;

const NAT: NetworkId = NetworkId(Uuid::from_u128(1));
const LAN: NetworkId = NetworkId(Uuid::from_u128(2));

/// The name, the number and the first node of each VM. Those from number 20 are on the LAN.
pub const VMS: [(&str, u8, usize); 7] = [
    ("db", 2, 0),
    ("till1", 3, 0),
    ("till2", 4, 1),
    ("kiosk", 5, 2),
    ("nas", 20, 0),
    ("pc1", 21, 0),
    ("pc2", 22, 1),
];

/// The published ports of `db`.
pub const PUBLISHED: [Publish; 2] = [
    Publish { protocol: Protocol::Tcp, node_port: 8080, guest_port: 80 },
    Publish { protocol: Protocol::Udp, node_port: 5140, guest_port: 514 },
];

pub struct Records {
    pub state: State,
    /// The VM that has migrated, and its previous node.
    pub migrated: Option<(u8, usize)>,
    /// The VM that is migrating, and its destination.
    pub incoming: Option<(u8, usize)>,
    /// A node that has reported that it cannot filter.
    pub unfiltered: Option<usize>,
}

pub fn number(vm: &str) -> u8 {
    VMS.iter().find(|(name, ..)| *name == vm).expect("a VM of the tests").1
}

pub fn is_on_lan(number: u8) -> bool {
    number >= 20
}

pub fn group(number: u8) -> SecurityGroupId {
    SecurityGroupId(Uuid::from_u128(number.into()))
}

pub fn node_addresses(node: usize) -> [IpAddr; 2] {
    [format!("192.0.2.{}", node + 1), format!("2001:db8::{}", node + 1)].map(|ip| ip.parse().unwrap())
}

pub fn ingress(protocol: u8, port: Option<u16>, remote: Remote) -> Rule {
    Rule { protocol: Some(protocol), ports: port.map(|port| (port, port)), remote, ..Rule::default() }
}

pub fn egress(protocol: u8, port: Option<u16>, remote: Remote) -> Rule {
    Rule { direction: Direction::Egress, ..ingress(protocol, port, remote) }
}

pub fn all_egress() -> Rule {
    Rule { direction: Direction::Egress, ..Rule::default() }
}

pub fn subnet(text: &str) -> Remote {
    Remote::Subnet(text.parse().expect("a subnet"))
}

impl Records {
    /// All VMs run, and none has a group.
    pub fn new() -> Self {
        let mut state = State::default();
        let (first, last) = (Ipv4Addr::new(192, 0, 2, 20), Ipv4Addr::new(192, 0, 2, 29));
        let addresses =
            Some(Addresses { subnet: "192.0.2.0/24".parse().unwrap(), gateway: None, first, last });
        let lan = NetworkKind::Bridge(Bridge {
            device: "eth1".into(),
            vlan: None,
            addresses,
            unmanaged_only: true,
        });
        let nat = NetworkKind::Nat { subnet: "10.86.0.0/16".parse().unwrap() };
        for (id, number, kind) in [(NAT, 1, nat), (LAN, 2, lan)] {
            let (project, name, settings) = ("default".into(), format!("net{number}"), Default::default());
            let (created_at, revision) = (Timestamp(0), Revision(1));
            let mut network = Network {
                id,
                project,
                name,
                kind,
                number,
                last_given: None,
                outdated_leases: Default::default(),
                settings,
                created_at,
                revision,
            };
            network.settings.subnet6 = "fd00:86::/64".parse().ok().filter(|_| id == NAT);
            state.networks.insert(id, network);
        }
        for n in 1..=3 {
            let node = json!({
                "id": n, "name": format!("node{n}"), "peer_addr": format!("192.0.2.{n}:7461"),
                "api_addr": format!("[2001:db8::{n}]:7460"), "enabled": true, "disabled_reason": null, "up": true,
                "up_changed_at": 0, "report": null, "report_sequence": 0, "past_boots": [], "allocated": {},
                "created_at": 0, "revision": 0,
            });
            state.nodes.insert(NodeId(n), serde_json::from_value(node).expect("a node"));
        }
        let mut records = Self { state, migrated: None, incoming: None, unfiltered: None };
        for (name, n, node) in VMS {
            let (network, ip) = if is_on_lan(n) { (LAN, [192, 0, 2, n]) } else { (NAT, [10, 86, 0, n]) };
            let publish = if name == "db" { PUBLISHED.to_vec() } else { Vec::new() };
            let (mac, ip, options) = (Mac(port(n).mac), Some(ip.into()), Default::default());
            records
                .state
                .ports
                .insert(port(n).vm, vec![Port { network, mac, ip, publish, options, slot: None }]);
            records.place(name, node);
        }
        records.state.port_index = PortIndex::of(&records.state.ports);
        records
    }

    pub fn place(&mut self, name: &str, node: usize) {
        let id = port(number(name)).vm;
        self.state.vms.insert(id, vm(id, name, NodeId(node as u64 + 1)));
        for node in (1..=3).map(NodeId) {
            let here =
                self.state.vms.values().filter(|vm| vm.claim.as_ref().is_some_and(|it| it.node == node));
            let here = here.map(|vm| vm.id).collect();
            self.state.vms_by_node.insert(node, here);
        }
    }

    pub fn node_of(&self, number: u8) -> usize {
        let claim = self.state.vms.get(&port(number).vm).and_then(|vm| vm.claim.as_ref());
        claim.expect("every VM is placed").node.0 as usize - 1
    }

    pub fn set_rules(&mut self, number: u8, rules: Vec<Rule>) {
        let record = SecurityGroup {
            id: group(number),
            project: "default".into(),
            name: format!("group{number}"),
            description: String::new(),
            last_number: rules.len() as u32,
            rules: (1..).zip(rules).collect(),
            created_at: Timestamp(0),
            revision: Revision(1),
        };
        self.state.security_groups.insert(record.id, record);
    }

    pub fn set_groups(&mut self, vm: &str, groups: &[u8]) {
        let id = port(number(vm)).vm;
        let mut ports = self.state.ports_of(id).to_vec();
        ports[0].options.groups = groups.iter().copied().map(group).collect();
        self.state.ports.insert(id, ports);
    }

    /// What the agent of this node would pass to its networks.
    pub fn wanted(&self, me: usize) -> DesiredState {
        let mut nat = crate::node::nat(Vec::new()).networks.remove(0);
        let (device, subnet) = ("eth1".into(), "192.0.2.0/24".parse().ok());
        let lan = desired::Lan { device, vlan: None, subnet, gateway: None, unmanaged_only: true };
        let mut lan = desired::Network::new(2, "office".into(), desired::Kind::Lan(lan));
        nat.subnet6 = "fd00:86::/64".parse().ok();
        let mut published_elsewhere = Vec::new();
        for (_, n, _) in VMS {
            let (record, node) = (&self.state.ports_of(port(n).vm)[0], self.node_of(n));
            let publish = record.publish.iter().map(|it| desired::Publish {
                protocol: if it.protocol == Protocol::Tcp {
                    desired::Protocol::Tcp
                } else {
                    desired::Protocol::Udp
                },
                node_port: it.node_port,
                guest_port: it.guest_port,
            });
            if self.incoming == Some((n, me)) {
                let options = record.options.clone();
                nat.ports.push(desired::Port { options, is_incoming: true, has_migrated: true, ..port(n) });
            }
            if node == me {
                let (options, has_migrated) =
                    (record.options.clone(), self.migrated.is_some_and(|it| it.0 == n));
                let port = desired::Port {
                    ip: record.ip,
                    publish: publish.collect(),
                    options,
                    has_migrated,
                    ..port(n)
                };
                if is_on_lan(n) { &mut lan } else { &mut nat }.ports.push(port);
            } else if !is_on_lan(n) {
                nat.remote.push(RemotePort {
                    mac: record.mac.0,
                    ip: record.ip,
                    node: node_addresses(node)[0],
                });
                for desired::Publish { protocol, node_port, .. } in publish {
                    published_elsewhere.extend(node_addresses(node).map(|node| PublishedElsewhere {
                        protocol,
                        node_port,
                        node,
                    }));
                }
            }
        }
        if let Some((n, from)) = self.migrated.filter(|(n, _)| !is_on_lan(*n)) {
            let (guest, address) = (Ipv4Addr::new(10, 86, 0, n), node_addresses(from)[0]);
            nat.departed.extend((me == from).then_some(guest));
            nat.relays.extend((me == self.node_of(n)).then_some(Relay {
                guest,
                is_first: true,
                node: from as u64 + 1,
                address,
            }));
        }
        let mut policy = Policy::of(&self.state, NodeId(me as u64 + 1));
        if let Some((n, _)) = self.incoming.filter(|(_, to)| *to == me) {
            let of_source = Policy::of(&self.state, NodeId(self.node_of(n) as u64 + 1));
            policy.rules.extend(of_source.rules);
            policy.members.extend(of_source.members);
        }
        DesiredState {
            networks: vec![nat, lan],
            published_elsewhere,
            ipv6_address: node_addresses(me)[1].to_string().parse().ok(),
            members: (0..3).filter(|node| *node != me).flat_map(node_addresses).collect(),
            unfiltered_members: self.unfiltered.into_iter().flat_map(node_addresses).collect(),
            node: me as u64 + 1,
            policy,
            ..DesiredState::default()
        }
    }
}

fn vm(id: VmId, name: &str, node: NodeId) -> Vm {
    let availability = Availability::Pinned;
    let spec = VmSpec {
        flavor: FlavorId(Uuid::nil()),
        flavor_name: "small".into(),
        size: Size { vcpus: 1, memory_mib: 64, disk_gib: 0 },
        image: ImageId(Uuid::nil()),
        availability,
        ..VmSpec::default()
    };
    let (epoch, (resources, parts)) = (holm_model::Epoch(Revision(1)), Default::default());
    let record = json!({
        "id": id, "project": "default", "name": name, "spec": spec, "status": VmStatus::Active,
        "power": Power { want: WantPower::On, run: 1, stop: StopMode::Force },
        "claim": Claim { node, epoch, resources, parts, availability },
        "excluded": [], "refusals": [], "created_at": 0, "updated_at": 0, "revision": 1,
    });
    serde_json::from_value(record).expect("a VM")
}
