//! Describes the host's own interfaces, so that a node can check a new network against every host of the cluster.

use std::collections::BTreeSet;
use std::io;
use std::net::{IpAddr, Ipv6Addr};

use ipnet::IpNet;
use netlink_packet_route::RouteNetlinkMessage;
use netlink_packet_route::address::{AddressAttribute, AddressHeaderFlags, AddressMessage, AddressScope};

use crate::bridge_config;
use crate::managers::{Manager, Managers};
use crate::names::{BRIDGES, MESHES, Scope};
use crate::netlink::Netlink;
use crate::observe::observe;

/// An interface of the host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostInterface {
    pub name: String,
    pub addresses: Vec<IpNet>,
    pub manager: Option<Manager>,
    /// Instructions for putting the interface into a bridge, if its manager has to do that before guests can use it.
    pub bridge_config: Option<String>,
    /// For a VLAN interface: its VLAN, and the interface that carries it.
    pub vlan: Option<(u16, String)>,
}

/// The interfaces that have an address or a manager, except the gateways of Holm's own networks.
///
/// # Errors
/// When the kernel refuses a query.
pub fn list(managers: &Managers) -> io::Result<Vec<HostInterface>> {
    // The scope selects the devices of one daemon, which are not used here.
    let mut observed = observe(&mut Netlink::open()?, Scope::of("".as_ref()))?;
    managers.mark(&mut observed);
    let interfaces = observed.interfaces.iter().filter(|(_, interface)| {
        !interface.name.starts_with(BRIDGES)
            && (interface.manager.is_some() || !interface.addresses.is_empty())
    });
    let described = interfaces.map(|(index, interface)| HostInterface {
        name: interface.name.clone(),
        addresses: interface.addresses.iter().filter_map(|it| IpNet::new(it.ip, it.prefix).ok()).collect(),
        manager: interface.manager,
        bridge_config: bridge_config::for_interface(managers, &observed, *index),
        vlan: interface.vlan.and_then(|(id, over)| Some((id, observed.interfaces.get(&over)?.name.clone()))),
    });
    Ok(described.collect())
}

/// The addresses at which other machines may reach this host, except those of Holm's gateways and meshes.
///
/// # Errors
/// When the kernel refuses a query.
pub fn routable_addresses() -> io::Result<BTreeSet<IpAddr>> {
    let own = nix::ifaddrs::getifaddrs()?
        .filter(|it| ![BRIDGES, MESHES].iter().any(|of| it.interface_name.starts_with(of)));
    let addresses = own.filter_map(|interface| {
        let address = interface.address?;
        let ipv4 = address.as_sockaddr_in().map(|it| IpAddr::from(it.ip()));
        ipv4.or_else(|| {
            Some(address.as_sockaddr_in6()?.ip()).filter(|ip| !ip.is_unicast_link_local()).map(IpAddr::from)
        })
    });
    Ok(addresses.filter(|ip| !ip.is_loopback()).collect())
}

/// A lasting, routable IPv6 address of the interface that has the address `own`. A static one is preferred.
///
/// # Errors
/// When the kernel refuses a query.
pub fn ipv6_address(own: IpAddr) -> io::Result<Option<Ipv6Addr>> {
    let listed = Netlink::open()?.list(RouteNetlinkMessage::GetAddress(AddressMessage::default()))?;
    let mut addresses = listed.iter().filter_map(|message| {
        let RouteNetlinkMessage::NewAddress(address) = message else { return None };
        address.attributes.iter().find_map(|attribute| match attribute {
            AddressAttribute::Address(ip) => Some((*ip, &address.header)),
            _ => None,
        })
    });
    let all = addresses.clone();
    let Some((_, of_own)) = addresses.find(|(ip, _)| *ip == own) else { return Ok(None) };
    // For IPv6, `Secondary` marks the temporary addresses of the privacy extensions.
    let passing =
        AddressHeaderFlags::Secondary | AddressHeaderFlags::Deprecated | AddressHeaderFlags::Tentative;
    let lasting = all.filter_map(|(ip, header)| {
        let IpAddr::V6(ip) = ip else { return None };
        let fits = header.index == of_own.index
            && header.scope == AddressScope::Universe
            && !header.flags.intersects(passing);
        fits.then_some((!header.flags.contains(AddressHeaderFlags::Permanent), ip))
    });
    Ok(lasting.min().map(|(_, ip)| ip))
}
