//! The risks of a VM that an administrator has accepted.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::values::id::{Timestamp, VolumeId};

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
}

impl Exposure {
    pub fn is_risk(&self) -> bool {
        self.data > DataAtRisk::SinceBackup || !self.weaknesses.is_empty()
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
