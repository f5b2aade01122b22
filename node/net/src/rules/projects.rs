//! Separates the projects of one network. The sender's node checks where a frame goes, before any address is translated, so
//! published ports stay open. The receiver's node drops only the frames that reach a guest without being addressed to it.

use super::addresses::{Version, in_subnet, octets};
use super::matching::{DROP, REGISTER, Rule, compare, load, rule};
use super::sources::{IPV4, IPV6, MACS, ether_type, set, tap_key};
use crate::desired::{DesiredState, Network, Peers};
use crate::names::Scope;
use crate::nft::expression::{Expression, Header, Meta, Register};
use crate::nft::table::{Set, Type};

/// The additions to the table for frames.
#[derive(Default)]
pub struct Separation {
    pub sets: Vec<Set>,
    pub from_guests: Vec<Rule>,
    pub to_guests: Vec<Rule>,
}

impl Separation {
    pub fn of(scope: Scope, wanted: &DesiredState) -> Self {
        let mut separation = Self::default();
        for (network, isolation) in wanted.isolated_networks() {
            for (place, (project, peers)) in isolation.peers.iter().enumerate() {
                let taps = network
                    .ports
                    .iter()
                    .filter(|port| port.project == *project)
                    .map(|port| tap_key(scope, port));
                separation.add(network, &format!("project_{}_{place}", network.number), taps, peers);
            }
        }
        separation
    }

    fn add(&mut self, network: &Network, name: &str, taps: impl Iterator<Item = Vec<u8>>, peers: &Peers) {
        let named = |part: &str| format!("{name}_{part}");
        let find = |part: &str, is_inverted| Expression::Find { set: named(part), is_inverted };
        let gateway = network.gateway_mac();
        self.sets.push(set(named("taps"), &[Type::Interface], taps));
        self.sets.push(set(
            named("macs"),
            &[Type::Mac],
            peers.macs.iter().chain([&gateway]).map(|mac| mac.to_vec()),
        ));
        let [from, to] = [Meta::InterfaceIn, Meta::InterfaceOut]
            .map(|key| [Expression::Meta { key, to: REGISTER }, find("taps", false)]);
        let is_foreign = |offset| [load(Header::Link, offset, 6), find("macs", true)];
        let is_unicast =
            [load(Header::Link, 0, 1), Expression::Mask { register: REGISTER, mask: vec![1] }, compare(&[0])];
        self.from_guests.push(rule([&from, &is_unicast, &is_foreign(0), &DROP]));
        // The gateway would route a packet back into the network.
        for subnet in network.subnets() {
            let version = Version::of(subnet.addr());
            let part = version.pick("addresses", "addresses6");
            let addresses = peers.addresses.iter().copied().chain(network.gateway_addresses());
            let addresses = addresses.filter(|ip| Version::of(*ip) == version).map(octets);
            self.sets.push(set(named(part), &[version.kind()], addresses));
            self.from_guests.push(rule([
                &from,
                &[load(Header::Link, 0, 6), compare(&gateway)],
                &ether_type(version.pick(IPV4, IPV6)),
                &in_subnet(version.destination(), subnet, true),
                &[load(Header::Network, version.destination(), version.length()), find(part, true)],
                &DROP,
            ]));
        }
        // With `br_netfilter`, a frame to a published port keeps the MAC of its sender.
        let is_for_another = [
            Expression::Meta { key: Meta::InterfaceOut, to: REGISTER },
            Expression::Payload { header: Header::Link, offset: 0, length: 6, to: Register(4) },
            Expression::Find { set: MACS.to_owned(), is_inverted: true },
        ];
        self.to_guests.push(rule([&to, &is_foreign(6), &is_for_another, &DROP]));
    }
}
