//! The state of connections: sets in which each tap records who opened a connection, from which address and port.
//!
//! The kernel's connection tracking is not used. Many kernels lack it for bridges, and one entry would have to serve
//! both guests of a node, all networks with the same addresses, and address translation.

use holm_model::security_group::{ICMP, ICMPV6, SCTP, TCP, UDP};

use super::packet::{Field, Role, Side, byte, destination, is_in, payload, protocol, source, version_name};
use crate::nft::expression::{Expression, Header};
use crate::nft::table::Type;
use crate::rules::addresses::Version;
use crate::rules::matching::{REGISTER, Rule};

pub const FIN: u8 = 0x01;
pub const SYN: u8 = 0x02;
pub const RST: u8 = 0x04;
pub const ACK: u8 = 0x10;

/// Flows whose keys have the same layout.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Tcp,
    Udp,
    Sctp,
    /// Pings, which have an identifier in place of ports.
    Echo,
    /// Protocols without ports.
    Other,
}

/// The fields of a packet, or of the packet that an ICMP error quotes.
pub struct Headers {
    pub source: Field,
    pub destination: Field,
    pub protocol: Field,
    /// The offset of its transport header within the frame's transport header.
    pub transport: u8,
}

/// The sets of one side and one IP version.
#[derive(Clone, Copy)]
pub struct Flows {
    pub side: Side,
    pub version: Version,
    /// A hash of the rules. It names the caches, so every change of the rules starts with empty ones.
    pub edition: u64,
}

impl Kind {
    pub const ALL: [Self; 5] = [Self::Tcp, Self::Udp, Self::Sctp, Self::Echo, Self::Other];

    pub fn name(self) -> &'static str {
        match self {
            Self::Tcp => "tcp",
            Self::Udp => "udp",
            Self::Sctp => "sctp",
            Self::Echo => "echo",
            Self::Other => "other",
        }
    }

    /// Whether `protocol` is that of this kind.
    pub fn matches(self, version: Version, protocol: &Field) -> Rule {
        let icmp = version.pick(ICMP, ICMPV6);
        let number = match self {
            Self::Tcp => TCP,
            Self::Udp => UDP,
            Self::Sctp => SCTP,
            Self::Echo => icmp,
            Self::Other => return [TCP, UDP, SCTP, icmp].map(|known| protocol.is_not(&[known])).concat(),
        };
        protocol.is(&[number]).to_vec()
    }
}

pub fn tcp_flags() -> Field {
    byte(Header::Transport, 13)
}

/// Whether a TCP segment has exactly these of the flags that change its connection.
pub fn has_only(flags: u8) -> [Expression; 3] {
    tcp_flags().masked(&[FIN | SYN | RST | ACK], &[flags])
}

/// Whether an ICMP message is the one that this end of a ping sends.
pub fn is_echo(version: Version, role: Role) -> [Expression; 2] {
    byte(Header::Transport, 0).is(&[role.pick(version.pick(8, 128), version.pick(0, 129))])
}

impl Flows {
    pub fn chain(self, purpose: &str) -> String {
        format!("{}_{}_{purpose}", self.side.name(), version_name(self.version))
    }

    pub fn set(self, label: &str) -> String {
        format!("{}_{label}", version_name(self.version))
    }

    pub fn cache(self, kind: Kind) -> String {
        self.chain(&format!("{}_{:016x}", kind.name(), self.edition))
    }

    pub fn headers(self) -> Headers {
        let (source, destination) = (source(self.version), destination(self.version));
        Headers { source, destination, protocol: protocol(), transport: 0 }
    }

    /// The key of the flow if `role` sent the packet: tap, client, server, and the client's and the server's port.
    pub fn key(self, kind: Kind, role: Role, headers: &Headers) -> Vec<Field> {
        let Headers { source, destination, protocol, transport } = headers;
        let port = |offset: u8| payload(Header::Transport, transport + offset, Type::Port);
        let mut key = vec![self.side.tap_index()];
        key.extend(role.pick([source, destination], [destination, source]).map(Field::clone));
        match kind {
            Kind::Tcp | Kind::Udp | Kind::Sctp => key.extend(role.pick([0, 2], [2, 0]).map(port)),
            Kind::Echo => key.push(port(4)),
            Kind::Other => key.push(protocol.clone()),
        }
        key
    }

    /// Rules can depend on the peer's MAC, so it is part of the key. Both ports are one field, because `nft` cannot
    /// show a key with more than five.
    pub fn cache_key(self) -> [Field; 5] {
        let ports = payload(Header::Transport, 0, Type::Mark);
        [self.side.tap_index(), self.side.peer_mac(), source(self.version), destination(self.version), ports]
    }

    pub fn fragment_key(self) -> [Field; 4] {
        let id = match self.version {
            Version::V4 => payload(Header::Network, 4, Type::Port),
            Version::V6 => {
                Field::new(Type::Mark, Expression::Fragment { offset: 4, length: 4, to: REGISTER })
            }
        };
        [self.side.tap_index(), source(self.version), destination(self.version), id]
    }

    /// The offset of a fragment, and the flag that more follow. An IPv6 packet that is not a fragment matches nothing.
    fn fragment(self) -> Field {
        let of_ipv6 = Field::new(Type::Port, Expression::Fragment { offset: 2, length: 2, to: REGISTER });
        self.version.pick(payload(Header::Network, 6, Type::Port), of_ipv6)
    }

    pub fn is_fragment(self) -> [Expression; 3] {
        self.fragment().has_any(&self.version.pick([0x3f, 0xff], [0xff, 0xf9]))
    }

    /// Whether the packet is not a fragment, and a header of this kind directly follows its IP header.
    pub fn is_whole(self, kind: Kind) -> Rule {
        let mut conditions = kind.matches(self.version, &byte(Header::Network, self.version.pick(9, 6)));
        if self.version == Version::V4 {
            conditions.extend(self.fragment().masked(&[0x3f, 0xff], &[0, 0]));
        }
        conditions
    }

    pub fn is_later_fragment(self) -> [Expression; 3] {
        self.fragment().has_any(&self.version.pick([0x1f, 0xff], [0xff, 0xf8]))
    }

    pub fn is_first_fragment(self) -> [Expression; 3] {
        let (mask, more) = self.version.pick(([0x3f, 0xff], [0x20, 0]), ([0xff, 0xf9], [0, 1]));
        self.fragment().masked(&mask, &more)
    }

    /// Whether the first fragment of the same packet has passed.
    pub fn follows_first_fragment(self) -> Rule {
        is_in(&self.fragment_key(), &self.chain("fragments"))
    }

    pub fn is_cached(self, kind: Kind) -> Rule {
        is_in(&self.cache_key(), &self.cache(kind))
    }

    /// Whether this end of a recorded flow sent the packet.
    pub fn is_from(self, kind: Kind, role: Role) -> Rule {
        self.is_known(kind, role, &self.headers())
    }

    pub fn is_known(self, kind: Kind, role: Role, headers: &Headers) -> Rule {
        is_in(&self.key(kind, role, headers), &self.set(kind.name()))
    }
}
