//! Security groups: named sets of rules that allow connections to and from the interfaces of VMs.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

use crate::values::defaults::is_default;
use crate::values::id::{Revision, SecurityGroupId, Timestamp};

pub const ICMP: u8 = 1;
pub const TCP: u8 = 6;
pub const UDP: u8 = 17;
pub const ICMPV6: u8 = 58;
pub const SCTP: u8 = 132;

/// The protocols that users can write by name.
pub const PROTOCOL_NAMES: [(&str, u8); 10] = [
    ("icmp", ICMP),
    ("igmp", 2),
    ("tcp", TCP),
    ("udp", UDP),
    ("gre", 47),
    ("esp", 50),
    ("ah", 51),
    ("ospf", 89),
    ("vrrp", 112),
    ("sctp", SCTP),
];

/// An interface with groups passes only the connections that a rule of one of them allows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecurityGroup {
    pub id: SecurityGroupId,
    pub project: String,
    /// Unique within the project.
    pub name: String,
    pub description: String,
    /// The rules by their numbers, which are never used twice.
    pub rules: BTreeMap<u32, Rule>,
    pub last_number: u32,
    pub created_at: Timestamp,
    pub revision: Revision,
}

/// Allows connections in one direction, together with their replies.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rule {
    pub direction: Direction,
    /// None for both IPv4 and IPv6.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub family: Option<Family>,
    /// The number of an IP protocol, or None for all of them. [`ICMP`] also stands for [`ICMPV6`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub protocol: Option<u8>,
    /// The first and the last destination port, or None for all of them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ports: Option<(u16, u16)>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub remote: Remote,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub description: String,
    /// Since cluster version 7.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub spelling: Option<Box<Spelling>>,
}

/// The texts that an OpenStack client has sent for a rule. Terraform replaces a rule that it reads back in other words.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Spelling {
    pub protocol: Option<String>,
    pub subnet: Option<String>,
}

/// The direction in which a connection is opened, seen from the guest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Direction {
    #[default]
    Ingress,
    Egress,
}

/// A version of IP.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Family {
    Ipv4,
    Ipv6,
}

/// The other end of a connection.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Remote {
    #[default]
    Any,
    Subnet(IpNet),
    /// The interfaces that are in this group.
    Group(SecurityGroupId),
}

impl Family {
    pub fn of(address: IpAddr) -> Self {
        if address.is_ipv4() { Self::Ipv4 } else { Self::Ipv6 }
    }
}

/// Whether the header of `protocol` begins with a source and a destination port.
pub fn has_ports(protocol: u8) -> bool {
    matches!(protocol, TCP | UDP | SCTP)
}

/// The name of a protocol, or its number if it has none.
pub fn protocol_name(protocol: u8) -> String {
    let named = PROTOCOL_NAMES.iter().find(|(_, number)| *number == protocol);
    named.map_or_else(|| protocol.to_string(), |(name, _)| (*name).to_owned())
}

impl Rule {
    /// Whether the rule concerns packets of `family`. A subnet limits it to the subnet's family.
    pub fn covers(&self, family: Family) -> bool {
        let fits_subnet = !matches!(self.remote, Remote::Subnet(net) if Family::of(net.addr()) != family);
        fits_subnet && self.family.is_none_or(|own| own == family)
    }

    /// The protocol number that the rule requires in packets of `family`.
    pub fn protocol_in(&self, family: Family) -> Option<u8> {
        self.protocol.map(|protocol| match (protocol, family) {
            (ICMP, Family::Ipv6) => ICMPV6,
            _ => protocol,
        })
    }

    /// Whether both rules are the same apart from their descriptions.
    pub fn is_same_as(&self, other: &Self) -> bool {
        let key = |rule: &Self| (rule.direction, rule.family, rule.protocol, rule.ports, rule.remote);
        key(self) == key(other)
    }
}

impl fmt::Display for Direction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Ingress => "ingress",
            Self::Egress => "egress",
        })
    }
}

impl fmt::Display for Family {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Ipv4 => "IPv4",
            Self::Ipv6 => "IPv6",
        })
    }
}
