//! Data that cloud-init of a guest reads. It is kept apart from the VM's record, since it can be long and no list shows
//! it. Key pairs are named public keys that people give to their VMs.

use serde::{Deserialize, Serialize};

use crate::values::id::{Revision, Timestamp};

/// Contents of a VM's seed disk beside its name and network.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GuestSeed {
    /// Lines of `authorized_keys`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ssh_keys: Vec<String>,
    /// The user's own text, as cloud-init reads it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user_data: Option<String>,
    /// The password of the default user, in the format of crypt(3). From cluster version 7.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password_hash: Option<String>,
}

impl GuestSeed {
    /// Length of all texts, in bytes.
    pub fn bytes(&self) -> u64 {
        let keys: usize = self.ssh_keys.iter().map(String::len).sum();
        (keys + self.user_data.iter().chain(&self.password_hash).map(String::len).sum::<usize>()) as u64
    }

    /// Whether there are no keys, no user data and no password.
    pub fn is_empty(&self) -> bool {
        self.ssh_keys.is_empty() && self.user_data.is_none() && self.password_hash.is_none()
    }
}

/// User data may contain passwords, so logs show only its length.
impl std::fmt::Debug for GuestSeed {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let user_data_bytes = self.user_data.as_ref().map(String::len);
        f.debug_struct("GuestSeed")
            .field("ssh_keys", &self.ssh_keys.len())
            .field("user_data_bytes", &user_data_bytes)
            .finish()
    }
}

/// A public key with a name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Keypair {
    pub project: String,
    /// Unique within the project.
    pub name: String,
    /// One line of `authorized_keys`.
    pub public_key: String,
    pub created_at: Timestamp,
    pub revision: Revision,
}
