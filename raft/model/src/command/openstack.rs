//! Commands about the OpenStack API and its credentials.

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::records::access::{AccessRole, Delegation};
use crate::values::id::Timestamp;
use crate::values::secret::{Digest, Secret};

/// Turns the OpenStack API on, or off if there is no key. An API that is already on keeps its key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetOpenStack {
    pub key: Option<Secret>,
}

/// Ends a session before it expires.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RevokeSession {
    pub id: Uuid,
    pub expires_at: Timestamp,
}

/// Creates an access token that belongs to another one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateCredential {
    /// The name of the new token.
    pub name: String,
    pub secret: Digest,
    pub role: AccessRole,
    /// The credential expires with its owner at the latest.
    pub expires_at: Option<Timestamp>,
    pub delegation: Delegation,
}
