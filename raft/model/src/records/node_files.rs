//! The differences that a node has found between its files and the records. Holm reports them, and never resolves them itself.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::records::smbios::Smbios;
use crate::records::vm::GuestLimits;
use crate::values::id::{DiskId, Epoch, Revision, SnapshotId, VmId, VolumeId};

/// Most entries in each list of [`NodeFiles`]. The others are reported when these are resolved.
pub const DIFFERENCES_MAX: usize = 256;

/// The latest comparison of one node. Missing root disks and volumes are in their own records.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeFiles {
    /// The size in GiB of each file that is larger than its record.
    pub larger: BTreeMap<DiskId, u64>,
    /// Ready snapshots that lack a file.
    pub missing_snapshots: BTreeSet<SnapshotId>,
    /// Volumes that a running guest has, although its record does not list them.
    pub unrecorded_users: BTreeMap<VolumeId, VmId>,
    pub orphans: Vec<Orphan>,
    /// Only the VMs with a pause of a second or more. It needs `Feature::Pauses`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub pauses: BTreeMap<VmId, ExpectedPauses>,
}

/// For how long a running guest is expected to stand still, in whole seconds. 0 stands for less than one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExpectedPauses {
    pub snapshot_s: u32,
    /// A backup can leave out volumes.
    pub backup_s: u32,
}

/// Files that no record explains.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Orphan {
    /// The id of the VM, the volume or the snapshot.
    pub id: Uuid,
    pub kind: OrphanKind,
    /// The name of the VM or the serial number of the volume, if the files record it.
    pub name: Option<String>,
    pub disks: Vec<FoundDisk>,
    /// The space that the files of a snapshot occupy. 0 for other kinds, whose guest may be writing.
    pub data_bytes: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(clippy::large_enum_variant, reason = "a node has few orphans")]
pub enum OrphanKind {
    Vm(OrphanVm),
    /// One of the two copies of a VM's disks. `began` identifies its mirror.
    Copy {
        began: Revision,
    },
    Volume,
    Snapshot {
        vm: VmId,
    },
}

/// The directory of a placement that the cluster has no record of.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrphanVm {
    pub epoch: Epoch,
    /// The run, while the guest is running.
    pub run: Option<u64>,
    /// Whether another cluster placed the VM.
    pub is_foreign: bool,
    /// Whether a migration has copied only a part of the disks.
    pub is_incomplete: bool,
    /// The vCPUs and the memory in MiB of the latest run.
    pub size: Option<(u32, u64)>,
    /// The local volumes of the latest run.
    pub volumes: Vec<VolumeId>,
    pub snapshots: Vec<SnapshotId>,
    /// None if the latest run booted in the usual way, or is unknown. From cluster version 8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub boot: Option<OrphanBoot>,
}

/// The options with which an orphan last booted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrphanBoot {
    /// Whether a separate kernel booted its disk.
    pub has_kernel: bool,
    pub has_initramfs: bool,
    /// The SHA-256 of each, unless the file came with a migration.
    pub kernel_sha256: Option<String>,
    pub initramfs_sha256: Option<String>,
    pub cmdline: Option<String>,
    pub has_no_seed: bool,
    /// It needs `Feature::Screen`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_screen: bool,
    /// It needs `Feature::Usb`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub usb: Vec<String>,
    /// It needs `Feature::Smbios`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub smbios: Option<Box<Smbios>>,
    /// It needs `Feature::GuestLimits`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limits: Option<Box<GuestLimits>>,
    /// It needs `Feature::OneSocket`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_one_socket: bool,
}

/// A disk file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FoundDisk {
    pub id: DiskId,
    pub size_gib: u64,
}

impl NodeFiles {
    pub fn orphan(&self, id: Uuid) -> Option<&Orphan> {
        self.orphans.iter().find(|orphan| orphan.id == id)
    }

    /// Cuts the lists to their limit, as apply does.
    pub fn clip(&mut self) {
        self.larger = self.larger.iter().map(|(id, gib)| (*id, *gib)).take(DIFFERENCES_MAX).collect();
        self.missing_snapshots = self.missing_snapshots.iter().copied().take(DIFFERENCES_MAX).collect();
        self.orphans.truncate(DIFFERENCES_MAX);
        if self.pauses.len() > DIFFERENCES_MAX {
            let mut pauses = Vec::from_iter(std::mem::take(&mut self.pauses));
            pauses.sort_by_key(|(_, it)| std::cmp::Reverse(it.snapshot_s));
            self.pauses = pauses.into_iter().take(DIFFERENCES_MAX).collect();
        }
    }
}

impl OrphanKind {
    /// The kind as users read it.
    pub fn as_str(&self) -> &'static str {
        match self {
            Self::Vm(_) => "vm",
            Self::Copy { .. } => "copy",
            Self::Volume => "volume",
            Self::Snapshot { .. } => "snapshot",
        }
    }
}

/// A name for a volume or a snapshot whose record was lost.
pub fn recovered_name(id: Uuid) -> String {
    format!("recovered-{:08x}", id.as_u128() & 0xffff_ffff)
}
