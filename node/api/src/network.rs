//! Networks, and the ports that connect VMs to them.

use std::fmt;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use uuid::Uuid;

use crate::time::Timestamp;

/// A network that an OpenStack client has created, and that has no subnet yet. VMs cannot use it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct EmptyNetwork {
    pub id: Uuid,
    pub name: String,
    pub project: String,
    pub description: String,
    pub created_at: Timestamp,
    pub revision: u64,
}

/// A network for VMs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Network {
    pub id: Uuid,
    pub name: String,
    /// Project that the network belongs to. Every project may use the networks of `default`.
    pub project: String,
    pub kind: NetworkKind,
    /// Subnet from which Holm assigns addresses. Null if the site's DHCP server assigns them.
    pub subnet: Option<String>,
    pub gateway: Option<String>,
    /// First and last address for VMs, such as `192.168.1.100-192.168.1.150`.
    pub range: Option<String>,
    /// With `bridge`, the bridge or interface of each node.
    pub device: Option<String>,
    /// With `bridge`, the VLAN on that device.
    pub vlan: Option<u16>,
    /// The IPv6 subnet of a `nat` network. Null if it has no IPv6.
    #[serde(default)]
    pub subnet6: Option<String>,
    #[serde(default)]
    pub gateway6: Option<String>,
    /// The network's own DNS servers. Empty if it uses those of each node.
    #[serde(default)]
    pub resolvers: Vec<String>,
    /// The search domain of the guests.
    #[serde(default)]
    pub domain: Option<String>,
    /// Whether the traffic between nodes is encrypted with WireGuard.
    #[serde(default)]
    pub encrypted: bool,
    /// Whether the guests of a `nat` network are kept from the services of the nodes, from other projects and from low source ports.
    #[serde(default)]
    pub isolated: bool,
    /// The exceptions to the isolation.
    #[serde(default)]
    pub allow: Vec<String>,
    /// Number of VMs on the network.
    pub vm_count: u64,
    pub created_at: Timestamp,
    pub revision: u64,
    /// Warnings about nodes on which the network might not work. They are returned only when it is created or changed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// How VMs on a network reach other machines.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum NetworkKind {
    /// A private network that spans all nodes. Other machines see the node's address.
    #[default]
    Nat,
    /// The site's own LAN.
    Bridge,
}

impl NetworkKind {
    /// The kind as it is written.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Nat => "nat",
            Self::Bridge => "bridge",
        }
    }
}

impl fmt::Display for NetworkKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

/// Body of `POST /v1/networks`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateNetwork {
    /// A name of 1 to 63 letters, digits, `-`, `_` and `.` that is unique within the project.
    pub name: String,
    #[serde(default)]
    pub kind: NetworkKind,
    /// A subnet such as `10.90.0.0/16`. With `nat`, Holm chooses a free subnet if you omit it. With `bridge`, it is the
    /// subnet of the LAN. Set it, together with `range`, only if Holm should assign addresses there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subnet: Option<String>,
    /// With `bridge` and `subnet`, address of the LAN's router.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gateway: Option<String>,
    /// With `bridge` and `subnet`, addresses that no other machine of the LAN uses, such as
    /// `192.168.1.100-192.168.1.150`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub range: Option<String>,
    /// With `bridge`, an existing bridge or an interface that Holm adds to a bridge. It must have the same name on each
    /// node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub device: Option<String>,
    /// With `bridge`, the VLAN on that device.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(minimum = 1, maximum = 4094)]
    pub vlan: Option<u16>,
    /// With `nat`, gives the network IPv6, with a unique local subnet unless you set `subnet6`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ipv6: bool,
    /// With `nat`, an IPv6 subnet with the prefix length 64, such as `fd12:3456:789a:1::/64`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subnet6: Option<String>,
    /// Up to three DNS servers for names other than those of VMs. By default, each node uses its own.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub resolvers: Vec<String>,
    /// The search domain of the guests. The default for a `nat` network is `NAME.internal`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub domain: Option<String>,
    /// With `nat`, whether to encrypt the traffic between nodes. By default, it is encrypted while the cluster is closed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub encrypted: Option<bool>,
    /// With `nat`, exceptions to the isolation, such as `host:5432`, `host:123/udp`, `projects:shop+office` or `low-ports`. For
    /// administrators only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub allow: Option<Vec<String>>,
    /// Creates the network even if it contains addresses of the nodes, or if systemd-networkd or NetworkManager manages
    /// `device`. For administrators only.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub force: bool,
}

