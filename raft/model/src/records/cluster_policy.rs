//! The operator's settings for leases and fencing: replicated, so that every future leader and every node computes
//! alike (FENCING.md, rules 8 to 10 and 13).

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::records::mirror::ReplicationPolicy;
use crate::records::trash::DEFAULT_TRASH_MS;
use crate::values::defaults::is_default;
use crate::values::id::{NodeId, Revision, Timestamp};

/// The longest an election may take, in milliseconds: Raft's greatest election time-out.
pub const LONGEST_ELECTION_MS: u64 = 900;
/// Least `lease_ttl`: no lease ends because a leader dies, even if one election fails (rule 9).
pub const LEASE_TTL_MS_MIN: u64 = 3 * (2 * LONGEST_ELECTION_MS + 1_000);
pub const LEASE_TTL_MS_MAX: u64 = 600_000;
/// Least `margin`: a shim's kill, and clocks that drift by 1 % over the longest usual ttl.
pub const MARGIN_MS_MIN: u64 = 2_000;
pub const MARGIN_MS_MAX: u64 = 120_000;
pub const AUTOSTART_WAIT_MS_MAX: u64 = 3_600_000;
pub const MIGRATIONS_PER_NODE_MAX: u32 = 16;
/// Longest announced network work.
pub const FREEZE_MS_MAX: u64 = 24 * 3_600_000;
/// Failover needs a majority that outlives the loss of any one node (rule 9).
pub const FAILOVER_NODES_MIN: usize = 3;

/// The cluster policy in force.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterPolicy {
    /// How long a node may run failover VMs after it sent the heartbeat for which the lease was granted.
    pub lease_ttl_ms: u64,
    /// Time between the end of a lease and the fencing of its node: for clock drift, wake-up and the kill of VMMs.
    pub margin_ms: u64,
    /// How long a node that booted waits for a quorum before it starts the pinned VMs it had.
    pub autostart_wait_ms: u64,
    /// The longest ttl of any lease that may still be held: a lowered `lease_ttl_ms` shortens the wait before a fence
    /// only once earlier leases have ended. Kept by apply.
    pub longest_ttl_ms: u64,
    /// Revision at which the policy was set; 0 for the default.
    pub revision: Revision,
    /// The number of migrations in which a node takes part at a time, as source or destination.
    #[serde(default = "one", skip_serializing_if = "is_one")]
    pub migrations_per_node: u32,
    /// The bandwidth limit of each migration.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub migration_rate_bytes_per_s: Option<u64>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub replication: ReplicationPolicy,
    /// How long the trash keeps an item. Zero turns it off.
    #[serde(default = "default_trash_ms", skip_serializing_if = "is_default_trash_ms")]
    pub trash_ms: u64,
    /// A node neither starts without its address nor takes a new one (rule 24e).
    #[serde(default, skip_serializing_if = "is_default")]
    pub fixed_addresses: bool,
}

fn default_trash_ms() -> u64 {
    DEFAULT_TRASH_MS
}

fn is_default_trash_ms(ms: &u64) -> bool {
    *ms == DEFAULT_TRASH_MS
}

fn one() -> u32 {
    1
}

fn is_one(count: &u32) -> bool {
    *count == 1
}

impl ClusterPolicy {
    pub(crate) fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

impl Default for ClusterPolicy {
    /// The default never changes: snapshots leave it out, and replicas of another version must read the same.
    fn default() -> Self {
        Self {
            lease_ttl_ms: 15_000,
            margin_ms: 5_000,
            autostart_wait_ms: 60_000,
            longest_ttl_ms: 15_000,
            revision: Revision::default(),
            migrations_per_node: 1,
            migration_rate_bytes_per_s: None,
            replication: ReplicationPolicy::default(),
            trash_ms: DEFAULT_TRASH_MS,
            fixed_addresses: false,
        }
    }
}

/// Announced network work: leases last as long as the work, and no node is fenced meanwhile (rule 10).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Freeze {
    pub since: Timestamp,
    /// Length of the work as requested; a lease is longer by what is left of it.
    pub for_ms: u64,
    /// The longest work announced before this freeze ended: leases of an earlier announcement may still be held.
    #[serde(default)]
    pub longest_ms: u64,
    pub reason: Option<String>,
    /// Revision of the `SetFreeze`.
    pub revision: Revision,
    /// Whether the freeze was called off; leases granted under it may still be held until `EndFreeze`. Stays `false`
    /// for a freeze that runs out.
    #[serde(default)]
    pub over: bool,
    /// Nodes whose leases are short again since the freeze was called off. Once no other node can hold a long lease,
    /// `EndFreeze` need not wait.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub short: BTreeSet<NodeId>,
    /// The most by which this freeze, and those that it replaced, extend a lease. Nodes can then be fenced during the freeze
    /// (rule 10b). Only upgrades set it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub extension_ms: Option<u64>,
}
