//! The cluster's policy for leases, fencing, migrations and replicated disks, and announced network work.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::time::Timestamp;

/// The cluster's policy. All durations are in milliseconds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ClusterPolicy {
    /// How long a node may run failover VMs after the heartbeat that renewed its lease.
    pub lease_ttl_ms: BoundedValue,
    /// Extra time between the end of a lease and the fencing of its node. It allows for clock drift, scheduling delays
    /// and stopping the VMs.
    pub margin_ms: BoundedValue,
    /// How long a node waits for a quorum after a boot before it starts its pinned VMs.
    pub autostart_wait_ms: BoundedValue,
    /// A node that does not respond for longer than this is fenced, and its failover VMs are placed on other nodes. The
    /// value exceeds the lease time plus the margin while earlier, longer leases can still be valid.
    pub fence_after_ms: u64,
    /// Number of nodes that may be fenced within one lease time. If more nodes fail, an operator must intervene.
    pub fences_at_once: u64,
    /// Whether failover is possible. It requires three nodes.
    pub failover_possible: bool,
    /// Number of migrations in which one node takes part at the same time, as source or destination. Null if the node runs
    /// an earlier release.
    #[serde(default)]
    pub migrations_per_node: Option<BoundedValue>,
    /// The bandwidth of a migration whose request gives none. Null if it is unlimited.
    #[serde(default)]
    pub migration_bandwidth_bytes_per_s: Option<u64>,
    /// The settings for replicated disks. Omitted if the node runs an earlier release.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replication: Option<crate::ReplicationPolicy>,
    /// How long the trash keeps disks. 0 turns it off. Omitted until the cluster has version 7.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trash_ms: Option<BoundedValue>,
    /// If true, a node neither starts without its address nor takes a new one. Omitted until the cluster has version 9.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fixed_addresses: Option<bool>,
    /// Revision of the policy's last change. It is 0 for the default.
    pub revision: u64,
}

/// A number with its minimum and maximum allowed values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Bounded)]
pub struct BoundedValue {
    pub value: u64,
    pub least: u64,
    pub most: u64,
}

/// Body of `PATCH /v1/policy`. Omitted fields are unchanged.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct PatchClusterPolicy {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lease_ttl_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub margin_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub autostart_wait_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub migrations_per_node: Option<u32>,
    /// How long the trash keeps disks. 0 turns it off. A shorter time applies only to new items.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trash_ms: Option<u64>,
    /// If true, a node neither starts without its address nor takes a new one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fixed_addresses: Option<bool>,
    /// 0 removes the limit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub migration_bandwidth_bytes_per_s: Option<u64>,
    /// 0 means that Holm never replaces a copy whose node is still a member of the cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replace_copy_after_ms: Option<u64>,
    /// 0 switches the scheduled verification off.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub verify_copies_every_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resync_bandwidth_bytes_per_s: Option<u64>,
    /// A subnet such as `10.9.0.0/24`, or `none`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trusted_link: Option<String>,
}

/// Body of `PUT /v1/freeze`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct BeginFreeze {
    /// Duration from now. The maximum is 24 hours.
    pub for_ms: u64,
    /// Reason to show to other operators.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
}

/// A period for planned network work. Leases last until it ends, and no node is fenced during it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Freeze {
    pub since: Timestamp,
    /// The time at which the last lease of the freeze expires.
    pub until: Timestamp,
    /// Time left until `until`. It is measured with the cluster's clock, because the client's clock can differ.
    #[serde(default)]
    pub left_ms: Option<u64>,
    pub reason: Option<String>,
    /// Whether the freeze was cancelled or has ended while its leases can still be valid. No node is fenced before
    /// `until` plus the margin.
    pub over: bool,
    pub revision: u64,
    /// Set during an upgrade. Leases are longer by at most this time, and a node whose lease has ended is still fenced.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub extension_ms: Option<u64>,
}
