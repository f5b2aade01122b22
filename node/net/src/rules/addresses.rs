//! Conditions on the addresses of both IP versions.

use std::net::IpAddr;

use ipnet::IpNet;

use super::matching::{REGISTER, compare, differ, load};
use crate::desired::DesiredState;
use crate::nft::expression::{Expression, Header, Meta};
use crate::nft::table::{Family, Type};

/// The offsets of the addresses in an IPv4 header.
pub const SOURCE: u8 = 12;
pub const DESTINATION: u8 = 16;

/// A version of IP, with the layout of its header.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Version {
    V4,
    V6,
}

impl Version {
    pub fn of(ip: IpAddr) -> Self {
        if ip.is_ipv4() { Self::V4 } else { Self::V6 }
    }

    /// The versions that this node routes. A node without IPv6 networks needs no IPv6 in its kernel.
    pub fn used_by(wanted: &DesiredState) -> impl Iterator<Item = Self> + use<> {
        std::iter::once(Self::V4).chain(wanted.routes_ipv6().then_some(Self::V6))
    }

    /// The value for this version.
    pub fn pick<T>(self, ipv4: T, ipv6: T) -> T {
        if self == Self::V4 { ipv4 } else { ipv6 }
    }

    pub fn family(self) -> Family {
        self.pick(Family::Ipv4, Family::Ipv6)
    }

    pub fn kind(self) -> Type {
        self.pick(Type::Ipv4, Type::Ipv6)
    }

    /// The bytes of an address.
    pub fn length(self) -> u8 {
        self.pick(4, 16)
    }

    pub fn source(self) -> u8 {
        self.pick(SOURCE, 8)
    }

    pub fn destination(self) -> u8 {
        self.pick(DESTINATION, 24)
    }

    pub fn hop_limit(self) -> u8 {
        self.pick(8, 7)
    }

    /// Whether a packet in a table of the family `inet` has this version.
    pub fn matches(self) -> [Expression; 2] {
        [Expression::Meta { key: Meta::Family, to: REGISTER }, compare(&[self.family() as u8])]
    }
}

pub fn is_ipv4() -> [Expression; 2] {
    Version::V4.matches()
}

pub fn octets(ip: IpAddr) -> Vec<u8> {
    match ip {
        IpAddr::V4(ip) => ip.octets().to_vec(),
        IpAddr::V6(ip) => ip.octets().to_vec(),
    }
}

/// Whether the address at this offset of the network header is inside, or outside, the subnet.
pub fn in_subnet(offset: u8, subnet: impl Into<IpNet>, is_inside: bool) -> [Expression; 3] {
    field_in_subnet(Header::Network, offset, subnet.into(), is_inside)
}

/// As [`in_subnet`], for any header.
pub fn field_in_subnet(header: Header, offset: u8, subnet: IpNet, is_inside: bool) -> [Expression; 3] {
    let network = octets(subnet.network());
    let mask = Expression::Mask { register: REGISTER, mask: octets(subnet.netmask()) };
    let address = load(header, offset, Version::of(subnet.addr()).length());
    [address, mask, if is_inside { compare(&network) } else { differ(&network) }]
}
