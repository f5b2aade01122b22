//! Host aggregates: groups of nodes that share metadata. An aggregate whose metadata names an availability zone makes
//! that zone.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use uuid::Uuid;

use crate::node::{InventoryChange, InventoryOverride, NodeRef, PatchInventory};
use crate::time::Timestamp;

/// Metadata key that makes an aggregate an availability zone.
pub const ZONE_KEY: &str = "availability_zone";

/// A host aggregate: a group of nodes that share metadata.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Aggregate {
    pub id: Uuid,
    pub name: String,
    pub nodes: Vec<NodeRef>,
    /// The availability zone that the aggregate defines with its metadata key `availability_zone`.
    pub availability_zone: Option<String>,
    pub metadata: BTreeMap<String, String>,
    /// Inventory by resource class, which overrides the values that the aggregate's nodes report. If two aggregates of
    /// a node differ, the newer one takes precedence. An override on the node itself takes precedence over both.
    pub inventory: BTreeMap<String, InventoryOverride>,
    pub created_at: Timestamp,
    pub revision: u64,
}

/// Body of `POST /v1/aggregates`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateAggregate {
    /// A name of 1 to 63 letters, digits, `-`, `_` and `.`.
    pub name: String,
    /// Names or ids of nodes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<String>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub metadata: BTreeMap<String, String>,
}

/// Body of `PATCH /v1/aggregates/{aggregate}`. Omitted fields are unchanged, and null removes a metadata key.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct PatchAggregate {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Names or ids of nodes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub add_nodes: Vec<String>,
    /// Names or ids of nodes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub remove_nodes: Vec<String>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub metadata: BTreeMap<String, Option<String>>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(value_type = BTreeMap<String, InventoryChange>)]
    pub inventory: BTreeMap<String, Option<PatchInventory>>,
}

/// An availability zone. Nodes without a zone are in `default`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AvailabilityZone {
    pub name: String,
    /// Whether at least one node in the zone is up and accepts new VMs.
    pub available: bool,
    pub nodes: Vec<NodeRef>,
    /// Names of the aggregates that define the zone.
    pub aggregates: Vec<String>,
    /// Number of VMs with a claim on a node of the zone.
    pub vms: u64,
}
