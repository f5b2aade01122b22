//! Key pairs: named public SSH keys that people give to their VMs. The cluster never sees the private half.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::time::Timestamp;

/// A named public SSH key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Keypair {
    /// Name of the key pair, which is also its id.
    pub id: String,
    pub name: String,
    pub project: String,
    /// The key as one line of `authorized_keys`.
    pub public_key: String,
    /// Fingerprint as `ssh-keygen -l` shows it.
    pub fingerprint: String,
    pub created_at: Timestamp,
    pub revision: u64,
}

/// Body of `POST /v1/keypairs`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateKeypair {
    /// A name of 1 to 63 letters, digits, `-`, `_` and `.` that is unique within the project.
    pub name: String,
    /// The key as one line, copied from a file that ends in `.pub`.
    pub public_key: String,
}
