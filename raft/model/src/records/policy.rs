//! The scheduler's policy, replicated so that every future leader decides alike: which filters run, in which order, and
//! how much each weigher counts. The names are fixed here; `holm-sched` has the code of each, and a test there that
//! none is missing.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::values::codes;
use crate::values::decimal::Decimal;
use crate::values::id::{ImageId, NodeId, Revision};
use crate::values::reply::Reason;

/// All filters, in their default order; the second says whether it is on by default (Nova's defaults, and Capacity,
/// AvailabilityZone, NodeSelector, Taints). The filters of [`REQUIRED`] cannot be switched off: apply checks them too.
pub const FILTERS: &[(&str, bool)] = &[
    ("ComputeStatus", true),
    ("RequestedNode", true),
    ("Excluded", true),
    ("AvailabilityZone", true),
    ("NodeSelector", true),
    ("Taints", true),
    ("ComputeCapabilities", true),
    ("Traits", true),
    ("ImageProperties", true),
    ("ServerGroup", true),
    ("SameHost", true),
    ("DifferentHost", true),
    ("Capacity", true),
    ("AggregateExtraSpecs", false),
    ("AggregateImagePropertiesIsolation", false),
    ("AggregateMultiTenancyIsolation", false),
    ("IsolatedHosts", false),
    ("NumInstances", false),
    ("IoOps", false),
    ("SimpleCidrAffinity", false),
];

/// Filters whose rules apply checks again.
pub const REQUIRED: &[&str] = &["ComputeStatus", "RequestedNode", "Excluded", "ServerGroup", "Capacity"];

/// Filters that always run and are never listed: they refuse only if the VM or the queue asks for something. Apply
/// checks the first two again.
pub const ALWAYS: &[&str] = &["DedicatedCpu", "PciDevices", "Reserved"];

/// All weighers with their default multiplier in thousandths (Nova's defaults; 0 is off).
pub const WEIGHERS: &[(&str, i64)] = &[
    ("Ram", 1000),
    ("Cpu", 1000),
    ("Disk", 1000),
    ("IoOps", -1000),
    ("NumInstances", 0),
    ("SoftAffinity", 1000),
    ("SoftAntiAffinity", 1000),
    ("BuildFailure", 1_000_000_000),
    ("ImageLocality", 1000),
    ("HypervisorVersion", 1000),
    ("Load", 0),
    ("PreferNoSchedule", 1000),
    ("Health", 1_000_000),
    ("Pci", 1000),
];

/// Weighers that came after the first policies were written: a policy that does not name one counts it with its
/// default, and 0 is off. So an older policy keeps its meaning and its bytes, and every version has the same default.
pub const LATER_WEIGHERS: &[&str] = &["Health", "Pci"];

/// Greatest multiplier, either sign, in thousandths.
pub const MULTIPLIER_MAX: i64 = 1_000_000_000;

/// Aggregate metadata that overrides the policy's numbers of the same names on the aggregate's hosts.
pub const MAX_INSTANCES: &str = "max_instances_per_host";
pub const MAX_IO_OPS: &str = "max_io_ops_per_host";

/// How long a VM waits before a host is kept for it, unless the policy says otherwise.
pub const RESERVE_AFTER_S: u32 = 30;

/// How long a VM that fits nowhere waits before it goes to ERROR, unless the policy says otherwise.
pub const BUILD_TIMEOUT_S: u32 = 600;
/// Longest build time-out: four weeks.
pub const BUILD_TIMEOUT_S_MAX: u32 = 28 * 24 * 3600;

/// Whether the cluster is to hold its failover VMs with any one node gone.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum NPlusOne {
    /// N+1 is not checked.
    Off,
    /// A VM that breaks it is created, with a warning.
    #[default]
    Warn,
    /// A VM that breaks it is refused.
    Refuse,
}

impl NPlusOne {
    fn is_usual(&self) -> bool {
        *self == Self::default()
    }
}

fn reserve_after_s() -> u32 {
    RESERVE_AFTER_S
}

fn is_usual(seconds: &u32) -> bool {
    *seconds == RESERVE_AFTER_S
}

fn build_timeout_s() -> u32 {
    BUILD_TIMEOUT_S
}

fn is_usual_timeout(seconds: &u32) -> bool {
    *seconds == BUILD_TIMEOUT_S
}

fn yes() -> bool {
    true
}

fn is_yes(restrict: &bool) -> bool {
    *restrict
}

/// The scheduler's policy in force.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SchedulerPolicy {
    /// Enabled filters, in the order in which they run.
    pub filters: Vec<String>,
    /// Multipliers in thousandths; a weigher that is not named is off, unless it is one of [`LATER_WEIGHERS`].
    pub weighers: BTreeMap<String, i64>,
    /// Numbers that some filters use: `max_instances_per_host`, `max_io_ops_per_host`.
    pub max_instances_per_host: u32,
    pub max_io_ops_per_host: u32,
    /// `IsolatedHosts`: ids of images that run on the isolated nodes. An item that is no id is a name from older
    /// policies, and means every image of that name.
    pub isolated_images: Vec<String>,
    /// `IsolatedHosts`: ids of the isolated nodes, or names from older policies.
    pub isolated_nodes: Vec<String>,
    /// Nova's setting of that name: only isolated images run on isolated nodes.
    #[serde(default = "yes", skip_serializing_if = "is_yes")]
    pub restrict_isolated_hosts_to_isolated_images: bool,
    /// Seconds after which a waiting VM gets a host reserved for it; 0 reserves none.
    #[serde(default = "reserve_after_s", skip_serializing_if = "is_usual")]
    pub reserve_after_s: u32,
    /// Seconds that a VM waits for a host before it goes to ERROR.
    #[serde(default = "build_timeout_s", skip_serializing_if = "is_usual_timeout")]
    pub build_timeout_s: u32,
    #[serde(default, skip_serializing_if = "NPlusOne::is_usual")]
    pub n_plus_one: NPlusOne,
    /// Whether preemptible VMs are evicted for VMs of greater priority.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub preemption: bool,
    /// Revision at which the policy was set; for the default, the revision of the cluster's creation.
    pub revision: Revision,
}

