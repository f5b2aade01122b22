//! A node: a host that runs the daemon. The record holds what the cluster decided about it (address, enabled, up) and
//! the node's latest report (inventory, hypervisor, conditions).

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::records::free_capacity::FreeCapacity;
use crate::records::host_devices::Offer;
use crate::records::host_software::HostSoftware;
use crate::records::migration_facts::MigrationFacts;
use crate::records::mirror::ReplicationFacts;
use crate::records::network::HostLan;
use crate::records::node_profile::NodeProfile;
use crate::records::scheduling::Taint;
use crate::records::usb::UsbReport;
use crate::values::id::{BootId, Epoch, NetworkId, NodeId, Revision, Timestamp, VmId};
use crate::values::legacy;
use crate::values::limits;
use crate::values::message::Message;
use crate::values::resources::{Inventory, InventoryOverride, ResourceClass, Resources};
use crate::values::secret::Digest;

/// The capability of a node whose LVM can damage the disks of guests. Its value is the advice.
pub const LVM_GAP: &str = "setup_lvm";
/// The capability of a node that could not find this out.
pub const LVM_UNKNOWN: &str = "setup_unknown_lvm";

/// One member of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Node {
    pub id: NodeId,
    /// Unique among nodes.
    pub name: String,
    /// `host:port` of the peer service.
    pub peer_addr: String,
    /// `host:port` of the REST API, for forwarded streams (console, log, image data).
    pub api_addr: String,
    /// False when an operator cordoned the node: its VMs run on, and no new VM is placed there.
    pub enabled: bool,
    /// Why the node was cordoned: the operator's text, or a code for a drain or maintenance.
    pub disabled_reason: Option<Message>,
    /// Whether the leader hears from the node. Starts false, becomes true with its first report.
    pub up: bool,
    /// When `up` last changed.
    pub up_changed_at: Timestamp,
    /// The node's latest report; none before the first.
    pub report: Option<NodeReport>,
    /// Sequence number of the latest report.
    pub report_sequence: u64,
    /// Boots before the current one, the latest last; a report from one of them is refused.
    pub past_boots: Vec<BootId>,
    /// Revision of the current boot's first report, if another boot reported before: a proposer that had not seen it
    /// belongs to an earlier boot.
    #[serde(default, skip_serializing_if = "is_first")]
    pub boot_revision: Revision,
    /// Sum of the claims on this node, kept up to date by apply.
    pub allocated: Resources,
    /// Number of claims and free devices; kept by apply, and derived from the rest of the state.
    #[serde(skip)]
    pub free: FreeCapacity,
    /// Resources that the node offers: its report, overridden by its aggregates, overridden by the operator's values
    /// for the node. Kept by apply.
    #[serde(default)]
    pub inventory: BTreeMap<ResourceClass, Inventory>,
    /// Resources that the operator set for this node, whatever it reports.
    #[serde(default)]
    pub inventory_overrides: BTreeMap<ResourceClass, InventoryOverride>,
    #[serde(default)]
    pub labels: BTreeMap<String, String>,
    #[serde(default)]
    pub taints: BTreeSet<Taint>,
    /// Traits that the operator gave the node (`CUSTOM_…`), beside reported traits.
    #[serde(default)]
    pub traits: BTreeSet<String>,
    /// Builds that failed on this node lately; the next successful build resets the number.
    #[serde(default)]
    pub failed_builds: u32,
    /// Set while the node is fenced: it has not yet shown that none of the VMs it lost runs there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fence: Option<Fence>,
    /// When the node was last fenced, whether or not it is back.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fenced_at: Option<Timestamp>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drain: Option<Drain>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub maintenance: Option<Maintenance>,
    /// The VMs that were on the node at its latest drain, so that they can return. Some may have been deleted since.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub drained_vms: BTreeSet<VmId>,
    /// Conditions that the cluster found, beside those that the node reports; kept by apply.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub findings: BTreeMap<String, Finding>,
    /// When a second host last reported as this node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cloned_at: Option<Timestamp>,
    /// SHA-256 of the node's public key (SubjectPublicKeyInfo in DER). Certificates of the node are valid for this key only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<Digest>,
    /// Whether the node votes and holds no VMs.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub witness: bool,
    /// The latest request to use the file system that the node has now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub storage_accepted: Option<Revision>,
    /// When a fault of the storage last began or ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub storage_changed_at: Option<Timestamp>,
    /// When each network was last lost or found.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub network_changed_at: BTreeMap<NetworkId, Timestamp>,
    pub created_at: Timestamp,
    pub revision: Revision,
}

