//! The switch of the OpenStack API.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The path of the identity service, at which OpenStack clients log in.
pub const AUTH_PATH: &str = "/identity/v3";
/// The only region.
pub const REGION: &str = "RegionOne";
/// Joins the name of an access token and a project to the id of an application credential.
pub const PROJECT_SEPARATOR: char = '@';

/// Whether the nodes serve the OpenStack API.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct OpenStackStatus {
    pub enabled: bool,
    /// The certificate of the cluster's authority in PEM format, which clients need for HTTPS. Null if there is none.
    pub ca_certificate: Option<String>,
    pub revision: u64,
}

/// Body of `PUT /v1/openstack`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SetOpenStack {
    /// Turning the API off ends all its sessions.
    pub enabled: bool,
}
