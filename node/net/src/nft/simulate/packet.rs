//! A sample packet, and the values that expressions of nftables load from it.

use std::net::IpAddr;

use crate::desired::Protocol;
use crate::nft::table::{HookPoint, interface};

/// A source port that no rule names on purpose.
pub const SOURCE_PORT: u16 = 49_999;
/// The bit of nftables for packets that belong to no connection.
pub const UNTRACKED: u16 = 64;

/// A packet that stands for one kind of traffic. Fields that are none may have any value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Packet {
    pub point: HookPoint,
    /// Index and name of the interface through which the packet arrives.
    pub input: (u32, String),
    /// Index and name of the interface through which the packet leaves.
    pub output: Option<(u32, String)>,
    /// None for an ICMPv6 neighbour solicitation.
    pub protocol: Option<Protocol>,
    pub from: IpAddr,
    pub to: Option<IpAddr>,
    pub port: Option<u16>,
    /// Whether the packet belongs to an established connection instead of opening one.
    pub is_reply: bool,
    /// Whether a published port has translated the destination.
    pub is_published: bool,
}

impl Packet {
    fn protocol_number(&self) -> u8 {
        const ICMPV6: u8 = 58;
        self.protocol.map_or(ICMPV6, Protocol::number)
    }

    /// The value of a `meta` key.
    pub(super) fn meta(&self, key: u32) -> Option<Vec<u8>> {
        const ETHERNET: u16 = 1;
        let is_ipv4 = self.from.is_ipv4();
        Some(match key {
            1 => if is_ipv4 { 0x0800_u16 } else { 0x86dd }.to_be_bytes().to_vec(),
            // The packet has no mark, and is addressed to this host's MAC.
            3 | 19 => vec![0; 4],
            4 => self.input.0.to_ne_bytes().to_vec(),
            5 => self.output.as_ref()?.0.to_ne_bytes().to_vec(),
            6 => interface(&self.input.1).to_vec(),
            7 => interface(&self.output.as_ref()?.1).to_vec(),
            8 | 9 => ETHERNET.to_ne_bytes().to_vec(),
            15 => vec![if is_ipv4 { 2 } else { 10 }],
            16 => vec![self.protocol_number()],
            _ => return None,
        })
    }

    /// The bit of the connection's state: untracked, established or new.
    pub(super) fn state(&self) -> u16 {
        match (self.protocol, self.is_reply) {
            (None, _) => UNTRACKED,
            (_, true) => 2,
            (_, false) => 8,
        }
    }

    /// The value of a `ct` key.
    pub(super) fn connection(&self, key: u32) -> Option<Vec<u8>> {
        const DESTINATION_TRANSLATED: u32 = 1 << 5;
        let bits = match key {
            0 => self.state().into(),
            2 if self.is_published => DESTINATION_TRANSLATED,
            2 => 0,
            _ => return None,
        };
        Some(bits.to_ne_bytes().to_vec())
    }

    /// Bytes of the network header (1) or the transport header (2).
    pub(super) fn payload(&self, header: u32, offset: u32, length: u32) -> Option<Vec<u8>> {
        const NEIGHBOUR_SOLICITATION: u8 = 135;
        let octets = |ip: IpAddr| match ip {
            IpAddr::V4(ip) => ip.octets().to_vec(),
            IpAddr::V6(ip) => ip.octets().to_vec(),
        };
        let field = match (header, self.from.is_ipv4(), offset) {
            (1, true, 9) | (1, false, 6) => vec![self.protocol_number()],
            (1, true, 12) | (1, false, 8) => octets(self.from),
            (1, true, 16) | (1, false, 24) => octets(self.to?),
            (2, _, 0) if self.protocol.is_none() => vec![NEIGHBOUR_SOLICITATION, 0],
            (2, _, 0) => [SOURCE_PORT].into_iter().chain(self.port).flat_map(u16::to_be_bytes).collect(),
            (2, _, 2) => self.port?.to_be_bytes().to_vec(),
            _ => return None,
        };
        field.get(..length as usize).map(<[u8]>::to_vec)
    }
}