/// A node whose leases have all ended: its failover VMs were taken from it (FENCING.md, rules 8, 19, 20).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fence {
    pub at: Timestamp,
    /// Revision of the `FenceNode`; the node names it in its `UnfenceNode`.
    pub revision: Revision,
    /// VMs that were taken from the node, with the epochs of their claims.
    pub lost: BTreeMap<VmId, Epoch>,
}

/// A drain of a node: its VMs are being moved or stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Drain {
    pub since: Timestamp,
    /// How long a guest may take to shut down before it is powered off.
    pub stop_timeout_s: u32,
    pub pinned: DrainPinned,
    /// Set if the drain migrates all VMs. Otherwise it moves only the running failover VMs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub migration: Option<DrainMigration>,
}

/// The options of a drain that migrates.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DrainMigration {
    /// Whether a running VM that cannot migrate live is stopped for a cold migration.
    pub allows_cold: bool,
    /// Whether [`Drain::pinned`] applies to the VMs that cannot migrate. Otherwise they block the drain.
    pub has_fallback: bool,
    /// None for the default of a migration.
    pub max_pause_ms: Option<u64>,
    /// The revision of the latest request for this drain. Only migrations that end later count as attempts. Apply sets it,
    /// and ignores the value in a command.
    pub round: Revision,
}

/// How a drain treats pinned VMs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum DrainPinned {
    /// Pinned VMs are shut down, and started again when the node is uncordoned.
    Stop,
    /// Pinned VMs run on; the drain is done when all other VMs have left.
    Keep,
}

impl DrainPinned {
    /// The value as users write it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Stop => "stop",
            Self::Keep => "keep",
        }
    }
}

/// Announced work on the machine: no VM is placed there and the node is not fenced, also across its boots.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Maintenance {
    pub since: Timestamp,
    pub reason: Option<String>,
}

/// A node's report about itself. A newer report replaces it as a whole.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeReport {
    pub boot_id: BootId,
    /// Version of the node's daemon.
    pub version: String,
    pub hypervisor: HypervisorFacts,
    pub inventory: BTreeMap<ResourceClass, Inventory>,
    /// Problems of the node by condition name; empty when there are none.
    pub conditions: BTreeMap<String, Condition>,
    /// Facts for `ComputeCapabilities`: `arch`, `cpu_model`, `hypervisor_type` …
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub capabilities: BTreeMap<String, String>,
    /// Traits in Placement's words (`HW_CPU_X86_AVX2` …).
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub traits: BTreeSet<String>,
    /// CPUs and PCI devices that VMs may hold for themselves.
    #[serde(default, skip_serializing_if = "Offer::is_empty")]
    pub offer: Offer,
    /// One-minute load average per CPU, in thousandths, coarsely rounded.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub load_thousandths: u64,
    /// VMs found on the host that this cluster never placed there, with what the node knows of each; Holm leaves them
    /// alone. At most [`ORPHANS_MAX`].
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub orphans: BTreeMap<VmId, Message>,
    /// None before cluster version 6.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub migration: Option<MigrationFacts>,
    /// None before cluster version 6.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replication: Option<Box<ReplicationFacts>>,
    /// None before cluster version 8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub profile: Option<Box<NodeProfile>>,
    /// The LANs on which the host has an address. Empty before cluster version 10.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub lans: BTreeMap<NetworkId, HostLan>,
    /// None before cluster version 10.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub software: Option<Box<HostSoftware>>,
    /// None before cluster version 10, and while it would be empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub usb: Option<Box<UsbReport>>,
}

fn is_first(revision: &Revision) -> bool {
    *revision == Revision::default()
}

fn is_zero(n: &u64) -> bool {
    *n == 0
}

impl Node {
    /// Whether the node has the trait, reported or given by an operator.
    pub fn has_trait(&self, name: &str) -> bool {
        self.traits.contains(name) || self.report.as_ref().is_some_and(|report| report.traits.contains(name))
    }
}

