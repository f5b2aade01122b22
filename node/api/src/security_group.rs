//! Security groups, which restrict the connections of VMs.

pub use holm_model::security_group::{Direction, Family};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use uuid::Uuid;

use crate::time::Timestamp;

/// A set of rules. An interface that is in groups passes only the connections that one of their rules allows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SecurityGroup {
    pub id: Uuid,
    pub name: String,
    pub project: String,
    pub description: String,
    pub rules: Vec<SecurityRule>,
    /// Names of the VMs that have an interface in the group.
    pub vms: Vec<String>,
    pub created_at: Timestamp,
    pub revision: u64,
}

/// A rule of a security group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SecurityRule {
    /// Identifies the rule within its group. Numbers are never reused.
    pub number: u32,
    pub direction: Direction,
    /// Null for both IPv4 and IPv6.
    pub family: Option<Family>,
    /// Name or number of an IP protocol. Null for all protocols.
    pub protocol: Option<String>,
    /// A destination port or a range, such as `8000-8100`. Null for all ports.
    pub ports: Option<String>,
    /// The addresses of the other end. If this and `remote_group` are null, any address matches.
    pub remote_subnet: Option<String>,
    /// Name of the group that the other end must be in.
    pub remote_group: Option<String>,
    pub description: String,
}

/// Allows connections in one direction, together with their replies. A field that you omit does not restrict the rule.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewSecurityRule {
    pub direction: Direction,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub family: Option<Family>,
    /// `tcp`, `udp`, `icmp`, `sctp`, `igmp`, `gre`, `esp`, `ah`, `ospf`, `vrrp`, or a number. `icmp` includes ICMPv6.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub protocol: Option<String>,
    /// With `tcp`, `udp` or `sctp`, a destination port such as `443` or a range such as `8000-8100`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ports: Option<String>,
    /// The address or the subnet of the other end, such as `192.168.1.0/24`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remote_subnet: Option<String>,
    /// Name or id of a group of the same project that the other end must be in. It can be the rule's own group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remote_group: Option<String>,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub description: String,
}

/// Body of `POST /v1/security-groups`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateSecurityGroup {
    /// A name of 1 to 63 letters, digits, `-`, `_` and `.` that is unique within the project.
    pub name: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub description: String,
    /// If you omit this field, the group gets one rule that allows all outgoing connections.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rules: Option<Vec<NewSecurityRule>>,
}

/// Body of `PATCH /v1/security-groups/{group}`. All changes take effect together, or none does.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PatchSecurityGroup {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub add_rules: Vec<NewSecurityRule>,
    /// Numbers of the rules to remove.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub remove_rules: Vec<u32>,
}
