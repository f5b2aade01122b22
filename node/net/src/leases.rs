//! The DHCP leases for the guests of each bridge.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};

use crate::desired::{DesiredState, Kind, Network};
use crate::dhcp::{Lease, Leases, Server};
use crate::lan::Lans;
use crate::names::Scope;

/// The leases of each bridge on which Holm answers.
pub fn leases(
    scope: Scope,
    wanted: &DesiredState,
    mtu: u16,
    resolvers: &[Ipv4Addr],
    lans: &Lans,
) -> BTreeMap<String, Leases> {
    let mut all: BTreeMap<String, Leases> = BTreeMap::new();
    for network in &wanted.networks {
        let Some(server) = server(scope, network, mtu, resolvers, lans) else { continue };
        let Some(subnet) = network.subnet() else { continue };
        let leases = network.ports.iter().filter_map(|port| {
            let host_name = port.host_name.clone();
            let gateway = network.gateway();
            Some((port.mac, Lease { ip: port.ip?, subnet, gateway, host_name, server: server.clone() }))
        });
        // Several networks may be on one LAN.
        all.entry(server.bridge.clone()).or_default().extend(leases);
    }
    // A bridge that only relays connections needs no servers.
    all.retain(|_, leases| !leases.is_empty());
    all
}

fn server(scope: Scope, network: &Network, mtu: u16, resolvers: &[Ipv4Addr], lans: &Lans) -> Option<Server> {
    match &network.kind {
        Kind::Nat { .. } => {
            let gateway = network.gateway()?;
            Some(Server {
                bridge: scope.bridge(network.number),
                ip: gateway,
                mac: network.gateway_mac(),
                mtu,
                // The gateway comes first; the others answer while the daemon is down.
                resolvers: [gateway].into_iter().chain(resolvers.iter().copied()).collect(),
                answers_names: true,
            })
        }
        Kind::Lan(lan) => {
            let place = lans.get(lan)?;
            let ip = match place.address {
                Some(IpAddr::V4(ip)) => ip,
                // Guests that cannot renew a lease end up asking all servers by broadcast.
                _ => NOBODY,
            };
            Some(Server {
                bridge: place.bridge.clone(),
                ip,
                mac: place.mac,
                mtu: u16::try_from(place.mtu).unwrap_or(u16::MAX),
                resolvers: resolvers.to_vec(),
                answers_names: false,
            })
        }
    }
}

/// Server address for a LAN on which this host has no address: it exists on no network.
const NOBODY: Ipv4Addr = Ipv4Addr::new(192, 0, 0, 8);
