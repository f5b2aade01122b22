//! Reads the kernel's neighbour and forwarding entries: the guests that a bridge answers for, and their nodes.

use std::io;
use std::net::IpAddr;

use netlink_packet_route::neighbour::{
    NeighbourAddress, NeighbourAttribute, NeighbourFlags, NeighbourMessage, NeighbourState,
};
use netlink_packet_route::{AddressFamily, RouteNetlinkMessage};

use super::{ObservedHost, attribute, bridge_of};
use crate::desired::Mac;
use crate::devices::Kind;
use crate::netlink::Netlink;

fn listed(
    netlink: &mut Netlink,
    family: AddressFamily,
    flags: NeighbourFlags,
) -> io::Result<Vec<NeighbourMessage>> {
    let mut question = NeighbourMessage::default();
    question.header.family = family;
    question.header.flags = flags;
    let found = netlink.list(RouteNetlinkMessage::GetNeighbour(question))?;
    let neighbours = found.into_iter().filter_map(|message| match message {
        RouteNetlinkMessage::NewNeighbour(neighbour) => Some(neighbour),
        _ => None,
    });
    Ok(neighbours.collect())
}

fn mac_of(neighbour: &NeighbourMessage) -> Option<Mac> {
    attribute(&neighbour.attributes, |one| match one {
        NeighbourAttribute::LinkLayerAddress(bytes) => bytes.as_slice().try_into().ok(),
        _ => None,
    })
}

/// Reads the guests for whom the host answers: those on other nodes, and of other daemons here.
pub fn neighbours(netlink: &mut Netlink, observed: &mut ObservedHost) -> io::Result<()> {
    for flags in [NeighbourFlags::empty(), NeighbourFlags::Proxy] {
        for neighbour in listed(netlink, AddressFamily::Inet, flags)? {
            let ip = attribute(&neighbour.attributes, |one| match one {
                NeighbourAttribute::Destination(NeighbourAddress::Inet(ip)) => Some(*ip),
                _ => None,
            });
            let Some(interface) = observed.interfaces.get(&neighbour.header.ifindex) else { continue };
            let Some(bridge) = bridge_of(&mut observed.devices, &interface.name) else { continue };
            match (ip, mac_of(&neighbour), neighbour.header.state) {
                (Some(ip), ..) if neighbour.header.flags.contains(NeighbourFlags::Proxy) => {
                    bridge.proxied.insert(ip);
                }
                (Some(ip), Some(mac), NeighbourState::Permanent) => {
                    bridge.neighbours.insert(ip, mac);
                }
                _ => {}
            }
        }
    }
    Ok(())
}

/// Reads the nodes to which tunnels and their bridges send frames for guests; only entries that both have count.
pub fn guests(netlink: &mut Netlink, observed: &mut ObservedHost) -> io::Result<()> {
    let (mut nodes, mut known) = (Vec::new(), Vec::new());
    for entry in listed(netlink, AddressFamily::Bridge, NeighbourFlags::empty())? {
        let (Some(mac), number) = (mac_of(&entry), entry.header.ifindex) else { continue };
        let node = attribute(&entry.attributes, |one| match one {
            NeighbourAttribute::Destination(NeighbourAddress::Inet(ip)) => Some(IpAddr::V4(*ip)),
            NeighbourAttribute::Destination(NeighbourAddress::Inet6(ip)) => Some(IpAddr::V6(*ip)),
            // The family of a forwarding entry says nothing about its address.
            NeighbourAttribute::Destination(NeighbourAddress::Other(bytes)) => ip_of(bytes),
            _ => None,
        });
        match node {
            Some(node) if entry.header.flags.contains(NeighbourFlags::Own) => nodes.push((number, mac, node)),
            _ => known.push((number, mac)),
        }
    }
    known.sort_unstable();
    for (number, mac, node) in nodes {
        let Some(interface) = observed.interfaces.get(&number) else { continue };
        let Some(device) = observed.devices.get_mut(&interface.name) else { continue };
        if let (Kind::Tunnel(tunnel), Ok(_)) = (&mut device.kind, known.binary_search(&(number, mac))) {
            tunnel.guests.insert(mac, node);
        }
    }
    Ok(())
}

fn ip_of(bytes: &[u8]) -> Option<IpAddr> {
    let four = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
    four.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from)).ok()
}
