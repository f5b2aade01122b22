//! Observes this host: the devices of one daemon, and the other interfaces, addresses and routes that affect them.

mod links;
mod neighbours;

use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;

use ipnet::IpNet;
use netlink_packet_route::address::{AddressAttribute, AddressMessage};
use netlink_packet_route::link::LinkMessage;
use netlink_packet_route::route::{RouteAddress, RouteAttribute, RouteMessage};
use netlink_packet_route::{AddressFamily, RouteNetlinkMessage};

use self::links::link_of;
pub use self::links::port_settings;
use self::neighbours::{guests, neighbours};
use crate::desired::Mac;
use crate::devices::{Bridge, Devices, Kind};
use crate::managers::Manager;
use crate::names::Scope;
use crate::netlink::Netlink;
use crate::perform::shared_metric;
use crate::settings;

/// The observed state of the host.
#[derive(Clone, Debug, Default)]
pub struct ObservedHost {
    /// Devices that this daemon made.
    pub devices: Devices,
    /// All interfaces, by number.
    pub interfaces: BTreeMap<u32, Interface>,
    pub routes: Vec<Route>,
}

/// An interface of the host.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Interface {
    pub name: String,
    pub mac: Mac,
    pub mtu: u32,
    pub is_up: bool,
    pub has_carrier: bool,
    pub far_end: FarEnd,
    pub is_bridge: bool,
    /// Number of the bridge or bond that the interface belongs to.
    pub bridge: Option<u32>,
    /// The VLAN of this interface, and the number of the interface that carries it.
    pub vlan: Option<(u16, u32)>,
    /// The VXLAN id, if the interface is a tunnel on the same UDP port as Holm's.
    pub vxlan_id: Option<u32>,
    pub addresses: Vec<Address>,
    /// The program that configures the interface; see [`Managers::mark`](crate::managers::Managers::mark).
    pub manager: Option<Manager>,
}

/// The receiver of the frames that an interface sends.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum FarEnd {
    /// A cable, possibly through other interfaces.
    #[default]
    Cable,
    Veth,
    /// The process that has the tap open.
    Process,
}

/// An address of an interface.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Address {
    pub ip: IpAddr,
    pub prefix: u8,
    /// The address in the kernel's form, for adding it to another interface.
    pub message: AddressMessage,
}

/// A route of the main table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Route {
    pub interface: u32,
    /// The route in the kernel's form, for sending it through another interface.
    pub message: RouteMessage,
}

impl ObservedHost {
    /// Whether another program's tunnel has this VXLAN id on Holm's UDP port.
    pub fn has_foreign_tunnel(&self, id: u32) -> bool {
        let mut tunnels = self.interfaces.values().filter(|interface| interface.vxlan_id == Some(id));
        tunnels.any(|tunnel| !self.devices.contains_key(&tunnel.name))
    }

    /// The interface that has `address`.
    pub fn interface_with(&self, address: IpAddr) -> Option<&Interface> {
        self.interfaces.values().find(|interface| interface.addresses.iter().any(|has| has.ip == address))
    }

    /// The interface called `name`, with its number.
    pub fn named(&self, name: &str) -> Option<(u32, &Interface)> {
        let mut interfaces = self.interfaces.iter();
        interfaces
            .find(|(_, interface)| interface.name == name)
            .map(|(number, interface)| (*number, interface))
    }
}

/// Observes the host.
///
/// # Errors
/// When the kernel refuses a query.
pub fn observe(netlink: &mut Netlink, scope: Scope) -> io::Result<ObservedHost> {
    let mut observed = ObservedHost::default();
    let (mut bridges, mut under) = (BTreeMap::new(), BTreeMap::new());
    for message in netlink.list(RouteNetlinkMessage::GetLink(LinkMessage::default()))? {
        let RouteNetlinkMessage::NewLink(link) = message else { continue };
        let (interface, device) = link_of(&link);
        if let (true, Some(device)) = (scope.owns(&interface.name), device) {
            bridges.insert(interface.name.clone(), interface.bridge);
            under.extend(interface.vlan.map(|(_, number)| (interface.name.clone(), number)));
            observed.devices.insert(interface.name.clone(), device);
        }
        observed.interfaces.insert(link.header.index, interface);
    }
    let name_of = |interfaces: &BTreeMap<u32, Interface>, number| {
        interfaces.get(&number).map(|interface: &Interface| interface.name.clone())
    };
    for (name, bridge) in bridges {
        let bridge = bridge.and_then(|number| name_of(&observed.interfaces, number));
        if let Some(device) = observed.devices.get_mut(&name) {
            device.bridge = bridge;
            if let Kind::Vlan { over, .. } = &mut device.kind {
                let number = under.get(&name).copied();
                *over = number.and_then(|number| name_of(&observed.interfaces, number)).unwrap_or_default();
            }
        }
    }
    addresses(netlink, &mut observed)?;
    routes(netlink, &mut observed)?;
    if !observed.devices.is_empty() {
        neighbours(netlink, &mut observed)?;
    }
    if observed.devices.values().any(|device| matches!(device.kind, Kind::Tunnel(_))) {
        guests(netlink, &mut observed)?;
    }
    for (name, device) in &mut observed.devices {
        if let Kind::Bridge(bridge) = &mut device.kind {
            bridge.is_router = settings::is_router(name);
            bridge.is_ipv6_router = settings::ipv6::is_router(name);
        }
    }
    Ok(observed)
}

