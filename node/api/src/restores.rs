//! The request that restores a VM from a repository or from files, and its dry run.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::backup::VmBackup;
use crate::backups::RestoreBackup;
use crate::vm::CreateVm;

/// Body of `POST /v1/restores`. It has either `backup` or `record`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct CreateRestore {
    /// The id of a backup in a repository, or `REPOSITORY:ID`.
    pub backup: Option<String>,
    /// The file `vm.json` of a backup whose disks you send.
    #[schema(value_type = Option<Object>)]
    pub record: Option<Box<VmBackup>>,
    pub upload: RestoreUpload,
    pub options: RestoreBackup,
}

/// The files that you send to `PUT /v1/vms/{vm}/disk`. `vm.json` has the fields `disk` and `volume_files` too.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct RestoreUpload {
    /// Where you read the backup, at most 1024 bytes. Holm shows it in the command that continues the restore.
    pub place: Option<String>,
    /// The root disk, if the backup has one.
    pub disk: Option<DiskFile>,
    /// The local volumes, in the order of the record.
    pub volume_files: Vec<DiskFile>,
}

/// A packed disk of a backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DiskFile {
    pub bytes: u64,
    /// In lower-case hex.
    pub sha256: String,
}

/// Query of `POST /v1/restores`.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct CreateRestoreQuery {
    /// Checks the request and reports its plan instead of restoring the VM.
    pub dry_run: bool,
}

/// The effects that a restore would have now.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RestorePlan {
    /// The project of the restored VM.
    pub project: String,
    /// The settings of a new VM. Null if a VM with this name exists.
    pub vm: Option<CreateVm>,
    /// The images that no running node has. The node imports them from a repository. Before an upload, import them yourself.
    pub missing_images: Vec<MissingImage>,
    /// Whether you must protect and start the VM, set its snapshot schedule and close the restore after the upload. This is the
    /// case before cluster version 8.
    pub needs_client: bool,
    /// The differences between the backup and the restored VM.
    pub warnings: Vec<String>,
}

/// An image of a backup that must be imported into the project of the restore.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct MissingImage {
    /// The name for the import.
    pub name: String,
    pub sha256: String,
    /// Present if the import lets other projects read the image.
    pub warning: Option<String>,
}