/// Body of `PATCH /v1/networks/{network}`. A setting that you omit is kept.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PatchNetwork {
    /// With `nat`, turns IPv6 on or off.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ipv6: Option<bool>,
    /// With `nat`, an IPv6 subnet with the prefix length 64.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subnet6: Option<String>,
    /// Up to three DNS servers. An empty list means those of each node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resolvers: Option<Vec<String>>,
    /// The search domain. An empty string restores the default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub domain: Option<String>,
    /// With `nat`, whether to encrypt the traffic between nodes. This changes the MTU of the guests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub encrypted: Option<bool>,
    /// With `nat`, turns the isolation on or off. For administrators only, like the next two fields.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub isolated: Option<bool>,
    /// Exceptions to the isolation to add, in the same form as for a new network.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub allow: Vec<String>,
    /// Exceptions to remove. Their connections end.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub revoke: Vec<String>,
    /// Turns the isolation on although connections would end. Without it, the refusal lists them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub end_connections: bool,
    /// With `bridge`, the bridge or interface of each node. For administrators only, like the next four fields.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub device: Option<String>,
    /// With `bridge`, the VLAN on that device, or 0 for none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub vlan: Option<u16>,
    /// With `bridge`, the subnet of the LAN.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subnet: Option<String>,
    /// With `bridge`, the address of the LAN's router. An empty string removes it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gateway: Option<String>,
    /// With `bridge`, the addresses for VMs. A VM whose address is outside them gets a new one. An empty string leaves
    /// the addresses to the site's DHCP server, and removes the subnet and the gateway.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub range: Option<String>,
    /// Accepts a `subnet6` or `range` that contains addresses of the nodes, or a managed `device`. For administrators only.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub force: bool,
}

/// Response of `GET /v1/nodes/{node}/connections/{network}`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ExposedConnections {
    pub items: Vec<ExposedConnection>,
    /// The number of items after the first 1,000.
    pub omitted: u64,
}

/// The tracked connections of one guest to one destination, which pass an isolated network only with an allowance.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
pub struct ExposedConnection {
    /// `PROJECT/NAME`, or an extra address.
    pub vm: String,
    pub to: String,
    pub protocol: String,
    /// Null if no allowance covers the protocol.
    pub allowance: Option<String>,
    pub count: u64,
}

/// Response of `GET /v1/nodes/{node}/interfaces`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct HostInterfaces {
    /// The interfaces that have an address or a manager, except the gateways of `nat` networks.
    pub items: Vec<HostInterface>,
}

/// A network interface of a node's host.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct HostInterface {
    pub name: String,
    /// Addresses with their prefixes, such as `192.168.1.7/24`.
    pub addresses: Vec<String>,
    /// `systemd-networkd` or `NetworkManager`, if one of them configures the interface.
    pub manager: Option<String>,
    /// Instructions for configuring a bridge on the interface with its manager. Null if a `bridge` network can use the
    /// interface unchanged.
    pub bridge_config: Option<String>,
    /// For a VLAN interface, the number of its VLAN.
    pub vlan: Option<u16>,
    /// For a VLAN interface, the interface that carries it.
    pub vlan_device: Option<String>,
}

