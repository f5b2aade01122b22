//! Server groups: VMs that are kept together or apart.

pub use holm_model::group::GroupPolicy;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use uuid::Uuid;

use crate::time::Timestamp;

/// A group of VMs that are kept together or apart.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ServerGroup {
    pub id: Uuid,
    pub name: String,
    pub project: String,
    pub policy: GroupPolicy,
    /// With `anti-affinity`, the maximum number of members per node.
    pub max_server_per_host: Option<u32>,
    pub members: Vec<GroupMember>,
    pub created_at: Timestamp,
    pub revision: u64,
}

/// A VM of a server group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct GroupMember {
    pub id: Uuid,
    pub name: String,
    /// Name of the node that holds the VM. Null while it is unplaced.
    pub node: Option<String>,
}

/// Body of `POST /v1/server-groups`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateServerGroup {
    /// A name of 1 to 63 letters, digits, `-`, `_` and `.` that is unique within the project.
    pub name: String,
    pub policy: GroupPolicy,
    /// The maximum number of members per node, only for `anti-affinity`. The default is 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_server_per_host: Option<u32>,
}

/// Body of `PATCH /v1/server-groups/{group}`. Lowering `max_server_per_host` does not move any VM.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct PatchServerGroup {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_server_per_host: Option<u32>,
}
