//! The risks of a VM that an administrator has accepted.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::values::id::{DiskId, Timestamp, VolumeId};

/// The part that is permanently lost: the VM's node with its disks, only the disk of that node, or the whole site.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum LossKind {
    Node,
    Disk,
    Site,
}

impl LossKind {
    pub const ALL: [Self; 3] = [Self::Node, Self::Disk, Self::Site];

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Node => "node",
            Self::Disk => "disk",
            Self::Site => "site",
        }
    }
}

/// How much of a VM's data would be lost, from the best case to the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum DataAtRisk {
    /// Only the writes that the guest had not flushed.
    Nothing,
    SinceBackup,
    /// Holm cannot confirm that a backup would be usable.
    Unknown,
    /// At least one whole disk.
    SomeDisks,
    All,
}

/// One defect in the protection of a VM.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Weakness {
    /// A failover VM would not fail over.
    NoFailover,
    OldBackup,
    /// The backup lacks a local disk.
    PartialBackup,
    /// The repository may be lost together with the VM.
    UnknownPlace,
    /// Only a client has stored the backup.
    Downloaded,
    UnconfirmedSheet,
    /// The catalogue may list backups that the store cannot deliver.
    UnverifiedStore,
    FailedDrill,
    MissingImage,
    /// A failover VM would return without a USB device that it needs.
    MissingUsbDevice,
}

/// The size of one risk, in a form that can be compared.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Exposure {
    pub data: DataAtRisk,
    pub weaknesses: BTreeSet<Weakness>,
    /// None in an acceptance from before `Feature::RiskExtent`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub extent: Option<Extent>,
}

/// The data that a loss would cost.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Extent {
    /// The size in GiB of each disk that would be lost completely. That of a shared volume is unknown, and counts as 0.
    pub disks: BTreeMap<DiskId, u64>,
    /// The time to which the other disks would return.
    pub backup_at: Option<Timestamp>,
}

impl Exposure {
    pub fn is_risk(&self) -> bool {
        self.data > DataAtRisk::SinceBackup || !self.weaknesses.is_empty()
    }

    /// Whether `data` alone does not tell how many disks would be lost. Without an extent, it stands for one.
    pub fn needs_extent(&self) -> bool {
        self.data == DataAtRisk::SomeDisks && self.extent.as_ref().is_some_and(|it| it.disks.len() > 1)
    }
}

/// One risk, and the VM's volumes and latest backup, as they were at the acceptance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AcceptedRisk {
    pub exposure: Exposure,
    pub volumes: BTreeSet<VolumeId>,
    pub last_backup_at: Option<Timestamp>,
    pub reason: String,
    pub actor: String,
    pub at: Timestamp,
}
