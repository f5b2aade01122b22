//! Finds the traffic of guests that another program's firewall blocks. A packet must be accepted by every table of the
//! host, so Holm's own rules cannot open another firewall; the operator gets the commands instead.

mod advice;

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};

use holm_model::limits::MESSAGE_MAX;
use holm_model::mirror::{FIRST_PORT, SLOTS};

use crate::desired::{DesiredState, Inbound, Protocol};
use crate::devices::Kind as DeviceKind;
use crate::host::{Host, HostPlan};
use crate::nft::Nftables;
use crate::nft::foreign::{self, ForeignTable};
use crate::nft::simulate::{Packet, blocking_chain};
use crate::nft::table::HookPoint;
use crate::perform::TUNNEL_PORT;
use crate::problems::Problem;
use crate::settings;

/// An address of a machine outside the cluster.
const OUTSIDE: IpAddr = IpAddr::V4(Ipv4Addr::new(203, 0, 113, 1));

/// Traffic that guests depend on.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Traffic {
    /// Routed packets from and to guests of `nat` networks.
    Routed,
    /// DNS queries of guests to their gateway.
    Dns,
    /// Connections to a published port whose VM is on another node.
    Relayed,
    /// Frames that cross the bridge of a `bridge` network, on hosts that filter them as packets.
    Bridged { bridge: String },
    /// VXLAN from other nodes.
    Tunnel { interface: String },
    /// DRBD from other nodes, or the WireGuard packets that carry it.
    Replication { interface: String, protocol: Protocol, ports: (u16, u16) },
}

impl Traffic {
    fn description(&self) -> &'static str {
        match self {
            Self::Routed | Self::Dns | Self::Relayed => "the traffic of VMs",
            Self::Bridged { .. } => "the traffic of VMs on the LAN",
            Self::Tunnel { .. } => "UDP port 4789, which connects VMs on different nodes",
            Self::Replication { .. } => "the replication of disks",
        }
    }
}

/// The latest check of the host's firewalls. A host may have thousands of rules, so they are read only after a change.
#[derive(Default)]
pub struct Firewall {
    generation: u32,
    samples: Vec<(Traffic, Packet)>,
    problems: Vec<Problem>,
}

impl Firewall {
    /// The firewalls that block traffic of this host's guests, with the commands that open them.
    pub fn problems(&mut self, host: &Host, wanted: &DesiredState, now: &HostPlan) -> Vec<Problem> {
        let samples = samples(host, wanted, now);
        let Ok(generation) = Nftables::generation() else { return Vec::new() };
        if (generation, &samples) != (self.generation, &self.samples) {
            match if samples.is_empty() { Ok(Vec::new()) } else { foreign::tables() } {
                Ok(tables) => {
                    let problems = fitting(tables.iter().flat_map(|table| problems(table, &samples)));
                    *self = Self { generation, samples, problems };
                }
                Err(error) => tracing::debug!(%error, "cannot read the host's firewall rules"),
            }
        }
        self.known_problems()
    }

    /// The result of the latest check.
    pub fn known_problems(&self) -> Vec<Problem> {
        self.problems.clone()
    }
}

/// The problems that fit into one condition of the node, so that no command is cut off. The others are reported once
/// these are fixed.
fn fitting(problems: impl Iterator<Item = Problem>) -> Vec<Problem> {
    let mut length = 0;
    let fits = |problem: &Problem| {
        let is_first = length == 0;
        length += problem.to_string().len() + "; ".len();
        is_first || length <= MESSAGE_MAX
    };
    problems.take_while(fits).collect()
}

/// One problem for each group of blocked traffic, because an operator may want to allow them differently.
fn problems(table: &ForeignTable, samples: &[(Traffic, Packet)]) -> Vec<Problem> {
    let blocked = samples.iter().filter_map(|(traffic, packet)| {
        blocking_chain(table, packet).map(|entry| (traffic, entry.chain.as_str()))
    });
    let mut blocked: Vec<_> = blocked.collect();
    blocked.sort_unstable();
    blocked.dedup();
    let groups = blocked.chunk_by(|one, other| one.0.description() == other.0.description());
    groups.map(|group| advice::problem(table, group[0].0.description(), group)).collect()
}

