//! Nodes: hosts that run the daemon and VMs.

use std::collections::BTreeMap;

pub use holm_model::node::{DrainPinned, HypervisorKind};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use uuid::Uuid;

use crate::cluster::Role;
use crate::maintenance::{DisplacedVm, SwitchOff};
use crate::scheduling::Taint;
use crate::time::Timestamp;

/// A member of the cluster.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Node {
    pub id: u64,
    pub name: String,
    /// `host:port` of the peer service.
    pub peer_addr: String,
    /// `host:port` of the REST API.
    pub api_addr: String,
    /// Role in Raft, as seen by the responding node.
    pub role: Role,
    /// Whether the node is a witness, which votes but runs no VMs.
    #[serde(default)]
    pub witness: bool,
    /// Whether the leader is in contact with the node.
    pub up: bool,
    /// Time at which the node last went up or down.
    pub up_changed_at: Timestamp,
    /// Whether the node accepts new VMs. False if it is cordoned, in which case its VMs keep running.
    pub enabled: bool,
    pub disabled_reason: Option<String>,
    /// Version of the node's daemon. This field and `hypervisor` are null before the node's first report.
    pub version: Option<String>,
    pub hypervisor: Option<Hypervisor>,
    /// Resources by class, such as `VCPU`, `MEMORY_MB` (MiB) and `DISK_GB` (GiB). The node's own overrides take
    /// precedence, then those of its aggregates, then its report. If two aggregates differ, the newer one takes
    /// precedence.
    pub inventory: BTreeMap<String, Inventory>,
    /// Inventory values that an operator set for this node. They override the reported values.
    #[serde(default)]
    pub inventory_overrides: BTreeMap<String, InventoryOverride>,
    /// Availability zone of the node. It is `default` if the node is not in a zone.
    #[serde(default)]
    pub availability_zone: String,
    /// Names of the aggregates that contain the node.
    #[serde(default)]
    pub aggregates: Vec<String>,
    #[serde(default)]
    pub labels: BTreeMap<String, String>,
    #[serde(default)]
    pub taints: Vec<Taint>,
    /// Traits that an operator set on the node.
    #[serde(default)]
    pub traits: Vec<String>,
    /// Traits that the node reports, with the names of OpenStack Placement, such as `HW_CPU_X86_AVX2`.
    #[serde(default)]
    pub reported_traits: Vec<String>,
    /// Facts that the node reports: `arch`, `cpu_model`, `hypervisor_type`, `hypervisor_version`, `firmware`.
    #[serde(default)]
    pub capabilities: BTreeMap<String, String>,
    /// CPUs that are reserved for VMs with `hw:cpu_policy=dedicated`, each with its NUMA node.
    #[serde(default)]
    pub dedicated_cpus: BTreeMap<u32, u32>,
    /// PCI devices that are available to VMs, by address.
    #[serde(default)]
    pub pci_devices: BTreeMap<String, PciDevice>,
    /// The latest one-minute load average per CPU that the responding node has received. Null if it has received none.
    #[serde(default)]
    pub load: Option<f64>,
    /// Age of `load` in seconds. Null if the value comes from the node's stored report.
    #[serde(default)]
    pub load_age_s: Option<u64>,
    /// Number of recent builds that failed on the node.
    #[serde(default)]
    pub failed_builds: u32,
    /// Problems of the node, by name. Empty if there are none.
    pub conditions: BTreeMap<String, Condition>,
    /// Present if the node was fenced and has not yet confirmed that it no longer runs the VMs that were moved away.
    #[serde(default)]
    pub fence: Option<Fence>,
    /// Progress of the node's drain, if it is being drained.
    #[serde(default)]
    pub drain: Option<NodeDrain>,
    /// The node's maintenance, if it is active. During maintenance, the node gets no new VMs and is not fenced, even if
    /// it reboots.
    #[serde(default)]
    pub maintenance: Option<Maintenance>,
    /// Whether the node may be switched off now. Present during a drain or maintenance.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub switch_off: Option<SwitchOff>,
    /// The VMs that have left since the node's latest drain or maintenance began. Omitted if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub displaced_vms: Vec<DisplacedVm>,
    /// Whether the node can hold copies of replicated VMs. Omitted for a witness, and until the node has reported it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replication: Option<crate::NodeReplication>,
    /// VMs that exist on the host but that this cluster never placed there. Holm does not change them.
    #[serde(default)]
    pub orphans: Vec<Orphan>,
    /// The differences between the records and the node's disk files. Omitted if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub disk_differences: Vec<crate::DiskDifference>,
    /// Names of the VMs that are migrating to the node. Their reservations count as `used` in the inventory. Omitted if there
    /// are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub incoming: Vec<String>,
    /// Number of VMs with a claim on the node.
    pub vms: u64,
    pub created_at: Timestamp,
    pub revision: u64,
}

