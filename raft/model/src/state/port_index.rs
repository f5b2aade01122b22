//! Finds a VM by the address, MAC or published port that it has.

use std::net::{IpAddr, Ipv4Addr};

use imbl::OrdMap;

use crate::records::port::{Mac, Port, Protocol};
use crate::values::id::{NetworkId, VmId};

/// VMs by the addresses, MACs and published ports of their ports. Derived from [`State::ports`](crate::State::ports),
/// so snapshots leave it out.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PortIndex {
    pub by_ip: OrdMap<(NetworkId, Ipv4Addr), VmId>,
    pub by_mac: OrdMap<Mac, VmId>,
    pub published: OrdMap<(Protocol, u16), VmId>,
    /// The single extra addresses, each with the MAC of an interface that may use it.
    pub extra: OrdMap<(NetworkId, IpAddr, Mac), VmId>,
    /// The MACs of extra addresses, each with the MAC of an interface that may use it.
    pub extra_macs: OrdMap<(Mac, Mac), VmId>,
}

impl PortIndex {
    /// The index of `ports`.
    pub fn of(ports: &OrdMap<VmId, Vec<Port>>) -> Self {
        let mut index = Self::default();
        ports.iter().for_each(|(vm, ports)| index.add(*vm, ports));
        index
    }

    /// The VMs that may use `ip` as an extra address.
    pub fn sharers_of(&self, network: NetworkId, ip: IpAddr) -> impl Iterator<Item = &VmId> {
        self.extra.range((network, ip, Mac([0; 6]))..=(network, ip, Mac([0xff; 6]))).map(|(_, vm)| vm)
    }

    /// The VMs that may use `mac` with an extra address.
    pub fn sharers_of_mac(&self, mac: Mac) -> impl Iterator<Item = &VmId> {
        self.extra_macs.range((mac, Mac([0; 6]))..=(mac, Mac([0xff; 6]))).map(|(_, vm)| vm)
    }

    pub(crate) fn add(&mut self, vm: VmId, ports: &[Port]) {
        for port in ports {
            self.by_mac.insert(port.mac, vm);
            self.extra.extend(extra_keys(port).map(|key| (key, vm)));
            self.extra_macs.extend(extra_mac_keys(port).map(|key| (key, vm)));
            if let Some(ip) = port.ip {
                self.by_ip.insert((port.network, ip), vm);
            }
            for publish in &port.publish {
                self.published.insert((publish.protocol, publish.node_port), vm);
            }
        }
    }

    pub(crate) fn remove(&mut self, ports: &[Port]) {
        for port in ports {
            self.by_mac.remove(&port.mac);
            for key in extra_mac_keys(port) {
                self.extra_macs.remove(&key);
            }
            for key in extra_keys(port) {
                self.extra.remove(&key);
            }
            if let Some(ip) = port.ip {
                self.by_ip.remove(&(port.network, ip));
            }
            for publish in &port.publish {
                self.published.remove(&(publish.protocol, publish.node_port));
            }
        }
    }
}

fn extra_keys(port: &Port) -> impl Iterator<Item = (NetworkId, IpAddr, Mac)> {
    port.options.extra_addresses.iter().filter_map(|extra| Some((port.network, extra.single()?, port.mac)))
}

fn extra_mac_keys(port: &Port) -> impl Iterator<Item = (Mac, Mac)> {
    port.options.extra_addresses.iter().filter_map(|extra| Some((extra.mac?, port.mac)))
}