/// A network for a VM, with an optional fixed address. If the VM is already on the network, omitted fields keep their values.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PortRequest {
    /// Name or id of the network.
    pub network: String,
    /// Address in the network's subnet. Holm chooses a free one if you omit it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ip: Option<String>,
    /// MAC address, such as `52:54:00:12:34:56`. Holm chooses a free one if you omit it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mac: Option<String>,
    /// Names or ids of the interface's security groups. With an empty list, it passes all connections.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub security_groups: Option<Vec<String>>,
    /// Limit of the traffic towards the guest, in bits per second. 0 means no limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ingress_bits_per_s: Option<u64>,
    /// Limit of the traffic from the guest, in bits per second. 0 means no limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub egress_bits_per_s: Option<u64>,
    /// Addresses or subnets that the guest may use in addition to its own, each optionally with a MAC, such as
    /// `10.90.0.250@00:00:5e:00:01:01`. Only administrators can add them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub extra_addresses: Option<Vec<String>>,
}

impl PortRequest {
    pub fn options(&self) -> InterfaceOptions {
        InterfaceOptions {
            security_groups: self.security_groups.clone(),
            ingress_bits_per_s: self.ingress_bits_per_s,
            egress_bits_per_s: self.egress_bits_per_s,
            extra_addresses: self.extra_addresses.clone(),
        }
    }
}

/// Body of `PATCH /v1/vms/{vm}/interfaces/{network}`. An option that you omit is kept.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct InterfaceOptions {
    /// Names or ids of the interface's security groups. With an empty list, it passes all connections.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub security_groups: Option<Vec<String>>,
    /// Limit of the traffic towards the guest, in bits per second. 0 means no limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ingress_bits_per_s: Option<u64>,
    /// Limit of the traffic from the guest, in bits per second. 0 means no limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub egress_bits_per_s: Option<u64>,
    /// Addresses or subnets that the guest may use in addition to its own, each optionally with a MAC, such as
    /// `10.90.0.250@00:00:5e:00:01:01`. Only administrators can add them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub extra_addresses: Option<Vec<String>>,
}

/// Body of `PUT /v1/vms/{vm}/networks`, which replaces the networks of a VM. The VM must be off, unless only `publish`
/// changes. On a network that remains, the VM keeps its address and MAC unless you specify new ones.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SetVmNetworks {
    pub networks: Vec<PortRequest>,
    /// Published ports, in the same form as when you create a VM.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub publish: Vec<String>,
    /// Allows ports that the nodes need themselves: 22, 7460, 7461, 4789/udp and the configured ports of their daemons.
    /// For administrators only.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub allow_reserved_ports: bool,
}

/// Body of `PATCH /v1/vms/{vm}/networks`, which publishes and closes individual ports and keeps the others. It can
/// also set the security groups.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PatchVmNetworks {
    /// Ports to publish, such as `8080:80` or `5353:53/udp`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub publish_add: Vec<String>,
    /// Published ports to close, such as `8080`, `8080:80` or `5353/udp`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unpublish: Vec<String>,
    /// Replaces the security groups of all interfaces. With an empty list, they pass all connections.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub security_groups: Option<Vec<String>>,
    /// Allows ports that the nodes need themselves: 22, 7460, 7461, 4789/udp and the configured ports of their daemons.
    /// For administrators only.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub allow_reserved_ports: bool,
}

/// A network interface of a VM.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Port {
    /// Name of the network.
    pub network: String,
    pub network_id: Uuid,
    pub mac: String,
    /// Address of the VM. Null if the site's DHCP server assigns it.
    pub ip: Option<String>,
    /// Node ports that are forwarded to the VM, such as `8080:80` or `5353:53/udp`.
    #[serde(default)]
    pub publish: Vec<String>,
    /// IPv6 address of the VM, if its `nat` network has IPv6.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ip6: Option<String>,
    /// Names of the interface's security groups. Without any, it passes all connections.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub security_groups: Vec<String>,
    /// Limit of the traffic towards the guest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ingress_bits_per_s: Option<u64>,
    /// Limit of the traffic from the guest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub egress_bits_per_s: Option<u64>,
    /// Addresses that the guest may use in addition to its own.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub extra_addresses: Vec<String>,
}
