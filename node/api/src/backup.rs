//! Backups of VMs: what is kept of a VM beside its disk, and the parts of the answer to `GET /v1/vms/{vm}/backup`.
//!
//! Each part begins with its kind, one byte, and its length, four bytes with the highest first. A part of kind 0 is a
//! [`BackupProgress`] in JSON, one of kind 1 the next bytes of a disk: raw, packed with zstd. The root disk comes first,
//! and [`BackupProgress::Volume`] begins each local volume. An answer without
//! [`BackupProgress::End`] at its end was cut off.

use std::collections::BTreeMap;

use holm_model::vm::{GuestProfile, MissingPart};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::image::ImageKind;
use crate::restore::Predecessor;
use crate::snapshot::SetSnapshotSchedule;
use crate::time::Timestamp;
use crate::vm::{CreateVm, GuestLimits, Readiness, Smbios};

/// The format of a [`VmBackup`] without local volumes, which all releases read.
pub const FORMAT: u32 = 1;
/// The format of a backup with local volumes. Earlier releases refuse it, because they would restore only the root disk.
pub const FORMAT_WITH_VOLUMES: u32 = 2;
/// The format of a backup with [`VmBackup::excluded_volumes`]. Earlier releases refuse it, and cannot make it, because they would
/// count it as a replacement for the last backup of such a volume. It can have everything of the other formats too.
pub const FORMAT_WITH_EXCLUDED_VOLUMES: u32 = 6;
/// The format of a backup whose interfaces have security groups, bandwidth limits or extra addresses. Earlier releases
/// refuse it, because they would restore the VM without them. It can have local volumes too.
pub const FORMAT_WITH_INTERFACE_OPTIONS: u32 = 3;
/// The format of a backup of a VM with an initramfs or without a seed. It can have everything of the earlier formats too.
pub const FORMAT_WITH_BOOT_OPTIONS: u32 = 4;
/// A client that requests this format stores [`VmBackup::screen`]. No backup is marked with it.
pub const FORMAT_WITH_SCREEN: u32 = 5;
/// Likewise for [`VmBackup::usb`], [`VmBackup::smbios`] and [`VmBackup::limits`].
pub const FORMAT_WITH_USB: u32 = 6;
pub const LATEST_FORMAT: u32 = FORMAT_WITH_USB;
/// A longer part is damage.
const PART_MAX: usize = 16 << 20;

/// The data that is needed to recreate a VM, except its disk. It includes the VM's user data, which can contain
/// secrets.
///
/// Earlier releases refuse unknown fields inside `vm` and ignore them at the top level, so additions to format 1 belong
/// at the top level.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VmBackup {
    pub format: u32,
    /// Id of the VM.
    pub id: Uuid,
    /// Name of the VM's cluster.
    pub cluster: String,
    /// Id of the VM's cluster. Earlier releases did not record it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster_id: Option<Uuid>,
    /// The instance id that cloud-init received, if it differs from the VM's id.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub instance_id: Option<Uuid>,
    /// The VMs from whose backups this VM descends, the most recent first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub predecessors: Vec<Predecessor>,
    pub project: String,
    pub taken_at: Timestamp,
    /// The request that creates the VM, with the names from its original cluster.
    pub vm: CreateVm,
    /// Whether the VM was on.
    pub was_on: bool,
    /// The images that the request refers to.
    pub images: Vec<BackupImage>,
    /// Size of the root disk. Null if the VM has none.
    pub disk_bytes: Option<u64>,
    /// How long the guest was paused.
    pub paused_ms: u64,
    /// Whether the guest's agent had frozen its file systems.
    #[serde(default)]
    pub frozen: bool,
    /// Why a guest with an agent was not frozen.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub freeze_problem: Option<String>,
    /// Descriptions of the parts of the VM that the backup does not include.
    #[serde(default)]
    pub left_out: Vec<String>,
    /// The local volumes, whose data is in the backup. `vm.volumes` names only the shared ones.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub volumes: Vec<BackupVolume>,
    /// The local volumes that a user has left out of backups. `left_out` describes them too.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub excluded_volumes: Vec<BackupVolume>,
    /// The serial numbers of the project's other such volumes, which the VM may have had. A client keeps their last backup, and does not store this list.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub other_excluded_serials: Vec<String>,
    /// The VM's virtual hardware. Earlier releases did not record it, and had only the original profile.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub profile: Option<GuestProfile>,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub description: String,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tags: Vec<String>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub metadata: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub protected: bool,
    /// The number of copies of a replicated VM.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub copies: Option<u32>,
    /// Whether an interface kept its name in the guest when an earlier one was detached. In a new VM, it gets another name.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_shifted_interfaces: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub snapshot_schedule: Option<SetSnapshotSchedule>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub readiness: Option<Readiness>,
    /// It does not raise `format`, so that earlier releases can still restore the VM, without its screen.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub screen: bool,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub usb: Vec<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub smbios: Option<Smbios>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limits: Option<GuestLimits>,
    /// A part of the virtual hardware, like `profile`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub one_socket: bool,
    /// The extra specs that the VM took from its flavor. Earlier releases did not record them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub extra_specs: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hold: Option<Box<BackupHold>>,
}

