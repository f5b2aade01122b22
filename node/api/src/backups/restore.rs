//! Restores from a repository.

use holm_model::volume::choice_of;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use uuid::Uuid;

/// Body of `POST /v1/vms/{vm}/restore/fetch`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct FetchBackup {
    /// The id of the backup, or `REPOSITORY:ID`. The restore must have this id as the SHA-256 of each disk.
    pub backup: String,
    /// The id of the restore's operation.
    pub operation: Uuid,
    /// Writes zeros in place of damaged and missing data. The VM's `restore.losses` then lists the ranges.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub salvage: bool,
}

/// How far a node is with the disks of a restore.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct FetchProgress {
    /// Whether the VM has its disks.
    pub done: bool,
    pub done_bytes: u64,
    pub total_bytes: u64,
    /// With `done`, the data that a salvage has replaced with zeros.
    #[serde(default)]
    pub lost_bytes: u64,
}

/// Body of `POST /v1/backups/{backup}/restore`, and the options of `POST /v1/restores`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct RestoreBackup {
    /// The name of the new VM, or of the existing one with `replace_disk`. The default is the name in the backup.
    pub name: Option<String>,
    /// Gives the disks to the existing VM that the backup was made of, or to a later VM with its name.
    /// It must be off, and its present disks move to the trash.
    pub replace_disk: bool,
    /// With `replace_disk`, the only disks to replace: `root`, or the name of a volume in the backup. Write `volume:root` for a
    /// volume named `root`. An upload lists all files, but sends only those of these disks. Needs cluster version 10.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub only_disks: Vec<String>,
    /// The only node on which a new VM may run.
    pub node: Option<String>,
    /// Leaves the VM off, even if it was running when the backup was made.
    pub off: bool,
    /// Writes zeros in place of damaged and missing data, and leaves the VM off. If data is lost, the VM gets its disks, the
    /// operation fails with the result `data_lost`, and its `warnings` list the ranges.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub salvage: bool,
    /// With `replace_disk`, shuts a running VM down first. Needs cluster version 8.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub stop: bool,
    /// The id of the VM in the backup. With it, `replace_disk` may overwrite the disks of another VM.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub from_vm: Option<Uuid>,
    /// The project of the restored VM. The default is the header `Holm-Project`, and without that the project of the backup.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub project: Option<String>,
}

impl RestoreBackup {
    /// Whether the request selects this volume of the backup, or the root disk if there is no `volume`.
    pub fn selects(&self, volume: Option<&str>) -> bool {
        self.only_disks.is_empty() || self.only_disks.contains(&choice_of(volume))
    }
}

/// The images for a VM that is created from a backup.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RestoredImages {
    /// In the order of the backup's record.
    pub ids: Vec<Uuid>,
    /// One for each image that was imported, or that has no file.
    pub warnings: Vec<String>,
}
