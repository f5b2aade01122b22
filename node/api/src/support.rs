//! The data for a support request.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::time::Timestamp;

/// Query of `GET /v1/support-bundle`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct SupportBundleQuery {
    /// On a top, the name or id of the cell to collect from instead.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cell: Option<String>,
}

/// Versions, checks, events and logs of a cluster, without secrets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SupportBundle {
    pub cluster: String,
    /// The node whose copy of the cluster state was used.
    pub collected_by: String,
    pub collected_at: Timestamp,
    /// The text of each file, by its relative path.
    pub files: BTreeMap<String, String>,
    /// The parts that could not be collected, each with the reason.
    pub missing: Vec<String>,
}
