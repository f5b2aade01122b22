//! The settings of the cluster's policy that concern replicated disks.

use std::ops::RangeInclusive;

use holm_api::{self as api, BoundedValue, PatchClusterPolicy};
use holm_model::State;
use holm_model::mirror::{REPLACE_AFTER_MS, RESYNC_RATE_BYTES_PER_S, ReplicationPolicy, VERIFY_EVERY_MS};
use ipnet::IpNet;

use super::status::transport;
use crate::{Failure, Result};

/// Whether `body` changes one of these settings.
pub fn is_changed_by(body: &PatchClusterPolicy) -> bool {
    let numbers =
        [body.replace_copy_after_ms, body.verify_copies_every_ms, body.resync_bandwidth_bytes_per_s];
    numbers.iter().any(Option::is_some) || body.trusted_link.is_some()
}

/// `policy` with the settings that `body` has. Apply checks the ranges.
pub fn merged(policy: ReplicationPolicy, body: &PatchClusterPolicy) -> Result<ReplicationPolicy> {
    let period = |given: Option<u64>, present| given.map_or(present, |ms| (ms > 0).then_some(ms));
    Ok(ReplicationPolicy {
        replace_after_ms: period(body.replace_copy_after_ms, policy.replace_after_ms),
        verify_every_ms: period(body.verify_copies_every_ms, policy.verify_every_ms),
        resync_rate_bytes_per_s: body.resync_bandwidth_bytes_per_s.unwrap_or(policy.resync_rate_bytes_per_s),
        trusted_link: body
            .trusted_link
            .as_deref()
            .map_or(Ok(policy.trusted_link), |text| subnet(text.trim()))?,
    })
}

fn subnet(text: &str) -> Result<Option<IpNet>> {
    let refused = |message: String| Err(Failure::invalid("trusted_link", message));
    match text.parse::<IpNet>() {
        _ if text == "none" => Ok(None),
        Ok(subnet) if subnet.prefix_len() == 0 => {
            refused(format!("must be the subnet of one dedicated link, but {subnet} includes every address"))
        }
        Ok(subnet) => Ok(Some(subnet.trunc())),
        Err(_) => refused(format!("must be a subnet such as 10.9.0.0/24, or `none`, not `{text}`")),
    }
}

pub fn shown(state: &State) -> api::ReplicationPolicy {
    let policy = state.policy.replication;
    let bounded = |value, allowed: RangeInclusive<u64>| BoundedValue {
        value,
        least: *allowed.start(),
        most: *allowed.end(),
    };
    api::ReplicationPolicy {
        replace_copy_after_ms: bounded(policy.replace_after_ms.unwrap_or(0), REPLACE_AFTER_MS),
        verify_copies_every_ms: bounded(policy.verify_every_ms.unwrap_or(0), VERIFY_EVERY_MS),
        resync_bandwidth_bytes_per_s: bounded(policy.resync_rate_bytes_per_s, RESYNC_RATE_BYTES_PER_S),
        trusted_link: policy.trusted_link.map(|subnet| subnet.to_string()),
        transport: transport(state).to_owned(),
    }
}
