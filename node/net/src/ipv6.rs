//! What a host needs to route IPv6 for guests: the conditions for it, and the switch that all its daemons share.

use std::io;
use std::net::IpAddr;

use ipnet::{IpNet, Ipv6Net};

use crate::desired::{DesiredState, Network};
use crate::devices::{Kind, Underlay};
use crate::host::replace_named;
use crate::names::{BRIDGES, Scope, is_routing_table};
use crate::nft::Nftables;
use crate::nft::table::{Family, Table};
use crate::observe::ObservedHost;
use crate::problems::Problem;
use crate::rules::routing_table;
use crate::settings::ipv6::{self as settings, Forwarding};

/// The kernel removes IPv6 from an interface with a smaller MTU.
const SMALLEST_MTU: u32 = 1280;

/// Removes the IPv6 subnets that this host cannot serve, and returns the number of each such network with the reason.
/// The networks keep working with IPv4.
pub fn remove_unavailable(
    scope: Scope,
    wanted: &mut DesiredState,
    underlay: Underlay,
    observed: &ObservedHost,
) -> Vec<(u16, Problem)> {
    let is_enabled = settings::is_enabled();
    wanted.published_elsewhere.retain(|far| is_enabled || far.node.is_ipv4());
    let remove = |network: &mut Network| {
        let (subnet, mtu) = (network.subnet6?, underlay.guest_mtu(network));
        let cause = if !is_enabled {
            "IPv6 is disabled on the host. Enable it, or turn off IPv6 for the network".to_owned()
        } else if mtu < SMALLEST_MTU {
            format!("its MTU is {mtu}, and IPv6 needs {SMALLEST_MTU}. Raise the MTU between the nodes")
        } else {
            let (interface, address) = overlap(&scope.bridge(network.number), subnet, observed)?;
            format!("{subnet} overlaps {address} on {interface}. Give the network another IPv6 subnet")
        };
        network.subnet6 = None;
        let message = format!("network {} has no IPv6 on this node, because {cause}", network.name);
        Some((network.number, Problem::Other { message }))
    };
    wanted.networks.iter_mut().filter_map(remove).collect()
}

/// An address of the host that conflicts with the subnet, and its interface. A subnet that the bridge serves stays.
fn overlap<'a>(bridge: &str, subnet: Ipv6Net, observed: &'a ObservedHost) -> Option<(&'a str, IpNet)> {
    let subnet = IpNet::V6(subnet);
    if let Some(Kind::Bridge(bridge)) = observed.devices.get(bridge).map(|device| &device.kind)
        && bridge.addresses.iter().any(|ip: &IpAddr| subnet.contains(ip))
    {
        return None;
    }
    let mut foreign = observed.interfaces.values().filter(|interface| !interface.name.starts_with(BRIDGES));
    foreign.find_map(|interface| {
        let mut addresses = interface.addresses.iter().filter_map(|has| IpNet::new(has.ip, has.prefix).ok());
        let found = addresses.find(|has| has.contains(&subnet) || subnet.contains(&has.addr()))?;
        Some((interface.name.as_str(), found))
    })
}

/// This daemon's need for IPv6 forwarding. A daemon has its routing table exactly while it needs forwarding, so the last
/// daemon of a host can tell that it has to switch forwarding off.
#[derive(Debug)]
pub struct Routing(Option<Table>);

impl Routing {
    pub(crate) fn of(scope: Scope, wanted: &DesiredState, observed: &ObservedHost) -> Self {
        Self(wanted.routes_ipv6().then(|| {
            let is_only_for_holm = settings::forwarding() != Forwarding::ForOthers;
            let closed = observed.interfaces.values().filter(|interface| {
                is_only_for_holm && interface.bridge.is_none() && !interface.name.starts_with(BRIDGES)
            });
            routing_table(scope, closed)
        }))
    }

    /// Switches forwarding on or off. The table exists for as long as this daemon keeps forwarding on.
    pub(crate) fn apply(&self, scope: Scope) -> io::Result<()> {
        let name = scope.routing_table();
        if let Some(table) = &self.0 {
            replace_named(&name, &[Family::Ipv6], std::slice::from_ref(table))?;
            return settings::forward(true);
        }
        let mut users = Nftables::table_names(Family::Ipv6)?;
        users.retain(|table| is_routing_table(table));
        if users.iter().all(|table| *table == name) {
            settings::forward(false)?;
        }
        if users.contains(&name) { replace_named(&name, &[Family::Ipv6], &[]) } else { Ok(()) }
    }
}
