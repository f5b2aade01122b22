//! The addresses that follow from the desired state, in both IP versions.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use holm_model::port::ipv6_address;
use ipnet::{IpNet, Ipv6Net};

use super::{DesiredState, Isolation, Kind, Mac, Network, Port};

pub(crate) const LINK_LOCAL: Ipv6Net = Ipv6Net::new_assert(Ipv6Addr::new(0xfe80, 0, 0, 0, 0, 0, 0, 0), 64);

/// The link-local address of the interface with this MAC.
pub fn link_local(mac: Mac) -> Ipv6Addr {
    ipv6_address(LINK_LOCAL, mac)
}

impl DesiredState {
    pub(crate) fn nat_networks(&self) -> impl Iterator<Item = &Network> {
        self.networks.iter().filter(|network| matches!(network.kind, Kind::Nat { .. }))
    }

    pub(crate) fn isolated_networks(&self) -> impl Iterator<Item = (&Network, &Isolation)> {
        self.networks.iter().filter_map(|network| Some((network, network.isolation.as_ref()?)))
    }

    /// The addresses of this node's guests on `nat` networks, each with its port.
    pub(crate) fn nat_guests(&self) -> impl Iterator<Item = (IpAddr, &Port)> {
        self.nat_networks().flat_map(|network| {
            let ports = network.ports.iter();
            ports.flat_map(|port| network.addresses_of(port.mac, port.ip).map(move |ip| (ip, port)))
        })
    }

    /// As [`gateways`](Self::gateways), with the IPv6 addresses.
    pub(crate) fn gateway_addresses(&self) -> BTreeSet<IpAddr> {
        self.nat_networks().flat_map(Network::gateway_addresses).collect()
    }

    /// Whether this node routes IPv6 packets for guests.
    pub(crate) fn routes_ipv6(&self) -> bool {
        self.nat_networks().any(|network| network.subnet6.is_some())
            || self.published_elsewhere.iter().any(|far| far.node.is_ipv6())
    }
}

impl Network {
    /// The first address of the IPv6 subnet.
    pub fn gateway6(&self) -> Option<Ipv6Addr> {
        self.subnet6.map(|subnet| Ipv6Addr::from_bits(subnet.network().to_bits() | 1))
    }

    /// The IPv6 address of the guest with this MAC.
    pub fn ipv6_of(&self, mac: Mac) -> Option<Ipv6Addr> {
        self.subnet6.map(|subnet| ipv6_address(subnet, mac))
    }

    /// The IPv6 address of the guest with this IPv4 address, on any node.
    pub(crate) fn ipv6_of_guest(&self, guest: Ipv4Addr) -> Option<Ipv6Addr> {
        let here = self.ports.iter().map(|port| (port.ip, port.mac));
        let mut all = here.chain(self.remote.iter().map(|port| (port.ip, port.mac)));
        self.ipv6_of(all.find(|(ip, _)| *ip == Some(guest))?.1)
    }

    /// The link-local address of this MAC, if the network has IPv6.
    pub(crate) fn link_local_of(&self, mac: Mac) -> Option<IpAddr> {
        self.subnet6.map(|_| link_local(mac).into())
    }

    /// The routed addresses of the guest with this MAC and IPv4 address.
    pub(crate) fn addresses_of(
        &self,
        mac: Mac,
        ip: Option<Ipv4Addr>,
    ) -> impl Iterator<Item = IpAddr> + use<> {
        ip.map(IpAddr::V4).into_iter().chain(self.ipv6_of(mac).map(IpAddr::V6))
    }

    /// All addresses of the bridge of a `nat` network.
    pub(crate) fn gateway_addresses(&self) -> impl Iterator<Item = IpAddr> + use<> {
        let routed = [self.gateway().map(IpAddr::V4), self.gateway6().map(IpAddr::V6)];
        routed.into_iter().flatten().chain(self.link_local_of(self.gateway_mac()))
    }

    /// The subnets from which Holm gives out addresses.
    pub(crate) fn subnets(&self) -> impl Iterator<Item = IpNet> + use<> {
        self.subnet().map(IpNet::V4).into_iter().chain(self.subnet6.map(IpNet::V6))
    }
}

impl Port {
    /// The MACs from which the guest may send.
    pub fn macs(&self) -> impl Iterator<Item = Mac> {
        let extra = self.options.extra_addresses.iter().filter_map(|extra| Some(extra.mac?.0));
        std::iter::once(self.mac).chain(extra)
    }
}
