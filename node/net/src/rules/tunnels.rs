//! Restricts Holm's tunnels to the members of the cluster. VXLAN has no authentication, so the source address is all
//! that can be checked. Rules match the VXLAN id, because other programs of the host may use the same UDP port.
//!
//! The packets of an encrypted network enter and leave this host only through the WireGuard mesh.

use std::collections::BTreeSet;
use std::net::IpAddr;

use super::matching::{
    ACCEPT, DROP, REGISTER, Rule, comes_through, compare, differ, leaves_through, load, rule,
};
use crate::desired::DesiredState;
use crate::devices::{Devices, Kind};
use crate::names::{BRIDGES, MESHES, Scope};
use crate::nft::expression::{Expression, Header, Meta};
use crate::nft::table::{Chain, Hook, HookPoint, Set, Type};
use crate::observe::ObservedHost;
use crate::perform::TUNNEL_PORT;

const MEMBERS: &str = "members";
/// Offset of the three bytes of the VXLAN id from the start of the UDP header.
const ID_OFFSET: u8 = 12;

/// The tunnels of one daemon, and the addresses that may send frames into them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tunnels {
    /// A tunnel receives only packets of the family of its own address.
    is_ipv4: bool,
    ids: BTreeSet<u32>,
    /// Those of `ids` whose networks are encrypted.
    encrypted: BTreeSet<u32>,
    senders: BTreeSet<IpAddr>,
}

impl Tunnels {
    /// The tunnels that exist or are about to be made, at the address `local`; none if there are no tunnels.
    pub fn of(
        local: IpAddr,
        wanted: &DesiredState,
        planned: &Devices,
        observed: &ObservedHost,
    ) -> Option<Self> {
        // The kernel refuses a second tunnel with the same id, so that id stays the other program's.
        let planned = ids(planned).filter(|id| !observed.has_foreign_tunnel(*id));
        let ids: BTreeSet<u32> = planned.chain(ids(&observed.devices)).collect();
        let (encrypted, plain): (Vec<_>, Vec<_>) =
            wanted.networks.iter().partition(|network| network.mesh_address.is_some());
        // The state that an earlier release remembered has no members, but it has the nodes of other guests.
        let hosts = plain.iter().flat_map(|network| &network.remote).map(|port| port.node);
        let senders = hosts.chain(wanted.members.iter().copied());
        let senders = senders.filter(|ip| ip.is_ipv4() == local.is_ipv4() && *ip != local).collect();
        let encrypted =
            encrypted.iter().map(|network| network.number.into()).filter(|id| ids.contains(id)).collect();
        (!ids.is_empty()).then_some(Self { is_ipv4: local.is_ipv4(), ids, encrypted, senders })
    }

    /// The set of addresses that [`rules`](Self::rules) refers to.
    pub(super) fn members(&self) -> Set {
        let octets = |ip: &IpAddr| match ip {
            IpAddr::V4(ip) => ip.octets().to_vec(),
            IpAddr::V6(ip) => ip.octets().to_vec(),
        };
        Set {
            name: MEMBERS.into(),
            key: vec![if self.is_ipv4 { Type::Ipv4 } else { Type::Ipv6 }],
            data: Vec::new(),
            elements: self.senders.iter().map(|ip| (octets(ip), Vec::new())).collect(),
        }
    }

    /// Rules for incoming packets.
    pub(super) fn rules(&self) -> Vec<Rule> {
        let (family, source) = match self.is_ipv4 {
            true => (2, load(Header::Network, 12, 4)),
            false => (10, load(Header::Network, 8, 16)),
        };
        let family = [Expression::Meta { key: Meta::Family, to: REGISTER }, compare(&[family])];
        let is_member = [source, Expression::Lookup { set: MEMBERS, from: REGISTER, is_map: false }];
        let plain = self.ids.difference(&self.encrypted);
        let mut rules = self.only_through(&comes_through(MESHES));
        rules.push(rule([&family, &is_vxlan(), &is_member, &ACCEPT]));
        rules.extend(plain.map(|id| rule([&family, &is_vxlan(), &has_id(*id), &DROP])));
        rules
    }

    /// The chain for outgoing packets. It also covers a tunnel that still has its settings from before the encryption.
    pub(super) fn leaving_chain(&self) -> Option<Chain> {
        let hook = Some(Hook { kind: "filter", point: HookPoint::Postrouting, priority: 300 });
        let rules = self.only_through(&leaves_through(MESHES));
        (!rules.is_empty()).then_some(Chain { name: "encrypted_tunnels", hook, rules })
    }

    /// Rules that drop the packets of encrypted networks unless they match `mesh`.
    fn only_through(&self, mesh: &[Expression]) -> Vec<Rule> {
        let accept = (!self.encrypted.is_empty()).then(|| rule([mesh, &ACCEPT]));
        let drops = self.encrypted.iter().map(|id| rule([&is_vxlan(), &has_id(*id), &DROP]));
        accept.into_iter().chain(drops).collect()
    }
}

fn has_id(id: u32) -> [Expression; 2] {
    [load(Header::Transport, ID_OFFSET, 3), compare(&id.to_be_bytes()[1..])]
}

fn ids(devices: &Devices) -> impl Iterator<Item = u32> {
    devices.values().filter_map(|device| match &device.kind {
        Kind::Tunnel(tunnel) => Some(tunnel.number),
        _ => None,
    })
}

fn is_vxlan() -> [Expression; 4] {
    let protocol = Expression::Meta { key: Meta::Protocol, to: REGISTER };
    [protocol, compare(&[17]), load(Header::Transport, 2, 2), compare(&TUNNEL_PORT.to_be_bytes())]
}

/// Rules for routed packets. A guest's packets leave with the address of a member, so a guest may not send VXLAN with
/// an id below 4096, which any network of Holm's could have.
pub(super) fn not_relayed(scope: Scope) -> Vec<Rule> {
    let outwards = [Expression::Meta { key: Meta::InterfaceOut, to: REGISTER }, differ(BRIDGES.as_bytes())];
    let high_bits = Expression::Mask { register: REGISTER, mask: vec![0xff, 0xf0, 0] };
    let has_low_id = [load(Header::Transport, ID_OFFSET, 3), high_bits, compare(&[0; 3])];
    vec![rule([&comes_through(&scope.bridges()), &outwards, &is_vxlan(), &has_low_id, &DROP])]
}
