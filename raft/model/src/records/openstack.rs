//! The state of the OpenStack API.

use imbl::OrdMap;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::values::id::{Revision, Timestamp};
use crate::values::secret::Secret;

/// Begins the image properties and the VM metadata that hold fields which only OpenStack has.
pub const KEY_PREFIX: &str = "openstack:";
/// The length of [`OpenStack::key`].
pub const KEY_BYTES: usize = 32;
/// The lifetime of a session, which Keystone calls a token.
pub const SESSION_TTL_MS: u64 = 3_600_000;
/// Most revoked sessions that have not expired yet. One more ends all sessions, and their clients log in again.
pub const REVOKED_MAX: usize = 10_000;

/// Present while the cluster serves the OpenStack API.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenStack {
    /// Encrypts sessions. A session contains the secret of its access token, so the key alone cannot forge one.
    pub key: Secret,
    /// The sessions that were ended early, each with the time at which it expires anyway.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub revoked: OrdMap<Uuid, Timestamp>,
    /// Sessions contain this revision, so a new one ends them all.
    pub revision: Revision,
}
