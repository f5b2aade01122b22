//! Keeps running UDP traffic in line with the published ports. The kernel chooses a flow's destination at its first
//! packet and keeps it while packets arrive, so a steady sender would never reach a port's new VM, and would still reach
//! a closed port. Deleting the flow makes the kernel choose again.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddrV4};

use crate::desired::{DesiredState, Kind, Protocol};
use crate::listeners::Listeners;
use crate::nft::conntrack::{self, Direction};
use crate::observe::ObservedHost;

/// The destinations of the UDP ports that this host publishes.
#[derive(Clone, Debug, Default)]
pub struct Targets {
    /// By port, at the host's loopback addresses.
    on_loopback: BTreeMap<u16, SocketAddrV4>,
    /// By port, at `addresses`.
    outside: BTreeMap<u16, SocketAddrV4>,
    addresses: BTreeSet<Ipv4Addr>,
    /// Guests of `nat` networks on this host.
    guests: BTreeSet<Ipv4Addr>,
}

impl Targets {
    /// The destinations that the rules for `wanted` give.
    pub fn of(wanted: &DesiredState, listeners: &Listeners, observed: &ObservedHost) -> Self {
        let nat = wanted.networks.iter().filter(|network| matches!(network.kind, Kind::Nat { .. }));
        let guests =
            nat.flat_map(|network| &network.ports).filter_map(|port| Some((port.ip?, &port.publish)));
        let here = guests.clone().flat_map(|(ip, publish)| {
            publish
                .iter()
                .map(move |one| (one.protocol, one.node_port, SocketAddrV4::new(ip, one.guest_port)))
        });
        let elsewhere = wanted.published_elsewhere.iter();
        let elsewhere =
            elsewhere.map(|far| (far.protocol, far.node_port, SocketAddrV4::new(far.node, far.node_port)));
        let gateways = wanted.gateways();
        let addresses = observed.interfaces.values().flat_map(|interface| &interface.addresses);
        let addresses = addresses.filter_map(|address| match address.ip {
            IpAddr::V4(ip) if !gateways.contains(&ip) => Some(ip),
            _ => None,
        });
        Self {
            on_loopback: free_udp_ports(here.clone(), &listeners.loopback),
            outside: free_udp_ports(here.chain(elsewhere), &listeners.outside),
            addresses: addresses.collect(),
            guests: guests.map(|(ip, _)| ip).collect(),
        }
    }

    /// Deletes the flows that lead to another destination than a new flow would. Call this after the rules are set.
    ///
    /// # Errors
    /// When UDP ports are published, and the kernel refuses to list or delete flows.
    pub fn forget_stale_flows(&self) -> io::Result<()> {
        if self.guests.is_empty() && self.outside.is_empty() {
            return Ok(());
        }
        let deleted = conntrack::delete_udp_flows(|original, reply| self.is_stale(original, reply));
        if self.outside.is_empty() { Ok(()) } else { deleted }
    }

    fn target(&self, to: SocketAddrV4) -> Option<SocketAddrV4> {
        let ports = match to.ip() {
            ip if ip.is_loopback() => &self.on_loopback,
            ip if self.addresses.contains(ip) => &self.outside,
            _ => return None,
        };
        ports.get(&to.port()).copied()
    }

    fn is_stale(&self, original: Direction, reply: Direction) -> bool {
        let leads_elsewhere = match self.target(original.to) {
            Some(target) => reply.from != target,
            None => reply.from != original.to && self.guests.contains(reply.from.ip()),
        };
        // A guest that sent from the port's number got that port of the host, and now receives its packets as replies.
        let captures_port =
            original.from != reply.to && self.target(reply.to).is_some_and(|target| target != original.from);
        leads_elsewhere || captures_port
    }
}

fn free_udp_ports(
    published: impl Iterator<Item = (Protocol, u16, SocketAddrV4)>,
    taken: &BTreeSet<(Protocol, u16)>,
) -> BTreeMap<u16, SocketAddrV4> {
    let free = published
        .filter(|(protocol, port, _)| *protocol == Protocol::Udp && !taken.contains(&(*protocol, *port)));
    free.map(|(_, port, target)| (port, target)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_flows_that_contradict_a_published_port_are_stale() {
        let targets = Targets {
            outside: [(5000, "10.86.0.3:5000".parse().unwrap())].into(),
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
