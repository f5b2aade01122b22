//! The DHCP leases for the guests of each bridge.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};

use crate::desired::{DesiredState, Kind, Network};
use crate::dhcp::{Lease, Leases, Server};
use crate::host::HostPlan;
use crate::names::Scope;

/// The leases of each bridge on which Holm answers. `of_host` are the host's resolvers that guests can reach.
pub fn leases(
    scope: Scope,
    wanted: &DesiredState,
    host: &HostPlan,
    of_host: &[Ipv4Addr],
) -> BTreeMap<String, Leases> {
    let mut all: BTreeMap<String, Leases> = BTreeMap::new();
    for network in &wanted.networks {
        let Some(server) = server(scope, network, host, of_host) else { continue };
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

fn server(scope: Scope, network: &Network, host: &HostPlan, of_host: &[Ipv4Addr]) -> Option<Server> {
    match &network.kind {
        Kind::Nat { .. } => {
            let gateway = network.gateway()?;
            let bridge = scope.bridge(network.number);
            let mtu = u16::try_from(host.observed.devices.get(&bridge)?.mtu).unwrap_or(u16::MAX);
            Some(Server {
                bridge,
                ip: gateway,
                mac: network.gateway_mac(),
                mtu,
                // Guests choose freely among several resolvers, and only the gateway has the names of VMs.
                resolvers: vec![gateway],
                domain: network.domain.clone(),
            })
        }
        Kind::Lan(lan) => {
            let place = host.lans.get(lan)?;
            let ip = match place.address {
                Some(IpAddr::V4(ip)) => ip,
                // Guests that cannot renew a lease end up asking all servers by broadcast.
                _ => NOBODY,
            };
            let own = network.resolvers.iter().filter_map(|resolver| match resolver {
                IpAddr::V4(ip) => Some(*ip),
                IpAddr::V6(_) => None,
            });
            Some(Server {
                bridge: place.bridge.clone(),
                ip,
                mac: place.mac,
                mtu: u16::try_from(place.mtu).unwrap_or(u16::MAX),
                resolvers: if network.resolvers.is_empty() { of_host.to_vec() } else { own.collect() },
                domain: network.domain.clone(),
            })
        }
    }
}

/// Server address for a LAN on which this host has no address: it exists on no network.
const NOBODY: Ipv4Addr = Ipv4Addr::new(192, 0, 0, 8);