/// A packet for each kind of traffic that this host has to pass at present.
fn samples(host: &Host, wanted: &DesiredState, now: &HostPlan) -> Vec<(Traffic, Packet)> {
    let named = |name: &str| now.observed.named(name).map(|(index, _)| (index, name.to_owned()));
    let uplink = now.observed.interface_with(host.address).and_then(|interface| named(&interface.name));
    // A node that is known by a loopback address reaches other machines through another interface.
    let uplink = uplink.filter(|_| !host.address.is_loopback());
    let routed = |input: &(u32, String), output: Option<&(u32, String)>, from, to| Packet {
        point: HookPoint::Forward,
        input: input.clone(),
        output: output.cloned(),
        protocol: Protocol::Tcp,
        from,
        to,
        port: None,
        is_reply: false,
        is_published: false,
    };
    let incoming = |input: (u32, String), from, to, port| Packet {
        point: HookPoint::Input,
        protocol: Protocol::Udp,
        port: Some(port),
        ..routed(&input, None, from, to)
    };
    let outside = uplink.clone().unwrap_or((u32::MAX, "uplink".to_owned()));
    let mut samples = Vec::new();
    for network in &wanted.networks {
        let Some(bridge) = named(&host.scope.bridge(network.number)) else { continue };
        let port = network.ports.iter().max_by_key(|port| port.publish.len());
        let Some((port, guest)) = port.and_then(|port| Some((port, IpAddr::from(port.ip?)))) else {
            continue;
        };
        let inbound = routed(&outside, Some(&bridge), OUTSIDE, Some(guest));
        samples.push((Traffic::Routed, routed(&bridge, Some(&outside), guest, None)));
        samples.push((Traffic::Routed, Packet { is_reply: true, ..inbound.clone() }));
        if let Some(publish) = port.publish.first() {
            let (protocol, port) = (publish.protocol, Some(publish.guest_port));
            samples.push((Traffic::Routed, Packet { protocol, port, is_published: true, ..inbound }));
        }
        samples.push((Traffic::Dns, incoming(bridge, guest, network.gateway().map(IpAddr::from), 53)));
    }
    if let Some(uplink) = uplink {
        if let Some(far) = wanted.published_elsewhere.first() {
            let packet = routed(&uplink, Some(&uplink), OUTSIDE, Some(far.node.into()));
            let (protocol, port) = (far.protocol, Some(far.node_port));
            samples.push((Traffic::Relayed, Packet { protocol, port, is_published: true, ..packet }));
        }
        let tunnels = now.observed.devices.values().filter_map(|device| match &device.kind {
            DeviceKind::Tunnel(tunnel) => Some(tunnel),
            _ => None,
        });
        let nodes: BTreeSet<IpAddr> = tunnels.flat_map(|tunnel| tunnel.guests.values().copied()).collect();
        for node in nodes {
            let traffic = Traffic::Tunnel { interface: uplink.1.clone() };
            samples.push((traffic, incoming(uplink.clone(), node, Some(host.address), TUNNEL_PORT)));
        }
    }
    for inbound in wanted.replication.iter().filter(|inbound| !inbound.to.is_loopback()) {
        let input = now.observed.interface_with(inbound.to).and_then(|interface| named(&interface.name));
        let Some(input) = input else { continue };
        let Inbound { from, to, protocol, port } = *inbound;
        // The advice opens the ports of later VMs too.
        let ports =
            if protocol == Protocol::Tcp { (FIRST_PORT, FIRST_PORT + SLOTS - 1) } else { (port, port) };
        let traffic = Traffic::Replication { interface: input.1.clone(), protocol, ports };
        samples.push((traffic, Packet { protocol, ..incoming(input, from, Some(to), port) }));
    }
    for bridge in
        now.lans.values().filter(|_| settings::filters_bridges()).filter_map(|lan| named(&lan.bridge))
    {
        let packet = routed(&bridge, Some(&bridge), OUTSIDE, None);
        samples.push((Traffic::Bridged { bridge: bridge.1 }, packet));
    }
    samples
}
