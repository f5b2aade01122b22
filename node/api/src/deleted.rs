//! The answer to every accepted delete (202). The record is gone when a read answers 404.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A record whose deletion was accepted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Deleted {
    pub id: String,
    /// Null if the request was repeated and the record was already deleted.
    pub name: Option<String>,
    /// Revision at which the deletion was accepted.
    pub revision: u64,
    /// Steps of the deletion that are not finished yet, and lost volumes of a deleted VM. Omitted if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// Names of the volumes of a deleted VM, which are kept. Omitted if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub kept_volumes: Vec<String>,
    /// How long the trash keeps the deleted disks at most. Omitted if it does not keep them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trash_ms: Option<u64>,
    /// For a removed person, or a cell that has left, the sign-ins and tokens that have ended.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ended: Vec<String>,
    /// For a removed person, those `warnings` that name access which is probably theirs and does not end by itself. For a
    /// removed node, those that say why its machine must stay on.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub remaining: Vec<String>,
    /// For a removed person, those `warnings` that name a cell which has not confirmed the removal. Repeat the request later.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unconfirmed: Vec<String>,
}