fn attribute<'a, T, R>(attributes: &'a [T], find: impl Fn(&'a T) -> Option<R>) -> Option<R> {
    attributes.iter().find_map(find)
}

fn addresses(netlink: &mut Netlink, observed: &mut ObservedHost) -> io::Result<()> {
    for message in netlink.list(RouteNetlinkMessage::GetAddress(AddressMessage::default()))? {
        let RouteNetlinkMessage::NewAddress(address) = message else { continue };
        let of = |wanted_local: bool| {
            attribute(&address.attributes, |one| match one {
                AddressAttribute::Local(ip) if wanted_local => Some(*ip),
                AddressAttribute::Address(ip) if !wanted_local => Some(*ip),
                _ => None,
            })
        };
        // `Address` is the address of the peer on a point-to-point link.
        let Some(ip) = of(true).or(of(false)) else { continue };
        let Some(interface) = observed.interfaces.get_mut(&address.header.index) else { continue };
        // The bridge of a VLAN can have further IPv6 addresses from the site's routers.
        let is_like_gateway = match ip {
            IpAddr::V4(_) => true,
            IpAddr::V6(ip) => ip.is_unicast_link_local() || address.header.prefix_len == 128,
        };
        if let Some(bridge) = bridge_of(&mut observed.devices, &interface.name).filter(|_| is_like_gateway) {
            bridge.addresses.insert(ip);
        }
        interface.addresses.push(Address { ip, prefix: address.header.prefix_len, message: address });
    }
    Ok(())
}

fn bridge_of<'a>(devices: &'a mut Devices, name: &str) -> Option<&'a mut Bridge> {
    match &mut devices.get_mut(name)?.kind {
        Kind::Bridge(bridge) => Some(bridge),
        _ => None,
    }
}

fn routes(netlink: &mut Netlink, observed: &mut ObservedHost) -> io::Result<()> {
    const MAIN: u8 = 254;
    for family in [AddressFamily::Inet, AddressFamily::Inet6] {
        let mut question = RouteMessage::default();
        question.header.address_family = family;
        for message in netlink.list(RouteNetlinkMessage::GetRoute(question))? {
            let RouteNetlinkMessage::NewRoute(route) = message else { continue };
            let interface = attribute(&route.attributes, |one| match one {
                RouteAttribute::Oif(interface) => Some(*interface),
                _ => None,
            });
            let Some(interface) = interface.filter(|_| route.header.table == MAIN) else { continue };
            let to = attribute(&route.attributes, |one| match one {
                RouteAttribute::Destination(RouteAddress::Inet(to)) => Some(IpAddr::V4(*to)),
                RouteAttribute::Destination(RouteAddress::Inet6(to)) => Some(IpAddr::V6(*to)),
                _ => None,
            });
            let to = to.and_then(|to| IpNet::new(to, route.header.destination_prefix_length).ok());
            let is_shared = route.attributes.contains(&RouteAttribute::Priority(shared_metric(interface)));
            let name = observed.interfaces.get(&interface).map_or("", |interface| &interface.name);
            match (bridge_of(&mut observed.devices, name), to) {
                (Some(bridge), Some(to)) if is_shared => {
                    bridge.shared_routes.insert(to);
                }
                (Some(bridge), Some(IpNet::V4(to))) if to.prefix_len() == 32 => {
                    bridge.routes.insert(to.addr());
                }
                _ => {}
            }
            observed.routes.push(Route { interface, message: route });
        }
    }
    Ok(())
}
