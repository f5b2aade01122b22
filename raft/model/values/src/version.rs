//! The cluster version: which fields and commands entries and snapshots may contain, and how apply judges them.
//! `state.cluster.version` is the cluster's version, [`CLUSTER_VERSION`] the highest that this binary knows. Entries
//! and snapshots are written under the cluster's version, so that older binaries can follow until
//! `RaiseVersion`. A binary stops with a message at a version later than its own, even
//! if it could decode the bytes: a field that it skips, or a rule that it does not know, would make its state differ
//! for ever.

pub use super::feature::Feature;

/// The highest cluster version that this binary knows, and the version of new clusters that it creates.
pub const CLUSTER_VERSION: u32 = 11;

/// The highest rules by which apply judges. Every entry names its rules and is always judged by them, so that a replica
/// that replays the log reaches the same state as a replica that restored a snapshot. A rule that refuses more than a
/// released rule, or acts otherwise, gets the next number and is guarded by a [`Feature`]. A binary stops
/// at an entry of later rules than its own.
pub const RULES: u32 = rules_of(CLUSTER_VERSION);

impl Feature {
    /// Whether an entry with these rules has the feature.
    pub const fn is_in_rules(self, rules: u32) -> bool {
        version_of(rules) >= self.version()
    }
}

/// The rules that a leader writes into the entries of a cluster of `version`. The first release wrote rules 2.
pub const fn rules_of(version: u32) -> u32 {
    match version {
        0 => 2,
        1..CLUSTER_VERSION => version + 1,
        _ => CLUSTER_VERSION + 1,
    }
}

/// The cluster version that a binary must know to judge by `rules`.
pub const fn version_of(rules: u32) -> u32 {
    match rules {
        0..=2 => 1,
        3..RULES => rules - 1,
        _ => CLUSTER_VERSION,
    }
}
