//! The operator's settings for replicated disks.

use std::ops::RangeInclusive;

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

const HOUR_MS: u64 = 3_600_000;
const DAY_MS: u64 = 24 * HOUR_MS;

/// The allowed values of [`ReplicationPolicy::replace_after_ms`].
pub const REPLACE_AFTER_MS: RangeInclusive<u64> = 10_000..=365 * DAY_MS;
/// The allowed values of [`ReplicationPolicy::verify_every_ms`].
pub const VERIFY_EVERY_MS: RangeInclusive<u64> = 60_000..=365 * DAY_MS;
/// The allowed values of [`ReplicationPolicy::resync_rate_bytes_per_s`]. DRBD sets both ends.
pub const RESYNC_RATE_BYTES_PER_S: RangeInclusive<u64> = 256 << 10..=4 << 30;

/// A part of the cluster policy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicationPolicy {
    /// For how long a copy may be unavailable before another node gets a new one. None for never.
    pub replace_after_ms: Option<u64>,
    /// The time between two verifications of a VM's copies. None for never.
    pub verify_every_ms: Option<u64>,
    /// The bandwidth limit of each resynchronisation and verification.
    pub resync_rate_bytes_per_s: u64,
    /// The subnet of a dedicated link that carries the replication in plain text.
    pub trusted_link: Option<IpNet>,
}

impl Default for ReplicationPolicy {
    /// The default never changes, because snapshots leave it out.
    fn default() -> Self {
        Self {
            replace_after_ms: Some(HOUR_MS),
            verify_every_ms: Some(30 * DAY_MS),
            resync_rate_bytes_per_s: 64 << 20,
            trusted_link: None,
        }
    }
}
