//! Commands about the cluster as a whole: its version, leases and fencing.

use serde::{Deserialize, Serialize};

use crate::records::mirror::ReplicationPolicy;
use crate::values::id::{NodeId, Revision};

/// Raises the version of the cluster ([`crate::values::version`]). Binaries that know only earlier versions stop then.
/// The leader proposes it when every member has reported that it knows the version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RaiseVersion {
    pub to: u32,
}

/// Changes the given fields of the cluster's policy.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetClusterPolicy {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lease_ttl_ms: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub margin_ms: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub autostart_wait_ms: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub migrations_per_node: Option<u32>,
    /// Zero removes the limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub migration_rate_bytes_per_s: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replication: Option<ReplicationPolicy>,
    /// Zero turns the trash off.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trash_ms: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fixed_addresses: Option<bool>,
    #[serde(default)]
    pub expected: Option<Revision>,
}

/// States that all leases granted under a longer ttl have ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SettleLeaseTtl {
    /// Revision of the sender's `BeginLeadership`.
    pub leadership: Revision,
    /// Revision of the policy whose ttl all remaining leases have.
    pub policy: Revision,
}

/// Announces network work, or calls it off with `for_ms: None` (FENCING.md, rule 10).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetFreeze {
    pub for_ms: Option<u64>,
    #[serde(default)]
    pub reason: Option<String>,
}

/// States that a node has made its lease short again after a freeze was called off, and accepts no long one for that
/// freeze any more. Sent by that node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShortenLease {
    pub node: NodeId,
    /// Revision of the freeze.
    pub freeze: Revision,
}

/// Ends a freeze once every lease that was longer for it has ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EndFreeze {
    /// Revision of the sender's `BeginLeadership`.
    pub leadership: Revision,
    /// Revision of the freeze.
    pub freeze: Revision,
}

/// Moves the clock of the log to the leader's wall clock, from which it differs: a clock was set, or another leader's
/// was off, or nobody led for a while. All deadlines move along, so that no time-out ends early or late.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetClock {
    /// Revision of the sender's `BeginLeadership`.
    pub leadership: Revision,
    /// Milliseconds by which later timestamps are later than they would have been.
    pub by_ms: i64,
}
