//! The cluster's policy for leases and fencing, and announced network work.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::time::Timestamp;

/// The cluster's policy. All durations are in milliseconds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ClusterPolicy {
    /// How long a node may run failover VMs after the heartbeat for which it got its lease.
    pub lease_ttl_ms: BoundedValue,
    /// Extra wait after a lease ends, before its node is fenced: time for clock drift, wake-up and ending the VMs.
    pub margin_ms: BoundedValue,
    /// How long a node that booted waits for a quorum before it starts its pinned VMs.
    pub autostart_wait_ms: BoundedValue,
    /// A node that is silent for longer than this is fenced, and its failover VMs are placed elsewhere. More than ttl
    /// and margin while leases of an earlier, longer ttl may be valid.
    pub fence_after_ms: u64,
    /// Number of nodes that may be fenced within one ttl; if more fail, an operator must decide.
    pub fences_at_once: u64,
    /// Whether failover is possible, which takes three nodes.
    pub failover_possible: bool,
    /// Revision of the policy's last change; 0 for the default.
    pub revision: u64,
}

/// A number with its least and greatest allowed value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Bounded)]
pub struct BoundedValue {
    pub value: u64,
    pub least: u64,
    pub most: u64,
}

/// Body of `PATCH /v1/policy`: only given fields are changed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct PatchClusterPolicy {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lease_ttl_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub margin_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub autostart_wait_ms: Option<u64>,
}

/// Body of `PUT /v1/freeze`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct BeginFreeze {
    /// Duration from now; at most 24 hours.
    pub for_ms: u64,
    /// Reason to show to other operators.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
}

/// Announced network work: leases last as long as it does, and no node is fenced meanwhile.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Freeze {
    pub since: Timestamp,
    /// Latest end of the leases that were given for the work.
    pub until: Timestamp,
    /// Time left until then by the cluster's clock, since the reader's may differ.
    #[serde(default)]
    pub left_ms: Option<u64>,
    pub reason: Option<String>,
    /// Whether the work was called off or has run out, while its leases are still waited for: no node is fenced before
    /// `until` and the margin have passed.
    pub over: bool,
    pub revision: u64,
}