/// The capability with the SHA-256 of the node's Cloud Hypervisor.
pub const HYPERVISOR_SHA256: &str = "hypervisor_sha256";

/// `v53.2.1` as 53,002,001: the first three numbers of a version, the second and third capped at 999; 0 for a text
/// without a version.
pub fn version_number(version: &str) -> i64 {
    let mut parts = [0i64; 3];
    let mut at = 0;
    for byte in version.strip_prefix('v').unwrap_or(version).bytes() {
        match byte {
            b'0'..=b'9' => parts[at] = (parts[at] * 10 + i64::from(byte - b'0')).min(1_000_000_000),
            b'.' | b'-' | b'+' if at < 2 => at += 1,
            _ => break,
        }
    }
    (parts[0] * 1000 + parts[1].min(999)) * 1000 + parts[2].min(999)
}

/// The hypervisor that a node drives.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HypervisorFacts {
    pub kind: HypervisorKind,
    /// Version string of the VMM, empty for the simulated hypervisor.
    pub version: String,
    /// Why the node simulates VMs, or why its real hypervisor does not work; empty when all is well.
    pub reason: String,
}

/// Kinds of hypervisors.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum HypervisorKind {
    CloudHypervisor,
    /// Simulated in memory: no guest runs.
    Simulated,
}

impl NodeReport {
    /// Cuts long texts, as apply does: a node that compares its report with the recorded one must not find a difference
    /// for ever.
    pub fn clip(&mut self) {
        self.hypervisor.reason = limits::clip(&self.hypervisor.reason);
        for condition in self.conditions.values_mut() {
            condition.message = limits::clip(&condition.message);
        }
        while self.orphans.len() > ORPHANS_MAX {
            self.orphans.pop_last();
        }
        for orphan in self.orphans.values_mut() {
            *orphan = orphan.clip();
        }
        self.software.iter_mut().for_each(|it| it.clip());
        if let Some(facts) = &mut self.replication {
            facts.no_drbd.iter_mut().chain(&mut facts.no_mesh).for_each(|cause| *cause = cause.clip());
        }
    }
}

/// A problem of a node, for a person to read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Condition {
    pub since: Timestamp,
    pub message: String,
}

/// A problem of a node that the cluster found.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    pub since: Timestamp,
    pub message: Message,
}

/// Whether an entry of [`NodeReport::orphans`] describes a VM that runs or may run.
pub fn orphan_runs(description: &Message) -> bool {
    match description {
        Message::Coded(coded) => coded.code() != "orphan_stopped",
        Message::Text(text) => legacy::has_running_orphan_mark(text),
    }
}

/// Number of past boots that a node's record keeps.
pub const PAST_BOOTS: usize = 8;
/// Most orphans that a report names.
pub const ORPHANS_MAX: usize = 64;

#[cfg(test)]
mod tests {
    use super::{Condition, NodeReport, version_number};
    use crate::values::id::Timestamp;

    #[test]
    fn a_clipped_report_is_not_clipped_again() {
        let mut report: NodeReport = serde_json::from_value(serde_json::json!({
            "boot_id": uuid::Uuid::nil(), "version": "v", "inventory": {}, "conditions": {},
            "hypervisor": { "kind": "simulated", "version": "", "reason": "r".repeat(5_000) },
        }))
        .expect("a report");
        let message = "missing; ".repeat(500);
        report.conditions.insert("PartsMissing".into(), Condition { since: Timestamp(1), message });
        report.clip();
        let once = report.clone();
        report.clip();
        assert_eq!(report, once);
        assert!(
            once.hypervisor.reason.len() < 2_000 && once.conditions["PartsMissing"].message.len() < 2_000
        );
    }

    #[test]
    fn versions_compare_by_number() {
        let cases =
            [("v53.0", 53_000_000), ("53.0-246-g1", 53_000_246), ("9.10.11", 9_010_011), ("v9", 9_000_000)];
        for (version, expected) in cases {
            assert_eq!(version_number(version), expected, "{version}");
        }
        for nothing in ["", "v", "latest", "."] {
            assert_eq!(version_number(nothing), 0, "{nothing:?}");
        }
    }
}
