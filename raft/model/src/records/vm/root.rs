//! The cluster's record of a VM's root disk. Only this record decides whether a node may create the disk.

use serde::{Deserialize, Serialize};

use crate::values::defaults::is_default;
use crate::values::id::Epoch;

/// The state of the root disk under the VM's claim. A migration and two copies keep it, and any other end of a claim resets it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RootDisk {
    /// Whether the disk has been created. From then on it may hold data, and only a request replaces it.
    #[serde(skip_serializing_if = "is_default")]
    pub exists: bool,
    /// Whether the node has reported that it cannot find the file. This ends if the file returns.
    #[serde(skip_serializing_if = "is_default")]
    pub is_missing: bool,
    /// Whether the VM's deletion skips the trash.
    #[serde(skip_serializing_if = "is_default")]
    pub is_purged: bool,
    /// Whether the VM was on when its deletion began. The item of a VM with two copies is recorded later than that.
    #[serde(skip_serializing_if = "is_default")]
    pub was_on: bool,
    /// The epoch of the orphan whose files an administrator has given to the present claim.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub adopted_from: Option<Epoch>,
}

impl RootDisk {
    /// Records that the node has the disk.
    pub(crate) fn confirm(&mut self) {
        (self.exists, self.is_missing) = (true, false);
    }
}
