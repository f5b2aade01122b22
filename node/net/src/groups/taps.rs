//! The interfaces with security groups, and sets of their taps.

use std::collections::BTreeSet;
use std::net::IpAddr;

use super::arrivals::Arrivals;
use super::packet::{Side, VERSIONS, is_in, version_name};
use crate::desired::{DesiredState, Kind, Network, Port};
use crate::names::{Scope, tap_name};
use crate::nft::ruleset::Ruleset;
use crate::nft::table::{Type, interface, joined};
use crate::rules::addresses::{Version, octets};
use crate::rules::matching::Rule;

/// An interface with security groups on this node.
pub struct Filtered<'a> {
    pub network: &'a Network,
    pub port: &'a Port,
    pub tap: String,
}

/// The names of the sets that describe the filtered taps.
pub struct Taps {
    pub all: String,
    pub on_lan: String,
    pub migrated: String,
    pub arriving: String,
    gateways: [String; 2],
}

pub fn filtered(scope: Scope, wanted: &DesiredState) -> Vec<Filtered<'_>> {
    let ports =
        wanted.networks.iter().flat_map(|network| network.ports.iter().map(move |port| (network, port)));
    let ports = ports.filter(|(_, port)| !port.options.groups.is_empty());
    ports
        .map(|(network, port)| Filtered { network, port, tap: tap_name(scope, port.vm, port.index) })
        .collect()
}

impl Filtered<'_> {
    pub fn key(&self) -> [u8; 16] {
        interface(&self.tap)
    }

    fn is_nat(&self) -> bool {
        matches!(self.network.kind, Kind::Nat { .. })
    }

    /// The addresses of the guest and of its gateway, on a `nat` network.
    pub fn guest_and_gateway(&self, version: Version) -> Option<(IpAddr, IpAddr)> {
        let is_wanted = |ip: &IpAddr| self.is_nat() && Version::of(*ip) == version;
        let guest = self.network.addresses_of(self.port.mac, self.port.ip).find(is_wanted);
        guest.zip(self.network.gateway_addresses().find(is_wanted))
    }
}

impl Taps {
    pub fn add(
        table: &mut Ruleset,
        filtered: &[Filtered<'_>],
        leaving: &BTreeSet<String>,
        arrivals: &Arrivals,
    ) -> Self {
        let all = filtered.iter().map(|it| &it.tap).chain(leaving).map(|tap| interface(tap).to_vec());
        let gateways = VERSIONS.map(|version| {
            let elements = filtered.iter().filter_map(|it| {
                Some(joined([
                    &it.key(),
                    &it.network.gateway_mac(),
                    &octets(it.guest_and_gateway(version)?.1),
                ]))
            });
            let label = format!("{}_gateways", version_name(version));
            table.add_set(&label, &[Type::Interface, Type::Mac, version.kind()], elements)
        });
        Self {
            all: table.add_set("filtered", &[Type::Interface], all),
            on_lan: add_set(table, "on_lan", filtered.iter().filter(|it| !it.is_nat())),
            migrated: add_set(table, "migrated", filtered.iter().filter(|it| it.port.has_migrated)),
            arriving: add_set(table, "arriving", filtered.iter().filter(|it| arrivals.contains(&it.tap))),
            gateways,
        }
    }

    /// Whether the other end is the gateway of the guest's `nat` network.
    pub fn is_gateway(&self, side: Side, version: Version) -> Rule {
        is_in(&[side.tap(), side.peer_mac(), side.peer(version)], &self.gateways[version.pick(0, 1)])
    }
}

pub fn add_set<'a>(table: &mut Ruleset, label: &str, taps: impl Iterator<Item = &'a Filtered<'a>>) -> String {
    table.add_set(label, &[Type::Interface], taps.map(|it| it.key().to_vec()))
}
