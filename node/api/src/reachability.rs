//! The explanation of whether a connection would pass.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::query::Consistency;
use crate::security_group::Family;

/// Query parameters of `GET /v1/reachability`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct ReachabilityQuery {
    /// The end that opens the connection: an IP address, or the name or id of a VM or a node.
    pub from: String,
    /// The other end, in the same form. For a published port, name a node.
    pub to: String,
    /// The destination port. It is required with `tcp`, `udp` and `sctp`.
    #[param(minimum = 1, maximum = 65_535)]
    pub port: Option<u16>,
    /// Name or number of the IP protocol. The default is `tcp`.
    pub protocol: Option<String>,
    /// The default is the family of the given addresses, and otherwise `ipv4`.
    #[param(inline)]
    pub family: Option<Family>,
    /// Name or id of the network to use, if a VM has several.
    pub network: Option<String>,
    /// `linearizable` (default) or `stale`.
    #[serde(default)]
    #[param(inline)]
    pub consistency: Consistency,
}

/// Whether a connection would pass. The guests' own firewalls and the site's routers are not considered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Reachability {
    pub verdict: ReachabilityVerdict,
    /// The message of the step that decides the verdict.
    pub reason: String,
    pub family: Family,
    pub protocol: String,
    pub port: Option<u16>,
    /// The checks that the first packet meets, in their order.
    pub steps: Vec<ReachabilityStep>,
}

/// The result of one check, or of all of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum ReachabilityVerdict {
    Allowed,
    /// The result depends on a fact that the cluster does not have, or that the caller may not see.
    Unknown,
    Blocked,
}

impl ReachabilityVerdict {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Allowed => "allowed",
            Self::Unknown => "unknown",
            Self::Blocked => "blocked",
        }
    }
}

/// One check on the way of a connection.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ReachabilityStep {
    /// `route`, `egress`, `ingress`, or `condition` for the state of a VM or a node.
    pub stage: String,
    pub verdict: ReachabilityVerdict,
    pub message: String,
    /// Identifies the message for programs.
    pub message_code: Option<String>,
    /// Name of the group whose rule the step depends on.
    pub security_group: Option<String>,
    /// Number of that rule.
    pub rule: Option<u32>,
}
