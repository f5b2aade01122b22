//! The fields of a frame at a tap, seen from the guest, and the conditions on them.

use crate::nft::expression::{Expression, Header, Meta, Register, Verdict};
use crate::nft::table::Type;
use crate::rules::addresses::Version;
use crate::rules::matching::{REGISTER, Rule, compare, differ, load, rule};

pub const VERSIONS: [Version; 2] = [Version::V4, Version::V6];

/// The direction in which a frame crosses a tap.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    FromGuest,
    ToGuest,
}

/// The end of a connection that sent a packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// The end that opened the connection.
    Client,
    Server,
}

/// Packet marks that pass a decision from one chain to the next. They are cleared before the frame leaves the bridge.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mark {
    /// The packet belongs to a published port and was checked before its addresses were translated.
    Checked = 0x1000_00b4,
    FirstFragment = 0x1000_00b5,
    FromClient = 0x1000_00b6,
    FromServer = 0x1000_00b7,
}

/// A value that rules compare or look up.
#[derive(Clone, Debug)]
pub struct Field {
    pub kind: Type,
    load: Expression,
}

impl Side {
    pub const BOTH: [Self; 2] = [Self::FromGuest, Self::ToGuest];

    pub fn pick<T>(self, from_guest: T, to_guest: T) -> T {
        if self == Self::FromGuest { from_guest } else { to_guest }
    }

    pub fn name(self) -> &'static str {
        self.pick("from_guest", "to_guest")
    }

    pub fn tap(self) -> Field {
        meta(self.pick(Meta::InterfaceIn, Meta::InterfaceOut), Type::Interface)
    }

    /// Unlike its name, the index of a tap is not used again for a later one.
    pub fn tap_index(self) -> Field {
        meta(self.pick(Meta::IndexIn, Meta::IndexOut), Type::InterfaceIndex)
    }

    pub fn peer_mac(self) -> Field {
        payload(Header::Link, self.pick(0, 6), Type::Mac)
    }

    pub fn peer_offset(self, version: Version) -> u8 {
        self.pick(version.destination(), version.source())
    }

    pub fn peer(self, version: Version) -> Field {
        self.pick(destination(version), source(version))
    }

    pub fn guest(self, version: Version) -> Field {
        self.pick(source(version), destination(version))
    }
}

impl Role {
    pub const BOTH: [Self; 2] = [Self::Client, Self::Server];

    pub fn pick<T>(self, client: T, server: T) -> T {
        if self == Self::Client { client } else { server }
    }

    pub fn name(self) -> &'static str {
        self.pick("client", "server")
    }

    pub fn mark(self) -> Mark {
        self.pick(Mark::FromClient, Mark::FromServer)
    }

    /// The port to which the connection was opened.
    pub fn server_port(self) -> Field {
        self.pick(destination_port(), source_port())
    }
}

impl Mark {
    pub fn set(self) -> [Expression; 2] {
        set_mark(self as u32)
    }

    pub fn is_set(self) -> [Expression; 2] {
        meta(Meta::Mark, Type::Mark).is(&(self as u32).to_ne_bytes())
    }

    pub fn is_any_set() -> [Expression; 3] {
        meta(Meta::Mark, Type::Mark).masked(&(!3_u32).to_ne_bytes(), &(Self::Checked as u32).to_ne_bytes())
    }

    pub fn clear() -> [Expression; 2] {
        set_mark(0)
    }
}

fn set_mark(value: u32) -> [Expression; 2] {
    [Expression::Constant { value: value.to_ne_bytes().to_vec(), to: REGISTER }, Expression::SetMark]
}

impl Field {
    pub fn new(kind: Type, load: Expression) -> Self {
        Self { kind, load }
    }

    pub fn is(&self, value: &[u8]) -> [Expression; 2] {
        [self.load.clone(), compare(value)]
    }

    pub fn is_not(&self, value: &[u8]) -> [Expression; 2] {
        [self.load.clone(), differ(value)]
    }

    pub fn is_between(&self, first: &[u8], last: &[u8]) -> [Expression; 2] {
        match first == last {
            true => self.is(first),
            false => [self.load.clone(), Expression::Range { first: first.to_vec(), last: last.to_vec() }],
        }
    }

    /// Whether the bits of `mask` equal `value`.
    pub fn masked(&self, mask: &[u8], value: &[u8]) -> [Expression; 3] {
        let [load, mask] = self.bits(mask);
        [load, mask, compare(value)]
    }

    pub fn has_any(&self, mask: &[u8]) -> [Expression; 3] {
        let [load, bits] = self.bits(mask);
        [load, bits, differ(&vec![0; mask.len()])]
    }

    /// Loads the field with only the bits of `mask`.
    pub fn bits(&self, mask: &[u8]) -> [Expression; 2] {
        [self.load.clone(), Expression::Mask { register: REGISTER, mask: mask.to_vec() }]
    }
}

pub fn meta(key: Meta, kind: Type) -> Field {
    Field::new(kind, Expression::Meta { key, to: REGISTER })
}

pub fn payload(header: Header, offset: u8, kind: Type) -> Field {
    Field::new(kind, load(header, offset, kind.length() as u8))
}

pub fn source(version: Version) -> Field {
    payload(Header::Network, version.source(), version.kind())
}

pub fn destination(version: Version) -> Field {
    payload(Header::Network, version.destination(), version.kind())
}

pub fn protocol() -> Field {
    meta(Meta::Protocol, Type::Protocol)
}

pub fn source_port() -> Field {
    payload(Header::Transport, 0, Type::Port)
}

pub fn destination_port() -> Field {
    payload(Header::Transport, 2, Type::Port)
}

pub fn byte(header: Header, offset: u8) -> Field {
    payload(header, offset, Type::Protocol)
}

pub fn ether_type(value: u16) -> [Expression; 2] {
    [load(Header::Link, 12, 2), compare(&value.to_be_bytes())]
}

pub fn is_version(version: Version) -> [Expression; 2] {
    ether_type(version.pick(0x0800, 0x86dd))
}

pub fn version_name(version: Version) -> &'static str {
    version.pick("ipv4", "ipv6")
}

pub fn types(key: &[Field]) -> Vec<Type> {
    key.iter().map(|field| field.kind).collect()
}

/// Loads the fields into consecutive registers, as the key of a set.
pub fn load_key(key: &[Field]) -> Rule {
    let mut next = 0;
    let into_next = |field: &Field| {
        let load = field.load.clone().into_register(Register(next));
        next += field.kind.length().div_ceil(4) as u8;
        load
    };
    key.iter().map(into_next).collect()
}

pub fn find(set: &str) -> [Expression; 1] {
    [Expression::Find { set: set.to_owned(), is_inverted: false }]
}

pub fn is_in(key: &[Field], set: &str) -> Rule {
    rule([&load_key(key), &find(set)])
}

/// Runs a chain, and continues with the next rule if that chain does not decide.
pub fn jump(chain: &str) -> [Expression; 1] {
    [Expression::Verdict(Verdict::Call { chain: chain.to_owned(), returns: true })]
}

/// Continues in another chain, and skips the rest of this one.
pub fn goto(chain: &str) -> [Expression; 1] {
    [Expression::Verdict(Verdict::Call { chain: chain.to_owned(), returns: false })]
}
