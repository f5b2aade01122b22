//! Images that a node downloads itself.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::vm::CreateVm;

/// The `result` of a download whose node could not get the file. A client may still reach the server.
pub const SOURCE_UNAVAILABLE: &str = "source_unavailable";

/// Body of `POST /v1/image-downloads`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct StartImageDownload {
    /// A name from the catalogue, such as `debian:13`. Administrators can also give an `http` or `https` address.
    pub source: String,
    /// The name of the new image. It is required with an address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The SHA-256 or SHA-512 that the file must have, in hex. For the catalogue, the default is the published checksum.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub checksum: Option<String>,
    /// A VM that the cluster creates from the image. Omit its `image`. For an installer, set its `iso` to the name of the new image.
    /// Without `name` and `checksum`, an image from the catalogue is downloaded only if the project does not have it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub vm: Option<Box<CreateVm>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum ImageDownloadState {
    Downloading,
    /// The file is complete, and the node checks and converts it.
    Importing,
    Succeeded,
    Failed,
}

/// A download. It is also the operation with the same id.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ImageDownload {
    pub id: uuid::Uuid,
    /// The name of the new image.
    pub name: String,
    pub project: String,
    /// The requested source, without a password.
    pub source: String,
    pub state: ImageDownloadState,
    pub done_bytes: u64,
    /// Null while the server has not reported the size.
    pub total_bytes: Option<u64>,
    /// The cause of a failure, with the next step.
    pub failure: Option<String>,
    /// The reasons why VMs may not boot from the imported image, and the warnings about the new VMs.
    pub warnings: Vec<String>,
    /// `succeeded`, `source_unavailable`, `import_failed`, `vm_refused`, `cancelled` or `cluster_recovered`. Null until the end.
    #[serde(default)]
    pub result: Option<String>,
    /// The name of the requested VM.
    #[serde(default)]
    pub vm: Option<String>,
    /// The ids of the VMs that were created.
    #[serde(default)]
    pub created_vms: Vec<uuid::Uuid>,
}

/// Response of `GET /v1/image-downloads`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ImageDownloads {
    pub items: Vec<ImageDownload>,
}
