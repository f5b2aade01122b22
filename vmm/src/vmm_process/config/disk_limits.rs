//! The limits of a guest's disks, as one rate limit group of Cloud Hypervisor that all its disks share.

use holm_model::vm::GuestLimits;
use serde::{Deserialize, Serialize};

pub const GROUP: &str = "disk-limits";
/// An empty bucket stops the disks for 100 ms, so a much shorter time would lower the rate.
const REFILL_MS: u64 = 1_000;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Group {
    id: String,
    rate_limiter_config: Buckets,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Buckets {
    #[serde(skip_serializing_if = "Option::is_none", default)]
    bandwidth: Option<Bucket>,
    #[serde(skip_serializing_if = "Option::is_none", default)]
    ops: Option<Bucket>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Bucket {
    size: u64,
    refill_time: u64,
}

impl Group {
    /// None for a guest whose disks have no limit.
    pub fn of(limits: GuestLimits) -> Option<Self> {
        let bucket = |per_s: u64| Bucket { size: per_s * REFILL_MS / 1_000, refill_time: REFILL_MS };
        let buckets =
            Buckets { bandwidth: limits.disk_bytes_per_s.map(bucket), ops: limits.disk_iops.map(bucket) };
        (buckets.bandwidth.is_some() || buckets.ops.is_some())
            .then(|| Self { id: GROUP.to_owned(), rate_limiter_config: buckets })
    }
}
