//! Projects own VMs, server groups, images, volumes and quotas. Names, quotas and placement are a project's own, and an
//! access token may be limited to one project.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use uuid::Uuid;

use crate::time::Timestamp;

/// A scope for VMs, images and other records, with its own names and quotas.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Project {
    /// Id of the project. The project `default` always exists and has the nil UUID.
    pub id: Uuid,
    pub name: String,
    pub description: String,
    /// Number of VMs of the project.
    pub vms: u64,
    pub server_groups: u64,
    /// Number of images of the project.
    pub images: u64,
    #[serde(default)]
    pub volumes: u64,
    pub created_at: Timestamp,
    pub revision: u64,
}

/// Body of `POST /v1/projects`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateProject {
    /// A unique name of 1 to 63 letters, digits, `-`, `_` and `.`. You cannot change it later.
    pub name: String,
    /// Description, at most 1024 bytes.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub description: String,
}

/// Body of `PATCH /v1/projects/{project}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PatchProject {
    /// The new description. An empty string removes the description.
    pub description: String,
}
