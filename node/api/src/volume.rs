//! Shared volumes: storage outside the cluster, with the same path on every node.

pub use holm_model::volume::VolumeLock;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use uuid::Uuid;

use crate::time::Timestamp;

/// A shared volume. Holm never changes its data.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Volume {
    pub id: Uuid,
    pub name: String,
    pub project: String,
    /// Path of the storage, the same on every node.
    pub path: String,
    pub read_only: bool,
    pub lock: VolumeLock,
    /// Names of the VMs that use the volume.
    pub vms: Vec<String>,
    pub created_at: Timestamp,
    pub revision: u64,
}

/// Body of `POST /v1/volumes`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateVolume {
    /// A name of 1 to 63 letters, digits, `-`, `_` and `.` that is unique within the project.
    pub name: String,
    /// Absolute path that refers to the same storage on every node, such as `/dev/disk/by-id/wwn-0x5000c500a0b1c2d3`.
    pub path: String,
    /// Whether the volume is read-only. Any number of VMs can use a read-only volume, and it needs no lock.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub read_only: bool,
    #[serde(default)]
    pub lock: VolumeLock,
}
