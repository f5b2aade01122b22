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
use crate::perform::EVERY_MAC;
use crate::settings;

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

fn destination_of(neighbour: &NeighbourMessage) -> Option<IpAddr> {
    attribute(&neighbour.attributes, |one| match one {
        NeighbourAttribute::Destination(NeighbourAddress::Inet(ip)) => Some(IpAddr::V4(*ip)),
        NeighbourAttribute::Destination(NeighbourAddress::Inet6(ip)) => Some(IpAddr::V6(*ip)),
        _ => None,
    })
}

/// Reads the guests for whom the host answers: those on other nodes, and of other daemons here.
pub fn neighbours(netlink: &mut Netlink, observed: &mut ObservedHost) -> io::Result<()> {
    let has_ipv6 = settings::ipv6::is_enabled();
    let families = [AddressFamily::Inet].into_iter().chain(has_ipv6.then_some(AddressFamily::Inet6));
    let tables =
        families.flat_map(|family| [(family, NeighbourFlags::empty()), (family, NeighbourFlags::Proxy)]);
    for (family, flags) in tables {
        for neighbour in listed(netlink, family, flags)? {
            let ip = destination_of(&neighbour);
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
    /// The states `NUD_NOARP` and `NUD_PERMANENT`. A learned entry has neither.
    const STATIC: u16 = 0x40 | 0x80;
    let (mut nodes, mut known) = (Vec::new(), Vec::new());
    for entry in listed(netlink, AddressFamily::Bridge, NeighbourFlags::empty())? {
        let (Some(mac), number) = (mac_of(&entry), entry.header.ifindex) else { continue };
        if u16::from(entry.header.state) & STATIC == 0 {
            continue;
        }
        match destination_of(&entry) {
            Some(node) if entry.header.flags.contains(NeighbourFlags::Own) => nodes.push((number, mac, node)),
            _ => known.push((number, mac)),
        }
    }
    known.sort_unstable();
    for (number, mac, node) in nodes {
        let Some(interface) = observed.interfaces.get(&number) else { continue };
        let Some(device) = observed.devices.get_mut(&interface.name) else { continue };
        let Kind::Tunnel(tunnel) = &mut device.kind else { continue };
        if mac == EVERY_MAC {
            tunnel.floods_to.insert(node);
        } else if known.binary_search(&(number, mac)).is_ok() {
            tunnel.guests.insert(mac, node);
        }
    }
    Ok(())
}
