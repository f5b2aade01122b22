//! The addresses at which other nodes, and guests, can reach a node.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv6Addr, SocketAddr};

use holm_model::node::Node;
use holm_model::web_service::exposed_listener;
use holm_net::desired::{Protocol, Service};
use holm_net::perform::TUNNEL_PORT;

/// The addresses of a node, each list with the preferred one first.
pub struct NodeAddresses {
    peer: Vec<IpAddr>,
    api: Vec<IpAddr>,
    /// The IPv6 address in the node's report. Its record may have only IPv4 addresses.
    reported: Option<Ipv6Addr>,
    peer_port: Option<u16>,
    api_port: Option<u16>,
    web_listen: Option<SocketAddr>,
}

impl NodeAddresses {
    /// `addresses` looks up the addresses for a text in the node's record.
    pub fn of(node: &Node, addresses: &mut impl FnMut(&str) -> Vec<IpAddr>) -> Self {
        let port = |text: &str| text.rsplit_once(':')?.1.parse().ok();
        Self {
            peer: addresses(&node.peer_addr),
            api: addresses(&node.api_addr),
            reported: node.migration_facts().and_then(|facts| facts.ipv6_address),
            peer_port: port(&node.peer_addr),
            api_port: port(&node.api_addr),
            web_listen: exposed_listener(node),
        }
    }

    /// The address of the node's tunnels.
    pub fn preferred(&self) -> Option<IpAddr> {
        self.peer.first().copied()
    }

    pub fn ipv4(&self) -> Option<IpAddr> {
        self.peer.iter().copied().find(IpAddr::is_ipv4)
    }

    pub fn ipv6(&self) -> Option<Ipv6Addr> {
        let in_record =
            self.peer.iter().find_map(|ip| if let IpAddr::V6(ip) = ip { Some(*ip) } else { None });
        in_record.or(self.reported)
    }

    /// The addresses from which the node sends to other nodes.
    pub fn senders(&self) -> impl Iterator<Item = IpAddr> {
        self.peer.iter().copied().chain(self.ipv6().map(IpAddr::V6))
    }

    pub fn peer_port(&self) -> Option<u16> {
        self.peer_port
    }

    pub fn all(&self) -> impl Iterator<Item = IpAddr> {
        self.senders().chain(self.api.iter().copied())
    }

    /// The ports for browsers, which serve the API too: `web.listen`, and `name_port` of the cluster's web name.
    pub fn web_services(&self, name_port: Option<u16>, is_here: bool) -> Vec<Service> {
        let everywhere = |port: u16| self.all().map(move |ip| (ip, port));
        let mut sockets: BTreeSet<_> = name_port.into_iter().flat_map(everywhere).collect();
        match self.web_listen {
            Some(at) if at.ip().is_unspecified() => sockets.extend(everywhere(at.port())),
            one => sockets.extend(one.map(|at| (at.ip().to_canonical(), at.port()))),
        }
        sockets
            .into_iter()
            .map(|(node, port)| Service { node, protocol: Protocol::Tcp, port, is_here })
            .collect()
    }

    /// The ports on which the node's daemon listens: for users, for other nodes, and for their tunnels.
    pub fn services(&self, is_here: bool) -> impl Iterator<Item = Service> {
        let ports = [
            (&self.api, Protocol::Tcp, self.api_port),
            (&self.peer, Protocol::Tcp, self.peer_port),
            (&self.peer, Protocol::Udp, Some(TUNNEL_PORT)),
        ];
        ports.into_iter().flat_map(move |(addresses, protocol, port)| {
            let reported = self.reported.map(IpAddr::V6).filter(|ip| !addresses.contains(ip));
            addresses
                .iter()
                .copied()
                .chain(reported)
                .filter_map(move |node| Some(Service { node, protocol, port: port?, is_here }))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn web_ports_are_services_in_both_ip_versions() {
        let services = |listen: &str, name_port: Option<u16>| {
            let ip = IpAddr::from([192, 0, 2, 1]);
            let node = NodeAddresses {
                peer: vec![ip],
                api: vec![ip],
                reported: "2001:db8::1".parse().ok(),
                peer_port: None,
                api_port: None,
                web_listen: listen.parse().ok(),
            };
            let services = node.web_services(name_port, false).into_iter();
            services.map(|it| SocketAddr::new(it.node, it.port).to_string()).collect::<Vec<_>>()
        };
        let both = ["192.0.2.1:443", "[2001:db8::1]:443"];
        assert_eq!(services("", Some(443)), both);
        assert_eq!(services("[::]:443", None), both);
        assert_eq!(services("0.0.0.0:443", Some(443)), both);
        assert_eq!(services("198.51.100.1:8443", None), ["198.51.100.1:8443"]);
    }
}