/// Amounts of one resource class on a node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Inventory {
    pub total: u64,
    /// Amount kept for the host itself.
    pub reserved: u64,
    /// Overcommit ratio. The default for CPUs is 4.0.
    pub allocation_ratio: f64,
    /// Amount that VMs may claim: (total - reserved) × ratio.
    pub capacity: u64,
    /// Sum of the VMs' claims.
    pub used: u64,
    /// Smallest amount of one claim.
    #[serde(default = "one")]
    pub min_unit: u64,
    /// Largest amount of one claim. Null if unlimited.
    #[serde(default)]
    pub max_unit: Option<u64>,
    /// Every claim is a multiple of this amount.
    #[serde(default = "one")]
    pub step_size: u64,
}

fn one() -> u64 {
    1
}

/// Values that override a node's report. Omitted fields keep the reported value.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct InventoryOverride {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub total: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reserved: Option<u64>,
    /// Overcommit ratio, above 0 and at most 1000, with up to three decimals.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub allocation_ratio: Option<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub min_unit: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_unit: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub step_size: Option<u64>,
}

/// The hypervisor that a node uses.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Hypervisor {
    pub kind: HypervisorKind,
    /// Version of the VMM. Empty for the simulated one.
    pub version: String,
    /// Why the node uses the simulated hypervisor, or why it cannot use Cloud Hypervisor. Empty if there is no problem.
    pub reason: String,
}

/// A problem of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Condition {
    pub since: Timestamp,
    pub message: String,
}

/// The record of a fenced node. Its lease expired, and its failover VMs were moved to other nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Fence {
    pub since: Timestamp,
    /// VMs that were moved away from the node.
    pub lost: Vec<LostVm>,
}

/// A VM that a fenced node lost, with the placement that ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LostVm {
    pub id: Uuid,
    /// Name of the VM. Null if it has been deleted.
    pub name: Option<String>,
    pub epoch: u64,
}

/// Progress of a node's drain.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NodeDrain {
    pub since: Timestamp,
    /// Seconds to wait for a guest to shut down.
    pub stop_timeout_s: u32,
    pub pinned: DrainPinned,
    /// Whether all VMs that must leave the node have left.
    pub done: bool,
    /// Names of the failover VMs that may still be running on the node.
    pub left_failover: Vec<String>,
    /// Names of the pinned VMs that may still be running on the node.
    pub left_pinned: Vec<String>,
    /// Whether the drain migrates all VMs. The lists of VMs then include stopped ones.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub migrate: bool,
}

/// Planned maintenance of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Maintenance {
    pub since: Timestamp,
    pub reason: Option<String>,
}

/// A VM that exists on a host but that this cluster never placed there.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Orphan {
    pub id: Uuid,
    /// Details that the node reports about the VM.
    pub message: String,
}

/// A node, by id and name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NodeRef {
    pub id: u64,
    pub name: String,
}

/// A change to an inventory override. Null restores the reported value, and omitted fields are unchanged.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct PatchInventory {
    #[serde(deserialize_with = "given", skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub total: Option<Option<u64>>,
    #[serde(deserialize_with = "given", skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub reserved: Option<Option<u64>>,
    /// Overcommit ratio, above 0 and at most 1000, with up to three decimals.
    #[serde(deserialize_with = "given", skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>)]
    pub allocation_ratio: Option<Option<f64>>,
    #[serde(deserialize_with = "given", skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub min_unit: Option<Option<u64>>,
    #[serde(deserialize_with = "given", skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub max_unit: Option<Option<u64>>,
    #[serde(deserialize_with = "given", skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub step_size: Option<Option<u64>>,
}

/// Reads a null as `Some(None)`, which restores a reported value, unlike a field that is left out.
fn given<'de, D: serde::Deserializer<'de>, T: Deserialize<'de>>(
    from: D,
) -> Result<Option<Option<T>>, D::Error> {
    Option::deserialize(from).map(Some)
}

/// A change of an inventory override, or null to restore the reported values.
#[derive(ToSchema)]
#[serde(untagged)]
#[allow(dead_code)] // Only its description is used; `Option<PatchInventory>` reads both.
pub enum InventoryChange {
    Change(PatchInventory),
    Reset,
}

/// Body of `PATCH /v1/nodes/{node}`. Omitted fields are unchanged. Send `enabled` in a separate request.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct PatchNode {
    /// Set to false to cordon the node. Its VMs keep running, but it accepts no new ones.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub enabled: Option<bool>,
    /// With `enabled, false`: reason to show to other operators.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// Labels to set, by key. Null removes a label.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, Option<String>>,
    /// Taints that replace all current taints.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub taints: Option<Vec<Taint>>,
    /// Traits that replace all traits that operators have set.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub traits: Option<Vec<String>>,
    /// Overrides by resource class. Null restores the reported values.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(value_type = BTreeMap<String, InventoryChange>)]
    pub inventory: BTreeMap<String, Option<PatchInventory>>,
}

/// A PCI device of a host.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PciDevice {
    /// The name with which VMs request the device, as in `pci_passthrough:alias=NAME:COUNT`.
    pub alias: String,
    pub vendor: String,
    pub product: String,
    pub numa_node: Option<u32>,
    /// Name of the VM that uses the device.
    pub vm: Option<String>,
}
