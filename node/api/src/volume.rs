//! Volumes: disks that exist independently of VMs. A local volume is stored on one node. A shared volume is storage
//! outside the cluster, with the same path on every node.

pub use holm_model::volume::VolumeLock;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use uuid::Uuid;

use crate::time::Timestamp;

/// A local or shared volume.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Volume {
    pub id: Uuid,
    pub name: String,
    pub project: String,
    #[serde(default)]
    pub kind: VolumeKind,
    /// One of `available`, `attaching`, `in-use`, `detaching`, `growing`, `deleting`, `missing` and `lost`. More values
    /// may be added.
    #[serde(default)]
    pub status: String,
    /// Why the volume is missing or lost, or why its node cannot grow or delete it.
    #[serde(default)]
    pub problem: Option<String>,
    /// Size of a local volume.
    #[serde(default)]
    pub size_gib: Option<u64>,
    /// Name of the node that stores a local volume. Null until the volume is first attached.
    #[serde(default)]
    pub node: Option<String>,
    /// Whether that node is up.
    #[serde(default)]
    pub node_up: Option<bool>,
    /// The copies of a local volume that is attached to a replicated VM. Omitted for other volumes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub copies: Vec<crate::DiskCopy>,
    /// Path of a shared volume's storage, the same on every node. Empty for a local volume.
    pub path: String,
    pub read_only: bool,
    pub lock: VolumeLock,
    /// Whether the backups of its VM leave this local volume out. A shared volume is never in a backup.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub no_backup: bool,
    /// Names of the VMs that use the volume, including VMs that have not released it yet.
    pub vms: Vec<String>,
    /// The serial number that guests see. It never changes.
    #[serde(default)]
    pub serial: String,
    /// The volume's path in a Linux guest.
    #[serde(default)]
    pub guest_path: String,
    pub created_at: Timestamp,
    pub revision: u64,
}

/// The values of [`Volume::status`].
pub mod status {
    pub const AVAILABLE: &str = "available";
    pub const ATTACHING: &str = "attaching";
    pub const IN_USE: &str = "in-use";
    pub const DETACHING: &str = "detaching";
    pub const GROWING: &str = "growing";
    pub const DELETING: &str = "deleting";
    /// The node has not yet taken the volume's file from the trash.
    pub const RESTORING: &str = "restoring";
    /// The volume's node does not find its file.
    pub const MISSING: &str = "missing";
    /// The volume's node was removed.
    pub const LOST: &str = "lost";
}

/// Where a volume's data is stored.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum VolumeKind {
    /// On storage outside the cluster. Holm never changes its data.
    #[default]
    Shared,
    /// On the cluster's own disks.
    Local,
}

/// Body of `POST /v1/volumes`. Specify `size_gib` or `image` for a local volume, or `path` for a shared one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateVolume {
    /// A name of 1 to 63 letters, digits, `-`, `_` and `.` that is unique within the project.
    pub name: String,
    /// Creates an empty local volume of this size.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(minimum = 1, maximum = 65536)]
    pub size_gib: Option<u64>,
    /// Creates a local volume with the data of this image, given by name or id. `size_gib` defaults to the image's size.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,
    /// Registers shared storage, which requires the administrator role. The absolute path must refer to the same storage
    /// on every node, such as `/dev/disk/by-id/wwn-0x5000c500a0b1c2d3`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
    /// Whether a shared volume is read-only. Any number of VMs can use a read-only volume, and it needs no lock.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub read_only: bool,
    #[serde(default)]
    pub lock: VolumeLock,
    /// Leaves a local volume out of the backups of its VM. Needs cluster version 10.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub no_backup: bool,
}

/// Body of `PATCH /v1/volumes/{volume}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PatchVolume {
    /// Whether the backups of its VM leave this local volume out. A restore then never overwrites the volume, and
    /// its last backup stays. Snapshots, clones and second copies still include it. Needs cluster version 10.
    pub no_backup: bool,
}

/// Body of `POST /v1/volumes/{volume}/resize`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ResizeVolume {
    /// The new size, which must not be smaller than the present one.
    #[schema(minimum = 1, maximum = 65536)]
    pub size_gib: u64,
}

/// Body of `POST /v1/vms/{vm}/attach` and `POST /v1/vms/{vm}/detach`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct VolumeAttachment {
    /// Name or id of a volume in the VM's project.
    pub volume: String,
}

/// Query parameters for deleting a volume.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(default)]
#[into_params(parameter_in = Query)]
pub struct DeleteVolumeQuery {
    /// Confirms that the data is deleted. Required for a local volume, and refused for a shared one.
    pub delete_data: bool,
    /// Deletes the data at once, instead of moving it to the trash.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub purge: bool,
}
