//! The WireGuard interface that carries replicated disks and encrypted networks in a closed cluster.
//!
//! The interface outlives the daemon, and a pass that finds it correct changes nothing. Packets for the inner addresses
//! never leave in plain text. An unreachable route and an nftables table each prevent that. Both are installed before the
//! interface, and are removed only after the last socket with an inner address has closed.

mod config;
mod guard;
mod key;
mod tool;

use std::collections::BTreeSet;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};

use holm_model::NodeId;
use ipnet::Ipv4Net;
use netlink_packet_route::link::InfoKind;
use netlink_packet_route::route::{RouteAddress, RouteAttribute};
use nix::libc;

pub use self::config::{Config, Peer};
pub use self::key::PrivateKey;
pub use self::tool::check;
use crate::names::Scope;
use crate::netlink::Netlink;
use crate::observe::{ObservedHost, Route, observe};
use crate::perform::{StepError, make, perform};
use crate::plan::{Change, Step};

/// The inner addresses. They are in a reserved range that sites cannot route, and also work on hosts without IPv6.
/// [`Network::next_hop`](crate::desired::Network::next_hop) uses the rest of that range, because no network has number 0.
pub const SUBNET: Ipv4Net = Ipv4Net::new_assert(Ipv4Addr::new(240, 0, 0, 0), 16);
/// The headers of IPv6, UDP and WireGuard.
pub(crate) const OVERHEAD_BYTES: u32 = 80;
/// The assumed MTU of the way to a peer that has no route at present.
const ETHERNET_MTU: u32 = 1500;

/// The inner address of a node. None if its id is too large for the subnet.
pub fn address(node: NodeId) -> Option<Ipv4Addr> {
    Some(Ipv4Addr::from_bits(SUBNET.network().to_bits() | u32::from(u16::try_from(node.0).ok()?)))
}

/// The address from which this host would send to `remote`. No packet is sent.
pub fn source_towards(remote: IpAddr) -> Option<IpAddr> {
    let any = if remote.is_ipv4() { IpAddr::from([0_u8; 4]) } else { IpAddr::from([0_u8; 16]) };
    let socket = UdpSocket::bind((any, 0)).ok()?;
    socket.connect(SocketAddr::new(remote, 9)).ok()?;
    Some(socket.local_addr().ok()?.ip())
}

const PLAIN_TEXT: &str = "Replicated disks can instead use a dedicated link: `holm cluster policy set --trusted-link CIDR`. \
     A network works without WireGuard only with `--encryption off`";

