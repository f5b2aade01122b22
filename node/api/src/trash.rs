//! The trash, which keeps deleted and replaced disks for a while, and orphans, which are files without a record.

pub use holm_model::trash::{Cause as TrashCause, Stage as TrashStatus};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use uuid::Uuid;

use crate::operation::Operation;
use crate::time::Timestamp;

/// Disks that were removed together from one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct TrashItem {
    pub id: Uuid,
    /// The name of the VM or the volume. Several items can have the same name.
    pub name: String,
    /// Empty if the owner is unknown. Only administrators see such an item.
    pub project: String,
    /// `vm` for a VM that no longer exists, `disks` for former disks of one that does, and otherwise `volume`.
    pub kind: String,
    pub cause: TrashCause,
    pub node: String,
    pub status: TrashStatus,
    /// The id of the VM that had the disks.
    pub vm: Option<Uuid>,
    /// The names of the volumes and the snapshots in the item.
    pub volumes: Vec<String>,
    pub snapshots: Vec<String>,
    /// The size of the root disk and the volumes, as guests see it.
    pub size_gib: u64,
    pub created_at: Timestamp,
    /// When Holm deletes the item at the latest. Null while it is not stored or has a disk that is missing elsewhere,
    /// while a rollout holds it, and for the cause `lost`. The item of a rollout expires only while the top is reachable.
    pub expires_at: Option<Timestamp>,
    /// The number of the open rollout that keeps the item from expiring.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub held_by_rollout: Option<u32>,
    /// Whether emptying the trash keeps the item. It is being restored, a rollout holds it, or it may be the only copy of a disk.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_kept: bool,
    pub revision: u64,
}

/// Body of `POST /v1/trash/{item}/restore`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct RestoreTrash {
    /// The name of the restored VM or volume. Required to create another VM from the disks of one that still exists.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Gives the disks to the VM that had them. Its present disks move to the trash.
    pub replace_disk: bool,
    /// Permits a restore that deletes snapshots which only the item has. Only a deleted VM returns with its snapshots.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub discard_snapshots: bool,
    /// Leaves a restored VM off, even if it was running.
    pub off: bool,
    /// The name or id of an image, for a VM whose own image was deleted. It does not change the data.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,
    /// The same for a kernel that was deleted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kernel: Option<String>,
    /// The same for an initramfs that was deleted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub initramfs: Option<String>,
}

/// A restore from the trash that has begun.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct TrashRestore {
    /// The operation that gives a VM its disks. Null if the item becomes volumes.
    pub operation: Option<Operation>,
    /// The ids of the volumes, which have the status `restoring` until their node has moved their files.
    pub volumes: Vec<Uuid>,
    /// The settings, volumes and snapshots that the VM does not get back.
    pub warnings: Vec<String>,
}

/// Query parameters for emptying the trash.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct EmptyTrashQuery {
    /// Deletes the items of all projects.
    pub all_projects: bool,
}

/// The result of emptying the trash.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct TrashEmptied {
    /// The ids of the items that their nodes now delete.
    pub deleted: Vec<Uuid>,
    /// The items that were kept, with the reason.
    pub warnings: Vec<String>,
}

/// Files on a node that no record explains. Holm keeps them until an administrator adopts or deletes them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct OrphanFiles {
    /// The id of the VM, the volume or the snapshot. Several nodes can have an orphan with the same id.
    pub id: Uuid,
    pub node: String,
    /// `vm`, `volume`, `snapshot`, or `copy` for one of two copies of a VM's disks.
    pub kind: String,
    /// The name in a record with this id, or else in the files.
    pub name: Option<String>,
    /// Whether the cluster has a VM or a volume with this id.
    pub has_record: bool,
    pub is_running: bool,
    pub size_gib: u64,
    /// A description with the commands that adopt and delete the orphan.
    pub message: String,
}

/// Body of `POST /v1/orphans/{orphan}/adopt`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct AdoptOrphan {
    /// The name or id of the node. Required if several nodes have the orphan.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// The name for a VM, a volume or a snapshot that has no record.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The name or id of the image that the VM was created from. Required for a VM that has no record.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,
    /// The name or id of the kernel of a VM that has no record, unless Holm finds it by the checksum from the latest run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kernel: Option<String>,
    /// The same for the initramfs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub initramfs: Option<String>,
    /// Gives a VM that has no record no seed, even if neither its latest run nor its image shows that it had none.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub no_seed: bool,
}

/// The record that an orphan has got.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Adopted {
    pub id: Uuid,
    /// `vm`, `volume` or `snapshot`.
    pub kind: String,
    pub name: String,
    pub node: String,
    /// The settings and volumes that the adoption could not keep.
    pub warnings: Vec<String>,
}

/// Query parameters for deleting an orphan.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct DeleteOrphanQuery {
    /// The name or id of the node. Required if several nodes have the orphan.
    pub node: Option<String>,
    /// Powers off a VM that is running.
    pub force: bool,
}

/// A difference between the records and the files of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DiskDifference {
    /// Whether a disk or a snapshot that has a record lacks its file.
    pub is_missing: bool,
    /// The difference, and the command that resolves it.
    pub message: String,
}
