//! The host as the node last saw it with its addresses, and the choice of a new address from that.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::path::Path;

use holm_node_base::health::HostAddress;
use holm_vmm::durable::{self, Sync};
use serde::{Deserialize, Serialize};

use super::hardware::Hardware;

/// The file in the data directory.
pub const FILE: &str = "host.json";

/// The new address for each old one.
pub type Moves = BTreeMap<IpAddr, IpAddr>;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    pub hardware: Hardware,
    /// The interface of each address of the node, and of the other addresses on those interfaces.
    pub interfaces: BTreeMap<IpAddr, String>,
    /// The latest change, until it has been reported.
    pub moves: Moves,
}

impl Record {
    /// Empty if it cannot be read, and then no hardware matches it.
    pub fn read(data_dir: &Path) -> Self {
        durable::read_json(&data_dir.join(FILE)).ok().flatten().unwrap_or_default()
    }

    pub fn write(&self, data_dir: &Path) -> std::io::Result<()> {
        durable::write_json(&data_dir.join(FILE), self, Sync::Yes)
    }

    /// Records another address only if the host had it `earlier` too, because a new lease can overlap with the old one.
    pub fn set_interfaces(&mut self, own: &BTreeSet<IpAddr>, here: &[HostAddress], earlier: &[HostAddress]) {
        let is_lasting = |it: &&HostAddress| {
            self.interfaces.is_empty()
                || self.interfaces.contains_key(&it.address)
                || own.contains(&it.address)
                || earlier.contains(it)
        };
        let is_used = |name: &str| here.iter().any(|it| it.interface == name && own.contains(&it.address));
        let used = here.iter().filter(|it| is_used(&it.interface)).filter(is_lasting);
        self.interfaces = used.map(|it| (it.address, it.interface.clone())).collect();
    }

    /// A new network card can have another name. It takes the place of an interface that has no IPv4 address any more.
    pub fn follow_card(&mut self, missing: &BTreeSet<IpAddr>, here: &[HostAddress], new: &str) {
        for (address, interface) in &mut self.interfaces {
            if missing.contains(address)
                && !here.iter().any(|it| it.interface == *interface && it.address.is_ipv4())
            {
                new.clone_into(interface);
            }
        }
    }

    /// An address is replaced only by the single new IPv4 address of its interface. Others can belong to another network.
    pub fn replacements(&self, missing: &BTreeSet<IpAddr>, here: &[HostAddress]) -> Moves {
        let replacement = |old: &IpAddr| {
            let interface = self.interfaces.get(old).filter(|_| old.is_ipv4())?;
            let mut new = here.iter().filter(|it| {
                it.interface == *interface
                    && !self.interfaces.contains_key(&it.address)
                    && matches!(it.address, IpAddr::V4(address) if !address.is_link_local())
            });
            new.next().filter(|_| new.next().is_none()).map(|new| (*old, new.address))
        };
        missing.iter().filter_map(replacement).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn host(addresses: &str) -> Vec<HostAddress> {
        let one = |(interface, address): (&str, &str)| HostAddress {
            interface: interface.to_owned(),
            address: address.parse().unwrap(),
            is_up: true,
            has_carrier: true,
        };
        addresses.split(' ').filter_map(|it| it.split_once('=')).map(one).collect()
    }

    #[test]
    fn only_the_single_new_address_of_the_interface_is_taken() {
        let (own, mut record) = ([IpAddr::from([10, 0, 0, 1])].into(), Record::default());
        record.set_interfaces(&own, &host("eth0=10.0.0.1"), &[]);
        record.set_interfaces(
            &own,
            &host("eth0=10.0.0.1 eth0=10.9.0.1 eth0=10.1.0.7"),
            &host("eth0=10.9.0.1"),
        );
        for (here, expected) in [
            ("eth0=10.9.0.1 eth0=10.1.0.7 eth0=fd00::1 eth1=10.2.0.1", "10.1.0.7"),
            ("eth0=10.9.0.1 eth0=169.254.3.4 eth1=10.2.0.1", ""),
            ("eth0=10.1.0.7 eth0=10.1.0.8", ""),
        ] {
            let moves = record.replacements(&own, &host(here));
            assert_eq!(moves.values().map(IpAddr::to_string).collect::<String>(), expected, "{here}");
        }
    }
}
