//! Keeps running UDP traffic in line with the published ports. The kernel chooses a flow's destination at its first
//! packet and keeps it while packets arrive, so a steady sender would never reach a port's new VM, and would still reach
//! a closed port. Deleting the flow makes the kernel choose again.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{IpAddr, SocketAddr};

use crate::desired::{DesiredState, Protocol};
use crate::listeners::Listeners;
use crate::nft::conntrack::{self, Direction};
use crate::nft::table::Family;
use crate::observe::ObservedHost;

/// Destinations by IP version and port.
type Ports = BTreeMap<(Family, u16), SocketAddr>;

/// The destinations of the UDP ports that this host publishes.
#[derive(Clone, Debug, Default)]
pub struct Targets {
    /// At the host's IPv4 loopback addresses.
    on_loopback: Ports,
    /// At `addresses`.
    outside: Ports,
    addresses: BTreeSet<IpAddr>,
    /// Guests of `nat` networks on this host.
    guests: BTreeSet<IpAddr>,
}

impl Targets {
    /// The destinations that the rules for `wanted` give.
    pub fn of(wanted: &DesiredState, listeners: &Listeners, observed: &ObservedHost) -> Self {
        let here = || {
            wanted.nat_guests().flat_map(|(ip, port)| {
                let publish = port.publish.iter();
                publish.map(move |one| (one.protocol, one.node_port, SocketAddr::new(ip, one.guest_port)))
            })
        };
        let elsewhere = wanted.published_elsewhere.iter();
        let elsewhere =
            elsewhere.map(|far| (far.protocol, far.node_port, SocketAddr::new(far.node, far.node_port)));
        let gateways = wanted.gateway_addresses();
        let addresses = observed.interfaces.values().flat_map(|interface| &interface.addresses);
        let addresses = addresses.map(|address| address.ip).filter(|ip| match ip {
            IpAddr::V4(_) => true,
            IpAddr::V6(ip) => !ip.is_loopback() && !ip.is_unicast_link_local(),
        });
        Self {
            on_loopback: free_udp_ports(here(), &listeners.loopback),
            outside: free_udp_ports(here().chain(elsewhere), &listeners.outside),
            addresses: addresses.filter(|ip| !gateways.contains(ip)).collect(),
            guests: wanted.nat_guests().map(|(ip, _)| ip).collect(),
        }
    }

    /// Deletes the flows that lead to another destination than a new flow would. Call this after the rules are set.
    ///
    /// # Errors
    /// When UDP ports are published, and the kernel refuses to list or delete flows.
    pub fn forget_stale_flows(&self) -> io::Result<()> {
        let published = self.outside.keys().map(|(family, _)| *family);
        let families: BTreeSet<Family> = self.guests.iter().copied().map(family).chain(published).collect();
        let deleted = families.into_iter().try_for_each(|family| {
            conntrack::delete_flows(family, Some(Protocol::Udp.number()), |flow| {
                self.is_stale(flow.original, flow.reply)
            })
        });
        if self.outside.is_empty() { Ok(()) } else { deleted }
    }

    fn target(&self, to: SocketAddr) -> Option<SocketAddr> {
        let ports = match to.ip() {
            IpAddr::V4(ip) if ip.is_loopback() => &self.on_loopback,
            ip if self.addresses.contains(&ip) => &self.outside,
            _ => return None,
        };
        ports.get(&(family(to.ip()), to.port())).copied()
    }

    fn is_stale(&self, original: Direction, reply: Direction) -> bool {
        let leads_elsewhere = match self.target(original.to) {
            Some(target) => reply.from != target,
            None => reply.from != original.to && self.guests.contains(&reply.from.ip()),
        };
        // A guest that sent from the port's number got that port of the host, and now receives its packets as replies.
        let captures_port =
            original.from != reply.to && self.target(reply.to).is_some_and(|target| target != original.from);
        leads_elsewhere || captures_port
    }
}

pub fn family(ip: IpAddr) -> Family {
    if ip.is_ipv4() { Family::Ipv4 } else { Family::Ipv6 }
}

fn free_udp_ports(
    published: impl Iterator<Item = (Protocol, u16, SocketAddr)>,
    taken: &BTreeSet<(Protocol, u16)>,
) -> Ports {
    let free = published
        .filter(|(protocol, port, _)| *protocol == Protocol::Udp && !taken.contains(&(*protocol, *port)));
    free.map(|(_, port, target)| ((family(target.ip()), port), target)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_flows_that_contradict_a_published_port_are_stale() {
        let targets = Targets {
            outside: [((Family::Ipv4, 5000), "10.86.0.3:5000".parse().unwrap())].into(),
            addresses: [[192, 0, 2, 1].into()].into(),
            guests: [[10, 86, 0, 2].into(), [10, 86, 0, 3].into()].into(),
            ..Targets::default()
        };
        let direction = |text: &str| {
            let (from, to) = text.split_once('>').unwrap();
            Direction { from: from.parse().unwrap(), to: to.parse().unwrap() }
        };
        for (what, original, reply, expected) in [
            ("to the publishing VM", "192.0.2.9:7>192.0.2.1:5000", "10.86.0.3:5000>192.0.2.9:7", false),
            ("to the previous VM", "192.0.2.9:7>192.0.2.1:5000", "10.86.0.2:5000>192.0.2.9:7", true),
            (
                "from before the port was published",
                "192.0.2.9:7>192.0.2.1:5000",
                "192.0.2.1:5000>192.0.2.9:7",
                true,
            ),
            ("to a closed port", "192.0.2.9:7>192.0.2.1:6000", "10.86.0.2:53>192.0.2.9:7", true),
            ("from the previous VM", "10.86.0.2:5000>192.0.2.9:7", "192.0.2.9:7>192.0.2.1:5000", true),
            ("from the publishing VM", "10.86.0.3:5000>192.0.2.9:7", "192.0.2.9:7>192.0.2.1:5000", false),
            (
                "from a guest to another host",
                "10.86.0.2:7>192.0.2.9:5000",
                "192.0.2.9:5000>192.0.2.1:7",
                false,
            ),
            ("from the host to a guest", "10.86.0.1:7>10.86.0.2:53", "10.86.0.2:53>10.86.0.1:7", false),
            ("to a container", "192.0.2.9:7>192.0.2.1:6000", "172.17.0.2:53>192.0.2.9:7", false),
        ] {
            assert_eq!(targets.is_stale(direction(original), direction(reply)), expected, "a flow {what}");
        }
    }
}
