//! Sample packets for the traffic that the host's firewalls must pass.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use holm_model::mirror::{FIRST_PORT, SLOTS};

use super::Traffic;
use crate::desired::{DesiredState, Inbound, Protocol};
use crate::devices::Kind as DeviceKind;
use crate::host::{Host, HostPlan};
use crate::nft::simulate::Packet;
use crate::nft::table::HookPoint;
use crate::perform::TUNNEL_PORT;
use crate::settings;

/// The addresses of a machine outside the cluster.
const OUTSIDE: IpAddr = IpAddr::V4(Ipv4Addr::new(203, 0, 113, 1));
const OUTSIDE_IPV6: IpAddr = IpAddr::V6(Ipv6Addr::new(0x2001, 0xdb8, 0xffff, 0, 0, 0, 0, 1));

/// The machine outside the cluster, in the IP version of `peer`.
fn stranger(peer: IpAddr) -> IpAddr {
    if peer.is_ipv4() { OUTSIDE } else { OUTSIDE_IPV6 }
}

/// A packet for each kind of traffic that this host has to pass at present.
pub fn samples(host: &Host, wanted: &DesiredState, now: &HostPlan) -> Vec<(Traffic, Packet)> {
    let named = |name: &str| now.observed.named(name).map(|(index, _)| (index, name.to_owned()));
    let uplink = now.observed.interface_with(host.address).and_then(|interface| named(&interface.name));
    // A node that is known by a loopback address reaches other machines through another interface.
    let uplink = uplink.filter(|_| !host.address.is_loopback());
    let routed = |input: &(u32, String), output: Option<&(u32, String)>, from, to| Packet {
        point: HookPoint::Forward,
        input: input.clone(),
        output: output.cloned(),
        protocol: Some(Protocol::Tcp),
        from,
        to,
        port: None,
        is_reply: false,
        is_published: false,
    };
    let incoming = |input: (u32, String), from, to, port| Packet {
        point: HookPoint::Input,
        protocol: Some(Protocol::Udp),
        port: Some(port),
        ..routed(&input, None, from, to)
    };
    let outside = uplink.clone().unwrap_or((u32::MAX, "uplink".to_owned()));
    let mut samples = Vec::new();
    for network in &wanted.networks {
        let Some(bridge) = named(&host.scope.bridge(network.number)) else { continue };
        let Some(port) = network.ports.iter().max_by_key(|port| port.publish.len()) else { continue };
        let has_ipv6 = !now.without_ipv6.contains(&network.number);
        for guest in network.addresses_of(port.mac, port.ip).filter(|ip| ip.is_ipv4() || has_ipv6) {
            let inbound = routed(&outside, Some(&bridge), stranger(guest), Some(guest));
            samples.push((Traffic::Routed, routed(&bridge, Some(&outside), guest, None)));
            samples.push((Traffic::Routed, Packet { is_reply: true, ..inbound.clone() }));
            if let Some(publish) = port.publish.first() {
                let (protocol, port) = (Some(publish.protocol), Some(publish.guest_port));
                samples.push((Traffic::Routed, Packet { protocol, port, is_published: true, ..inbound }));
            }
            let to_gateway = incoming(bridge.clone(), guest, network.gateway().map(IpAddr::from), 53);
            samples.push(match guest {
                IpAddr::V4(_) => (Traffic::Dns, to_gateway),
                IpAddr::V6(_) => {
                    (Traffic::Discovery, Packet { protocol: None, to: None, port: None, ..to_gateway })
                }
            });
        }
    }
    for is_ipv4 in [true, false] {
        let far = wanted.published_elsewhere.iter().find(|far| far.node.is_ipv4() == is_ipv4);
        let Some((uplink, far)) = uplink.as_ref().zip(far) else { continue };
        let packet = routed(uplink, Some(uplink), stranger(far.node), Some(far.node));
        let (protocol, port) = (Some(far.protocol), Some(far.node_port));
        samples.push((Traffic::Relayed, Packet { protocol, port, is_published: true, ..packet }));
    }
    for device in now.observed.devices.values() {
        let DeviceKind::Tunnel(tunnel) = &device.kind else { continue };
        // The tunnel of an encrypted network has the address of the mesh.
        let input = now.observed.interface_with(tunnel.local).and_then(|interface| named(&interface.name));
        let Some(input) = input.filter(|_| !tunnel.local.is_loopback()) else { continue };
        for node in tunnel.guests.values().collect::<BTreeSet<_>>() {
            let traffic = Traffic::Tunnel { interface: input.1.clone() };
            samples.push((traffic, incoming(input.clone(), *node, Some(tunnel.local), TUNNEL_PORT)));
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
        samples.push((traffic, Packet { protocol: Some(protocol), ..incoming(input, from, Some(to), port) }));
    }
    for bridge in
        now.lans.values().filter(|_| settings::filters_bridges()).filter_map(|lan| named(&lan.bridge))
    {
        let packet = routed(&bridge, Some(&bridge), OUTSIDE, None);
        samples.push((Traffic::Bridged { bridge: bridge.1 }, packet));
    }
    samples
}