/// Why the mesh cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("the program `wg` is not installed. Run `apt install wireguard-tools`")]
    NoProgram,
    #[error("the kernel has no WireGuard module. Install a kernel that has it. {PLAIN_TEXT}")]
    NoModule,
    #[error("holmd lacks permission to create a WireGuard interface. Run holmd as root")]
    NoPermission,
    #[error("another program uses UDP port {0}, which WireGuard needs. To find it, run `ss -ulpn`")]
    PortTaken(u16),
    #[error(
        "{interface} has the address {address}, but Holm needs {SUBNET} for WireGuard. Change that address. {PLAIN_TEXT}"
    )]
    Overlap { interface: String, address: IpAddr },
    #[error("`wg {command}` failed: {output}")]
    Tool { command: &'static str, output: String },
    #[error("cannot {action}")]
    Kernel { action: &'static str, source: io::Error },
    #[error(transparent)]
    Step(#[from] StepError),
}

fn failed_to(action: &'static str) -> impl Fn(io::Error) -> Error {
    move |source| match source.raw_os_error() {
        Some(libc::EPERM) => Error::NoPermission,
        _ => Error::Kernel { action, source },
    }
}

/// One daemon's end of the mesh. All calls block, and work in the network namespace of the calling thread.
pub struct Mesh {
    scope: Scope,
    /// The kernel replaces endpoints by the source of received packets, so they are compared with these instead.
    applied_peers: Option<Vec<Peer>>,
}

impl Mesh {
    pub fn new(scope: Scope) -> Self {
        Self { scope, applied_peers: None }
    }

    /// Makes the host match `config`. The sessions of unchanged peers continue.
    ///
    /// # Errors
    /// When a step fails. The next call continues from there.
    pub fn apply(&mut self, config: &Config) -> Result<(), Error> {
        let name = self.scope.mesh();
        let mut netlink = Netlink::open().map_err(failed_to("open a netlink socket"))?;
        let observed = observe(&mut netlink, self.scope).map_err(failed_to("list the interfaces"))?;
        check_overlap(&observed)?;
        guard::install(&mut netlink, self.scope)
            .map_err(failed_to("block unencrypted packets for the mesh"))?;
        if observed.named(&name).is_none() {
            let made = make(&mut netlink, &name, InfoKind::Wireguard, None, Vec::new());
            made.map_err(|error| match error.raw_os_error() {
                Some(libc::EOPNOTSUPP) => Error::NoModule,
                _ => failed_to("create the WireGuard interface")(error),
            })?;
        }
        if self.applied_peers.as_ref() != Some(&config.peers) || !config.matches(&tool::dump(&name)?) {
            tool::synchronise(&name, config)?;
            self.applied_peers = Some(config.peers.clone());
        }
        for change in changes(&name, config, mtu(config, &observed), &observed) {
            let done = perform(&mut netlink, &Step { device: name.clone(), change });
            done.map_err(|error| match error.source.raw_os_error() {
                Some(libc::EADDRINUSE) => Error::PortTaken(config.port),
                _ => error.into(),
            })?;
        }
        Ok(())
    }

    /// Removes the interface. Returns false while a socket still has an inner address, so that the guard must stay.
    ///
    /// # Errors
    /// When the kernel refuses.
    pub fn remove(&mut self) -> Result<bool, Error> {
        self.applied_peers = None;
        let mut netlink = Netlink::open().map_err(failed_to("open a netlink socket"))?;
        perform(&mut netlink, &Step { device: self.scope.mesh(), change: Change::Remove })?;
        guard::remove_if_unused(&mut netlink, self.scope).map_err(failed_to("remove the rules of the mesh"))
    }
}

fn check_overlap(observed: &ObservedHost) -> Result<(), Error> {
    for interface in observed.interfaces.values().filter(|it| !it.name.starts_with(crate::names::MESHES)) {
        let mut addresses = interface.addresses.iter().map(|address| address.ip);
        if let Some(address) = addresses.find(|ip| matches!(ip, IpAddr::V4(ip) if SUBNET.contains(ip))) {
            return Err(Error::Overlap { interface: interface.name.clone(), address });
        }
    }
    Ok(())
}

/// The largest MTU at which no packet to a peer is fragmented on its first link.
fn mtu(config: &Config, observed: &ObservedHost) -> u32 {
    let link_mtu = |peer: &Peer| Some(observed.interface_with(source_towards(peer.endpoint?.ip())?)?.mtu);
    let smallest = config.peers.iter().map(|peer| link_mtu(peer).unwrap_or(ETHERNET_MTU)).min();
    smallest.unwrap_or(ETHERNET_MTU).saturating_sub(OVERHEAD_BYTES)
}

/// The changes that give the interface its MTU, its address and a route to each peer. Pure.
fn changes(name: &str, config: &Config, mtu: u32, observed: &ObservedHost) -> Vec<Change> {
    let found = observed.named(name);
    let addresses = found.iter().flat_map(|(_, interface)| &interface.addresses);
    let addresses: BTreeSet<Ipv4Addr> = addresses
        .filter_map(|address| match address.ip {
            IpAddr::V4(ip) => Some(ip),
            IpAddr::V6(_) => None,
        })
        .collect();
    let routes = observed.routes.iter().filter(|route| found.is_some_and(|(it, _)| it == route.interface));
    let routes: BTreeSet<Ipv4Addr> = routes.filter_map(host_route).collect();
    let peers: BTreeSet<Ipv4Addr> = config.peers.iter().map(|peer| peer.address).collect();
    let mut changes = Vec::new();
    changes.extend(found.is_none_or(|(_, it)| it.mtu != mtu).then_some(Change::SetMtu(mtu)));
    // The kernel removes the routes with the last address, so the new address comes first.
    changes
        .extend((!addresses.contains(&config.address)).then_some(Change::AddAddress(config.address.into())));
    changes.extend(
        addresses.into_iter().filter(|ip| *ip != config.address).map(|ip| Change::RemoveAddress(ip.into())),
    );
    changes.extend(found.is_none_or(|(_, it)| !it.is_up).then_some(Change::SwitchOn));
    changes.extend(peers.difference(&routes).copied().map(Change::AddRoute));
    changes.extend(routes.difference(&peers).copied().map(Change::RemoveRoute));
    changes
}

/// The destination of a route to a single IPv4 address.
fn host_route(route: &Route) -> Option<Ipv4Addr> {
    route.message.attributes.iter().find_map(|attribute| match attribute {
        RouteAttribute::Destination(RouteAddress::Inet(to)) => {
            (route.message.header.destination_prefix_length == 32).then_some(*to)
        }
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use netlink_packet_route::route::RouteMessage;

    use super::*;
    use crate::observe::{Address, Interface};

    fn inner(node: u8) -> Ipv4Addr {
        Ipv4Addr::new(240, 0, 0, node)
    }

    fn config(peers: &[u8]) -> Config {
        let peer = |node: &u8| Peer { key: [*node; 32], address: inner(*node), endpoint: None };
        let peers = peers.iter().map(peer).collect();
        Config { key: PrivateKey::derive(b"identity"), port: 7461, address: inner(1), peers }
    }

    fn host_with_route_to(node: u8) -> ObservedHost {
        let address = Address { ip: inner(1).into(), prefix: 32, message: Default::default() };
        let name = "hmesh-abc".to_owned();
        let interface =
            Interface { name, mtu: 1420, is_up: true, addresses: vec![address], ..Interface::default() };
        let mut message = RouteMessage::default();
        message.header.destination_prefix_length = 32;
        message.attributes.push(RouteAttribute::Destination(RouteAddress::Inet(inner(node))));
        let routes = vec![Route { interface: 7, message }];
        ObservedHost { interfaces: [(7, interface)].into(), routes, ..ObservedHost::default() }
    }

    #[test]
    fn inner_address_ends_with_the_node_id() {
        assert_eq!(address(NodeId(258)), Some(Ipv4Addr::new(240, 0, 1, 2)));
        assert_eq!(address(NodeId(65_536)), None);
    }

    #[test]
    fn new_interface_is_up_before_it_gets_routes() {
        assert_eq!(
            changes("hmesh-abc", &config(&[2]), 1420, &ObservedHost::default()),
            [
                Change::SetMtu(1420),
                Change::AddAddress(inner(1).into()),
                Change::SwitchOn,
                Change::AddRoute(inner(2))
            ]
        );
    }

    #[test]
    fn existing_interface_gets_only_the_difference() {
        let host = host_with_route_to(2);
        assert_eq!(changes("hmesh-abc", &config(&[2]), 1420, &host), []);
        assert_eq!(
            changes("hmesh-abc", &config(&[3]), 1420, &host),
            [Change::AddRoute(inner(3)), Change::RemoveRoute(inner(2))]
        );
    }

    #[test]
    fn inner_address_on_another_interface_is_refused() {
        let mut host = host_with_route_to(2);
        assert!(check_overlap(&host).is_ok());
        host.interfaces.values_mut().for_each(|interface| interface.name = "eth0".to_owned());
        assert!(matches!(check_overlap(&host), Err(Error::Overlap { interface, .. }) if interface == "eth0"));
    }
}