impl SchedulerPolicy {
    /// `build_timeout_s` in milliseconds.
    pub fn build_timeout_ms(&self) -> u64 {
        u64::from(self.build_timeout_s) * 1000
    }

    /// The weigher's multiplier, in thousandths.
    pub fn multiplier(&self, weigher: &str) -> i64 {
        let later = || LATER_WEIGHERS.iter().find(|name| **name == weigher).and(default_multiplier(weigher));
        self.weighers.get(weigher).copied().or_else(later).unwrap_or(0)
    }

    /// Whether `isolated_images` names the image.
    pub fn isolates_image(&self, id: ImageId, name: &str) -> bool {
        self.isolated_images.iter().any(|item| item.parse().map_or(item == name, |item: ImageId| item == id))
    }

    /// Whether `isolated_nodes` names the node.
    pub fn isolates_node(&self, id: NodeId, name: &str) -> bool {
        self.isolated_nodes.iter().any(|item| item.parse().map_or(item == name, |item: NodeId| item == id))
    }
}

/// The aggregate metadata that overrides a weigher's multiplier: `soft_anti_affinity_weight_multiplier`.
pub fn multiplier_key(weigher: &str) -> String {
    let mut key = String::with_capacity(weigher.len() + 24);
    for letter in weigher.chars() {
        if letter.is_ascii_uppercase() && !key.is_empty() {
            key.push('_');
        }
        key.push(letter.to_ascii_lowercase());
    }
    key + "_weight_multiplier"
}

/// Checks aggregate metadata that overrides a number of the policy: the policy must accept the value.
///
/// # Errors
/// [`Reason::Invalid`] naming the key.
pub fn check_override(key: &str, value: &str) -> Result<(), Reason> {
    let wrong = |message| Err(Reason::Invalid { field: format!("metadata.{key}"), message });
    let (given, value) = (value, value.trim());
    if [MAX_INSTANCES, MAX_IO_OPS].contains(&key) {
        return match value.parse::<u32>() {
            Ok(1..) => Ok(()),
            _ => wrong(codes::invalid_host_limit(&given, &u32::MAX)),
        };
    }
    let is_multiplier =
        key.ends_with("_weight_multiplier") && WEIGHERS.iter().any(|(name, _)| multiplier_key(name) == key);
    let exact = || Decimal::parse(value).and_then(|value| value.exact_thousandths(MULTIPLIER_MAX));
    if is_multiplier && exact().is_none() {
        let most = MULTIPLIER_MAX / 1000;
        return wrong(codes::invalid_multiplier(&given, &most));
    }
    Ok(())
}

/// Refuses aggregate metadata that has an effect in Nova, or looks as if it had, and none here.
///
/// # Errors
/// [`Reason::Invalid`] naming the key, and the setting that has the effect.
pub fn check_effect(key: &str) -> Result<(), Reason> {
    let wrong = |message| Err(Reason::Invalid { field: format!("metadata.{key}"), message });
    let ratios = [("cpu", "VCPU"), ("ram", "MEMORY_MB"), ("disk", "DISK_GB")];
    let ratio = ratios.iter().find(|(of, _)| key.strip_suffix("_allocation_ratio") == Some(of));
    if let Some((_, class)) = ratio {
        return wrong(codes::ratio_in_metadata(&class));
    }
    let mut keys = WEIGHERS.iter().map(|(name, _)| multiplier_key(name));
    if key.ends_with("_weight_multiplier") && !keys.any(|known| known == key) {
        let known: Vec<String> = WEIGHERS.iter().map(|(name, _)| multiplier_key(name)).collect();
        return wrong(codes::unknown_multiplier(&known));
    }
    Ok(())
}

fn default_multiplier(weigher: &str) -> Option<i64> {
    WEIGHERS.iter().find(|(name, _)| *name == weigher).map(|(_, multiplier)| *multiplier)
}

impl Default for SchedulerPolicy {
    fn default() -> Self {
        let on = FILTERS.iter().filter(|(_, on)| *on);
        let first = |name: &&str| !LATER_WEIGHERS.contains(name);
        let weigh = WEIGHERS.iter().filter(|(name, multiplier)| *multiplier != 0 && first(name));
        Self {
            filters: on.map(|(name, _)| (*name).to_owned()).collect(),
            weighers: weigh.map(|(name, multiplier)| ((*name).to_owned(), *multiplier)).collect(),
            max_instances_per_host: 50,
            max_io_ops_per_host: 8,
            isolated_images: Vec::new(),
            isolated_nodes: Vec::new(),
            restrict_isolated_hosts_to_isolated_images: true,
            reserve_after_s: RESERVE_AFTER_S,
            build_timeout_s: BUILD_TIMEOUT_S,
            n_plus_one: NPlusOne::default(),
            preemption: false,
            revision: Revision::default(),
        }
    }
}
