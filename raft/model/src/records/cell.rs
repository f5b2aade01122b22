//! Cells: clusters that have joined another one, their *top*. A cell stays a cluster of its own; the top chooses a cell for each
//! new VM, and knows of each VM what lists, names and quotas need ([`CellVm`](super::cell_vm::CellVm)).

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::records::host_software::HostSoftware;
use crate::records::line::{RecoveryGrant, Roster};
use crate::values::id::{ClusterId, Revision, Timestamp, VolumeId};
use crate::values::limits::{NODES_MAX, clip};
use crate::values::resources::Resources;
use crate::values::secret::{Digest, Secret};
use crate::values::shared::Shared;

/// A cluster that has joined this one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cell {
    /// The id of its cluster.
    pub id: ClusterId,
    /// Unique among the cells.
    pub name: String,
    /// Digest of the secret by which the cell proves its identity.
    pub secret: Digest,
    /// Whether the cell gets new VMs.
    pub enabled: bool,
    /// Whether its VMs are moved to other cells.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub draining: bool,
    /// Whether the leader of the top reaches the cell.
    pub up: bool,
    /// When `up` last changed. While the cell is down, the top knows its VMs as they were then.
    pub up_changed_at: Timestamp,
    /// What the cell last reported of itself; none before its first report.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub summary: Option<CellSummary>,
    /// Revision of the cell's own state up to which the top knows its VMs.
    pub known: Revision,
    /// What the cell has copied of the records that are written here for all cells.
    #[serde(default)]
    pub common: AsOf,
    pub joined_at: Timestamp,
    pub revision: Revision,
    /// The recoveries that this top has permitted, the latest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub recoveries: Vec<RecoveryGrant>,
    /// The secrets and the keys of the machines that were replaced, the latest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub revoked: Vec<Digest>,
}

impl Cell {
    pub fn roster(&self) -> Option<&Roster> {
        self.summary.as_ref()?.roster.as_ref()
    }
}

/// What a cell reports of itself, for the choice of a cell.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CellSummary {
    /// Number of nodes, and of those that are up.
    pub nodes: u32,
    pub nodes_up: u32,
    /// Room for new VMs in each availability zone.
    #[serde(default)]
    pub zones: BTreeMap<String, ZoneRoom>,
    /// Traits that a node of the cell has.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub traits: BTreeSet<String>,
    /// Digests of the images that the cell holds.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub images: BTreeSet<Digest>,
    /// None if no VM needs a backup, and before cluster version 7.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backups: Option<BackupAge>,
    /// None if the cell cannot report them, and before cluster version 8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problems: Option<CellProblems>,
    /// None if the cell cannot report them, and before cluster version 8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hosts: Option<HostSummary>,
    /// The operating system of each node, by the node's name. None before cluster version 10.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub software: Option<BTreeMap<String, Option<HostSoftware>>>,
    /// The cell's cluster version. None if the cell cannot report it, and before the top has version 9.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<u32>,
    /// The time between two heartbeats, unless it is the default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub interval_s: Option<u32>,
    /// None before both clusters have version 10.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub roster: Option<Roster>,
    /// The location from which the site can be restored. None before the top has version 10.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repository: Option<String>,
    /// The newest local volumes with data, which the backups may lack, with their qualified names. Empty before the top has
    /// version 10.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub newest_volumes: Vec<(VolumeId, String)>,
}

impl CellSummary {
    pub const VOLUMES_MAX: usize = 64;
}

/// The software on the hosts of a cluster, according to the latest report of each.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct HostSummary {
    /// The releases of Holm that the nodes run.
    pub releases: Vec<String>,
    /// The names of the nodes whose hosts have updates that need a reboot.
    pub pending_reboots: Vec<String>,
}

impl HostSummary {
    /// A report within the limits of the top.
    pub fn bounded(&self) -> Self {
        let bounded = |texts: &[String]| texts.iter().take(NODES_MAX).map(|text| clip(text)).collect();
        Self { releases: bounded(&self.releases), pending_reboots: bounded(&self.pending_reboots) }
    }
}

