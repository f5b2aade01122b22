//! Flavors: named sizes of VMs.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use uuid::Uuid;

use crate::time::Timestamp;

/// Body of `POST /v1/flavors`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateFlavor {
    pub name: String,
    /// Number of vCPUs, 1 to 254.
    pub vcpus: u32,
    /// Memory in MiB, an even number from 16 to 12582912.
    pub memory_mib: u64,
    /// Size of the root disk. It is 0 for a guest that needs none.
    #[serde(default)]
    pub disk_gib: u64,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub extra_specs: BTreeMap<String, String>,
}

/// A named size for VMs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Flavor {
    pub id: Uuid,
    pub name: String,
    pub vcpus: u32,
    pub memory_mib: u64,
    pub disk_gib: u64,
    pub extra_specs: BTreeMap<String, String>,
    pub created_at: Timestamp,
    pub revision: u64,
    /// Warnings about the flavor. They are returned only when it is created.
    #[serde(default)]
    pub warnings: Vec<String>,
}

/// Body of `PATCH /v1/flavors/{flavor}`. Existing VMs keep their extra specs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PatchFlavor {
    /// Sets these extra specs, and keeps the others. Null removes one.
    pub extra_specs: BTreeMap<String, Option<String>>,
}
