//! The network interfaces of a VM, as its driver and the seed disk of its guest know them.

use std::net::Ipv4Addr;

use holm_model::port::Mac;
use serde::{Deserialize, Serialize};

/// A network interface on a tap device that is up and has its MTU. The driver gives it to the user of the VMM.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Nic {
    pub tap: String,
    /// The number of the interface, which stays when another one is detached. Earlier releases used its position.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub index: Option<u8>,
    /// Six pairs of hexadecimal digits with colons between them.
    pub mac: String,
    /// The guest learns the MTU from the tap, and from its network configuration.
    pub mtu: u16,
    /// Whether the tap was created for several queues. Cloud Hypervisor must then open at least two.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_multi_queue: bool,
    /// Address that the guest gets in its network configuration, if no server answers its DHCP requests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub address: Option<StaticAddress>,
}

impl Nic {
    /// `None` if the MAC address is invalid.
    pub fn parsed_mac(&self) -> Option<Mac> {
        self.mac.parse().ok()
    }
}

/// The MAC addresses of `nics`.
pub fn macs(nics: &[Nic]) -> Vec<Mac> {
    nics.iter().filter_map(Nic::parsed_mac).collect()
}

/// An address that a guest sets by itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StaticAddress {
    pub ip: Ipv4Addr,
    /// Leading bits of the address that its network shares.
    pub prefix_len: u8,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gateway: Option<Ipv4Addr>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub dns: Vec<Ipv4Addr>,
}
