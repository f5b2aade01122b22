//! Backups of VMs: what is kept of a VM beside its disk, and the parts of the answer to `GET /v1/vms/{vm}/backup`.
//!
//! Each part begins with its kind, one byte, and its length, four bytes with the highest first. A part of kind 0 is a
//! [`BackupProgress`] in JSON, one of kind 1 the next bytes of the disk: raw, packed with zstd. An answer without
//! [`BackupProgress::End`] at its end was cut off.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::image::ImageKind;
use crate::restore::Predecessor;
use crate::time::Timestamp;
use crate::vm::CreateVm;

/// The format of [`VmBackup`] that this release writes, and the latest that it reads.
pub const FORMAT: u32 = 1;
/// A longer part is damage.
const PART_MAX: usize = 16 << 20;

/// All that is needed to make a VM again, but its disk. Holds the VM's user data, which may be secret.
///
/// Earlier releases refuse unknown fields in `vm` and ignore them beside it, so additions to format 1 belong beside it.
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
    /// The instance id that cloud-init got, if it is not the VM's id.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub instance_id: Option<Uuid>,
    /// The VMs that this one continues, the nearest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub predecessors: Vec<Predecessor>,
    pub project: String,
    pub taken_at: Timestamp,
    /// The request that creates the VM, with names that its cluster knew.
    pub vm: CreateVm,
    /// Whether the VM was on.
    pub was_on: bool,
    /// The images that the request names.
    pub images: Vec<BackupImage>,
    /// Size of the root disk; null if the VM has none.
    pub disk_bytes: Option<u64>,
    /// For how long the guest was paused.
    pub paused_ms: u64,
    /// Names the parts of the VM that the backup leaves out, for people.
    #[serde(default)]
    pub left_out: Vec<String>,
}

/// An image that a VM was made from. It is not part of the backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupImage {
    pub name: String,
    pub kind: ImageKind,
    pub sha256: String,
    pub size_bytes: u64,
    #[serde(default)]
    pub properties: BTreeMap<String, String>,
}

/// News about a backup that is being made.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum BackupProgress {
    /// The node copies the disk first, while the guest runs.
    Copying { done_bytes: u64, total_bytes: u64 },
    /// The guest runs on, and its disk follows, if it has one.
    Vm(Box<VmBackup>),
    /// So much of the disk was sent.
    Sent { done_bytes: u64 },
    /// The backup is whole.
    End,
    /// There is no backup.
    Failed { detail: String, hint: Option<String> },
}

/// One part of the answer.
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

/// Reads parts out of what has arrived.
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
            return Err("the answer is not a backup".to_owned());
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