/// A report of [`CellSummary::software`] within the limits of the top.
pub fn bounded_software(
    nodes: &BTreeMap<String, Option<HostSoftware>>,
) -> BTreeMap<String, Option<HostSoftware>> {
    let mut bounded =
        BTreeMap::from_iter(nodes.iter().take(NODES_MAX).map(|(name, host)| (clip(name), host.clone())));
    bounded.values_mut().flatten().for_each(HostSoftware::clip);
    bounded
}

/// The problems of a cell. They are texts, because the cell may know kinds that its top does not.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct CellProblems {
    /// The number of problems that fail the cell's check.
    pub failing: u32,
    pub warnings: u32,
    /// The headlines of the first ten. Those that fail the check come first.
    pub headlines: Vec<String>,
    /// The names of the first 100 nodes that are down.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nodes_down: Vec<String>,
}

impl CellProblems {
    pub const HEADLINES_MAX: usize = 10;
    pub const NODES_DOWN_MAX: usize = 100;

    /// A report within the limits of the top.
    pub fn bounded(&self) -> Self {
        Self {
            headlines: self.headlines.iter().take(Self::HEADLINES_MAX).map(|text| clip(text)).collect(),
            nodes_down: self.nodes_down.iter().take(Self::NODES_DOWN_MAX).map(|name| clip(name)).collect(),
            ..*self
        }
    }
}

/// The backups of the VMs of a cluster that need one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupAge {
    /// The oldest of the VMs' latest backups, rounded down to a minute.
    pub oldest_at: Option<Timestamp>,
    pub vms_without_backup: u32,
}

/// Room for new VMs in one availability zone of a cell.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ZoneRoom {
    /// Free on all nodes of the zone that take new VMs.
    pub free: Amounts,
    /// Free on the one of them that has most free memory.
    pub largest: Amounts,
}

/// Amounts of the classes that every VM asks for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Amounts {
    pub vcpus: u64,
    pub memory_mib: u64,
    pub disk_gib: u64,
}

/// In a cell: the cluster that it has joined.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Top {
    pub id: ClusterId,
    pub name: String,
    /// Name of this cluster among the cells of the top.
    pub cell: String,
    /// Addresses of the top's REST services, `host:port`.
    pub addresses: Vec<String>,
    /// Fingerprint of the top's certificate authority; none while the top is open.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fingerprint: Option<Digest>,
    /// The secret by which this cluster proves to the top which cell it is.
    pub secret: Secret,
    #[serde(default, skip_serializing_if = "is_default")]
    pub common: Shared<Common>,
}

fn is_default(common: &Shared<Common>) -> bool {
    **common == Common::default()
}

/// A moment of a top's state. Later ones are greater, also after the top was restored from a backup.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct AsOf {
    pub generation: u32,
    pub revision: Revision,
}

/// In a cell: which of its records the top has written for all cells. They are changed there. A different record that this cluster
/// has under the same name stays its own.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Common {
    pub as_of: AsOf,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub projects: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub flavors: BTreeSet<String>,
    /// Project and name of each key pair.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub keypairs: BTreeSet<(String, String)>,
    /// Access tokens and their secrets. One that was deleted here stays so until the top gives its name to another.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub access_tokens: BTreeMap<String, Digest>,
    /// Limits by project for VMs that are created here: their share of the top's quota.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub lent: BTreeMap<String, Resources>,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub withdrawals: BTreeSet<Withdrawal>,
}

/// A top has ended the sharing of an image. Copies in cells can have other ids and names, so the digest identifies them.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Withdrawal {
    pub project: String,
    pub sha256: String,
    /// The top's revision. It distinguishes a repeated withdrawal from the first.
    pub revision: Revision,
}

impl Withdrawal {
    pub fn covers(&self, project: &str, sha256: &str) -> bool {
        self.project == project && self.sha256 == sha256
    }
}

/// The share of a project's quota that VMs may use which are created in one cell, and not at the top.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Loan {
    pub amount: Resources,
    /// The most that the cell may hold to, which is more than `amount` until it has confirmed a lower one.
    pub in_force: Resources,
    /// Revision at which `amount` last changed.
    pub revision: Revision,
}
