//! The scheduler's policy: which filters run, and how much each weigher counts.

use std::collections::BTreeMap;

pub use holm_model::policy::NPlusOne;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The active policy, and all available filters and weighers.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct SchedulerPolicy {
    /// Enabled filters, in the order in which they run.
    pub filters: Vec<String>,
    /// Multiplier of each weigher. A weigher that is not listed is disabled. A negative multiplier reverses the
    /// preference.
    pub weighers: BTreeMap<String, f64>,
    /// Limit of the filter `NumInstances`.
    pub max_instances_per_host: u32,
    /// Limit of the filter `IoOps`.
    pub max_io_ops_per_host: u32,
    /// For the filter `IsolatedHosts`, images that run on the isolated nodes only, as `PROJECT/NAME`.
    pub isolated_images: Vec<String>,
    /// For the filter `IsolatedHosts`, nodes that run the isolated images.
    pub isolated_nodes: Vec<String>,
    /// Whether isolated nodes run only isolated images.
    #[serde(default = "yes")]
    pub restrict_isolated_hosts_to_isolated_images: bool,
    /// Seconds after which a node is reserved for a waiting VM. 0 disables reservations.
    #[serde(default)]
    pub reserve_after_s: u32,
    /// Seconds after which a VM that fits on no node goes to ERROR.
    #[serde(default = "ten_minutes")]
    pub build_timeout_s: u32,
    /// How to handle a new failover VM that would leave too little capacity for the loss of one node.
    #[serde(default)]
    pub n_plus_one: NPlusOne,
    /// Whether preemptible VMs are evicted for VMs with a higher priority.
    #[serde(default)]
    pub preemption: bool,
    /// All filters, and whether each is on by default.
    pub known_filters: BTreeMap<String, bool>,
    /// All weighers, with their default multipliers.
    pub known_weighers: BTreeMap<String, f64>,
    /// Filters that cannot be disabled, including the `always_filters`.
    pub required_filters: Vec<String>,
    /// Filters that always run after all others and are never listed in `filters`. They refuse a node only because of a
    /// requirement of a VM or of the queue.
    #[serde(default)]
    pub always_filters: Vec<String>,
    /// Warnings about the effect of the policy on this cluster. Empty if there are none.
    #[serde(default)]
    pub warnings: Vec<String>,
    /// Revision of the policy's last change.
    pub revision: u64,
}

fn yes() -> bool {
    true
}

/// The fixed value of policies from before `build_timeout_s` could be set.
fn ten_minutes() -> u32 {
    600
}

/// Body of `PUT /v1/scheduler`, which replaces the whole policy. Omitted fields get their defaults.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct SetSchedulerPolicy {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub filters: Option<Vec<String>>,
    /// Multiplier of each weigher, with up to three decimals.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub weighers: Option<BTreeMap<String, f64>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_instances_per_host: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_io_ops_per_host: Option<u32>,
    /// Images by id, by `PROJECT/NAME`, or by name in the request's project or `default`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub isolated_images: Option<Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub isolated_nodes: Option<Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restrict_isolated_hosts_to_isolated_images: Option<bool>,
    /// Seconds after which a node is reserved for a waiting VM, at most `build_timeout_s`. 0 disables reservations.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reserve_after_s: Option<u32>,
    /// Seconds after which a VM that fits on no node goes to ERROR, from 1 to 2419200 (four weeks). The default is 600.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub build_timeout_s: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub n_plus_one: Option<NPlusOne>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub preemption: Option<bool>,
}