/// The reasons for which the VM had to stay off. They also apply after a restore.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct BackupHold {
    pub missing: Vec<MissingPart>,
    /// The networks on which its interface lacked a security group.
    pub unfiltered_networks: Vec<String>,
    /// The VMs whose identity it had.
    pub originals: Vec<Uuid>,
}

/// A local volume in a backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupVolume {
    pub name: String,
    /// The serial number that the guest sees.
    pub serial: String,
    pub size_gib: u64,
}

/// An image that a VM was created from. The image is not part of the backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupImage {
    pub name: String,
    pub kind: ImageKind,
    pub sha256: String,
    pub size_bytes: u64,
    #[serde(default)]
    pub properties: BTreeMap<String, String>,
}

/// A progress message of a running backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum BackupProgress {
    /// The node is copying the disk while the guest runs.
    Copying { done_bytes: u64, total_bytes: u64 },
    /// The guest has resumed. Its disk follows, if it has one.
    Vm(Box<VmBackup>),
    /// The following bytes belong to this entry of [`VmBackup::volumes`], counted from 0. Not in format 1.
    Volume { index: usize },
    /// The number of bytes of the current disk that were sent so far.
    Sent { done_bytes: u64 },
    /// The backup is complete.
    End,
    /// The backup failed.
    Failed { detail: String, hint: Option<String> },
}

/// One part of the response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BackupPart {
    News(BackupProgress),
    Disk(Vec<u8>),
}

impl BackupPart {
    /// The part as it is sent.
    pub fn to_bytes(&self) -> Vec<u8> {
        let json;
        let (kind, content) = match self {
            Self::News(news) => {
                json = serde_json::to_vec(news).unwrap_or_default();
                (0, &json)
            }
            Self::Disk(bytes) => (1, bytes),
        };
        let length = u32::try_from(content.len()).unwrap_or(u32::MAX);
        let mut bytes = Vec::with_capacity(5 + content.len());
        bytes.push(kind);
        bytes.extend(length.to_be_bytes());
        bytes.extend(content);
        bytes
    }
}

/// Splits the received bytes into parts.
#[derive(Debug, Default)]
pub struct BackupParts {
    received: Vec<u8>,
}

impl BackupParts {
    /// Adds what has arrived.
    pub fn push(&mut self, bytes: &[u8]) {
        self.received.extend_from_slice(bytes);
    }

    /// The next part, once it is whole.
    ///
    /// # Errors
    /// When this is not such an answer.
    pub fn next_part(&mut self) -> Result<Option<BackupPart>, String> {
        let [kind, length @ ..] = match self.received.first_chunk::<5>() {
            Some(head) => *head,
            None => return Ok(None),
        };
        let length = u32::from_be_bytes(length) as usize;
        if kind > 1 || length > PART_MAX {
            return Err("the response is not a valid backup".to_owned());
        }
        if self.received.len() < 5 + length {
            return Ok(None);
        }
        let rest = self.received.split_off(5 + length);
        let mut part = std::mem::replace(&mut self.received, rest);
        part.drain(..5);
        match kind {
            0 => serde_json::from_slice(&part).map(BackupPart::News).map_err(|error| error.to_string()),
            _ => Ok(BackupPart::Disk(part)),
        }
        .map(Some)
    }
}
