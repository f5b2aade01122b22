//! The answer to every accepted delete (202). The record is gone when a read answers 404.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A record whose deletion was accepted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Deleted {
    pub id: String,
    /// Null when a repeated request finds the record gone.
    pub name: Option<String>,
    /// Revision at which the delete was accepted.
    pub revision: u64,
    /// Steps of the deletion that are not finished yet. Left out when all is well.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}
