//! Selects the names that each guest may resolve: those of its own project, on the networks of its VM.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use holm_model::VmId;

use super::zone::Zone;
use crate::desired::{DesiredState, Kind, Network, Port};
use crate::resolvers::Resolvers;

/// Like the C library, the gateway uses only the first resolvers of the host.
const HOST_RESOLVERS_MAX: usize = 3;

/// The data of the DNS server of one `nat` network.
#[derive(Debug, PartialEq, Eq)]
pub struct Directory {
    pub gateway: Ipv4Addr,
    /// Empty for those of the host.
    resolvers: Vec<IpAddr>,
    /// The zones of each guest on this node, beginning with that of this network.
    guests: BTreeMap<IpAddr, Vec<Arc<Zone>>>,
    /// The zone without VMs for all other addresses, such as those behind a guest that is a router.
    of_others: [Arc<Zone>; 1],
}

impl Directory {
    pub(super) fn has_guest(&self, address: IpAddr) -> bool {
        self.guests.contains_key(&address)
    }

    pub(super) fn zones_of(&self, address: IpAddr) -> &[Arc<Zone>] {
        self.guests.get(&address).map_or(&self.of_others, Vec::as_slice)
    }

    /// The servers to which queries are forwarded.
    pub(super) fn resolvers(&self, of_host: &Resolvers) -> Vec<IpAddr> {
        if !self.resolvers.is_empty() {
            return self.resolvers.clone();
        }
        let others = of_host.of_host().into_iter().filter(|resolver| *resolver != self.gateway);
        others.take(HOST_RESOLVERS_MAX).collect()
    }
}

/// The directory of each `nat` network, by the network's number.
pub fn directories(wanted: &DesiredState) -> BTreeMap<u16, Directory> {
    let mut zones: BTreeMap<(u16, &str), Arc<Zone>> = BTreeMap::new();
    let mut zones_of_vm: BTreeMap<VmId, Vec<(u16, Arc<Zone>)>> = BTreeMap::new();
    for network in &wanted.networks {
        for port in &network.ports {
            let zone = zones.entry((network.number, &port.project));
            let zone = zone.or_insert_with(|| Arc::new(Zone::new(network, Some(&port.project))));
            zones_of_vm.entry(port.vm).or_default().push((network.number, Arc::clone(zone)));
        }
    }
    let directory = |network: &Network| {
        let guest = |port: &Port| {
            let mut zones = zones_of_vm.get(&port.vm)?.clone();
            zones.sort_by_key(|(number, _)| (*number != network.number, *number));
            Some((port.ip?.into(), zones.into_iter().map(|(_, zone)| zone).collect()))
        };
        Some(Directory {
            gateway: network.gateway()?,
            resolvers: network.resolvers.clone(),
            guests: network.ports.iter().filter_map(guest).collect(),
            of_others: [Arc::new(Zone::new(network, None))],
        })
    };
    let nat = wanted.networks.iter().filter(|network| matches!(network.kind, Kind::Nat { .. }));
    nat.filter_map(|network| Some((network.number, directory(network)?))).collect()
}
