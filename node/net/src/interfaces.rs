//! Describes the host's own interfaces, so that a node can check a new network against every host of the cluster.

use std::io;

use ipnet::IpNet;

use crate::bridge_config;
use crate::managers::{Manager, Managers};
use crate::names::{BRIDGES, Scope};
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
