//! A port: one VM's interface on one network, with its MAC and address. Ports live as long as their VM, through stops,
//! starts and moves.

use std::collections::BTreeSet;
use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::str::FromStr;

use ipnet::{IpNet, Ipv6Net};
use serde::{Deserialize, Serialize};

use crate::values::defaults::is_default;
use crate::values::id::{NetworkId, SecurityGroupId};

/// One interface of a VM.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Port {
    pub network: NetworkId,
    pub mac: Mac,
    /// None if the site's own DHCP gives the address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ip: Option<Ipv4Addr>,
    /// Ports of the nodes that are forwarded to this VM; on a `nat` network only.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub publish: Vec<Publish>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub options: PortOptions,
    /// The index of the port's tap, if that differs from its position because interfaces were attached or detached.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub slot: Option<u8>,
}

/// The settings of an interface that can change while its guest runs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PortOptions {
    /// Without groups, the interface passes all connections.
    pub groups: BTreeSet<SecurityGroupId>,
    /// The limit of the traffic towards the guest.
    pub ingress_bits_per_s: Option<u64>,
    /// The limit of the traffic from the guest.
    pub egress_bits_per_s: Option<u64>,
    pub extra_addresses: Vec<ExtraAddress>,
}

impl PortOptions {
    /// The options of an interface on `network` for which none are given, if its VM has the ports `present`. An existing
    /// interface keeps its options. A new one gets the groups of the first that has any, and the lowest limits, so that it
    /// opens no way around them.
    pub fn implied(present: &[Port], network: NetworkId) -> Self {
        if let Some(port) = present.iter().find(|port| port.network == network) {
            return port.options.clone();
        }
        let filtered = present.iter().find(|port| port.is_filtered());
        Self {
            groups: filtered.map(|port| port.options.groups.clone()).unwrap_or_default(),
            ingress_bits_per_s: present.iter().filter_map(|port| port.options.ingress_bits_per_s).min(),
            egress_bits_per_s: present.iter().filter_map(|port| port.options.egress_bits_per_s).min(),
            extra_addresses: Vec::new(),
        }
    }
}

/// Addresses that a guest may use in addition to its own. Several interfaces can have the same ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ExtraAddress {
    pub subnet: IpNet,
    /// A MAC that the guest may use with these addresses, in addition to its own.
    pub mac: Option<Mac>,
}

impl ExtraAddress {
    /// The address, if the subnet has only one.
    pub fn single(&self) -> Option<IpAddr> {
        (self.subnet.prefix_len() == self.subnet.max_prefix_len()).then(|| self.subnet.addr())
    }
}

impl fmt::Display for ExtraAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.single() {
            Some(address) => write!(f, "{address}")?,
            None => write!(f, "{}", self.subnet)?,
        }
        self.mac.map_or(Ok(()), |mac| write!(f, "@{mac}"))
    }
}

/// The address that a guest derives from its MAC in a /64, as the modified EUI-64 of RFC 4291.
pub fn ipv6_address(subnet: Ipv6Net, mac: [u8; 6]) -> Ipv6Addr {
    let [a, b, c, d, e, f] = mac;
    let interface = u64::from_be_bytes([a ^ 2, b, c, 0xff, 0xfe, d, e, f]);
    Ipv6Addr::from_bits(subnet.network().to_bits() | u128::from(interface))
}

impl Port {
    /// The index from which the name of the tap follows, for the port at `position` among those of its VM.
    pub fn tap_index(&self, position: u8) -> u8 {
        self.slot.unwrap_or(position)
    }

    /// Whether security groups restrict the interface.
    pub fn is_filtered(&self) -> bool {
        !self.options.groups.is_empty()
    }

    /// Network, MAC and address, which the guest sees.
    pub fn interface(&self) -> (NetworkId, Mac, Option<Ipv4Addr>) {
        (self.network, self.mac, self.ip)
    }
}

/// A port of all nodes that is forwarded to a port of the guest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Publish {
    pub protocol: Protocol,
    /// Unique in the cluster among ports of the same protocol.
    pub node_port: u16,
    pub guest_port: u16,
}

impl Publish {
    /// Protocol and port on the nodes; no two VMs have the same.
    pub fn key(&self) -> (Protocol, u16) {
        (self.protocol, self.node_port)
    }
}

impl fmt::Display for Publish {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.node_port, self.guest_port)?;
        match self.protocol {
            Protocol::Tcp => Ok(()),
            Protocol::Udp => f.write_str("/udp"),
        }
    }
}

/// Transport protocol of a published port.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Protocol {
    #[default]
    Tcp,
    Udp,
}

impl fmt::Display for Protocol {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Tcp => "tcp",
            Self::Udp => "udp",
        })
    }
}

/// A MAC address, written `52:54:00:12:34:56`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Mac(pub [u8; 6]);

impl Mac {
    /// Whether a single machine may have the MAC: neither a group address nor zero.
    pub fn is_unicast(self) -> bool {
        self.0[0] & 1 == 0 && self.0 != [0; 6]
    }
}

impl fmt::Display for Mac {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [a, b, c, d, e, g] = self.0;
        write!(f, "{a:02x}:{b:02x}:{c:02x}:{d:02x}:{e:02x}:{g:02x}")
    }
}

impl fmt::Debug for Mac {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Mac({self})")
    }
}

/// A text that is no MAC address.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is no MAC address: write six pairs of hex digits, as 52:54:00:12:34:56")]
pub struct NoMac(pub String);

impl FromStr for Mac {
    type Err = NoMac;

    /// Pairs of hex digits in either letter case, with `:` or `-` between them.
    fn from_str(text: &str) -> Result<Self, NoMac> {
        let no = || NoMac(text.to_owned());
        let mut mac = [0; 6];
        let mut pairs = text.split([':', '-']);
        for byte in &mut mac {
            let pair =
                pairs.next().filter(|pair| pair.len() == 2 && pair.bytes().all(|b| b.is_ascii_hexdigit()));
            *byte = u8::from_str_radix(pair.ok_or_else(no)?, 16).map_err(|_| no())?;
        }
        if pairs.next().is_some() { Err(no()) } else { Ok(Self(mac)) }
    }
}

impl TryFrom<String> for Mac {
    type Error = NoMac;

    fn try_from(text: String) -> Result<Self, NoMac> {
        text.parse()
    }
}

impl From<Mac> for String {
    fn from(mac: Mac) -> Self {
        mac.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mac_address_is_read_as_people_write_it() {
        for text in ["52:54:00:ab:cd:0f", "52-54-00-AB-CD-0F"] {
            assert_eq!(text.parse::<Mac>().unwrap().to_string(), "52:54:00:ab:cd:0f");
        }
        for text in ["", "52:54:00:ab:cd", "52:54:00:ab:cd:0f:11", "5254.00ab.cd0f", "52:54:00:ab:cd:+f"] {
            assert_eq!(text.parse::<Mac>(), Err(NoMac(text.into())));
        }
    }

    #[test]
    fn group_addresses_and_zero_are_no_machines_address() {
        assert!("52:54:00:00:00:01".parse::<Mac>().unwrap().is_unicast());
        assert!(!"01:00:5e:00:00:01".parse::<Mac>().unwrap().is_unicast());
        assert!(!"00:00:00:00:00:00".parse::<Mac>().unwrap().is_unicast());
    }
}
