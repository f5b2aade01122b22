//! The settings of a VM, without its disks, its placement and its status.
//!
//! Everything that creates a VM from another one starts from a [`VmDescription`]. The code that reads one lists all fields
//! without `..`, so a new setting does not compile until each reader handles it.

use serde::{Deserialize, Serialize};

use crate::records::disk_snapshot::ScheduleSettings;
use crate::records::guest::GuestSeed;
use crate::records::port::Port;
use crate::records::vm::{Hold, Origin, VmMetadata, VmSpec};
use crate::values::defaults::is_default;
use crate::values::id::{VmId, VolumeId};

/// The data that is needed to create a VM again. The records that it refers to may have been deleted since.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VmDescription {
    pub id: VmId,
    pub project: String,
    pub name: String,
    pub spec: VmSpec,
    #[serde(default, skip_serializing_if = "VmMetadata::is_empty")]
    pub metadata: VmMetadata,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ports: Vec<Port>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seed: Option<GuestSeed>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub snapshot_schedule: Option<ScheduleSettings>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub origin: Origin,
    /// Whether the user wants the VM on.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_on: bool,
    /// Whether the disks may already contain the results of the user data.
    #[serde(default, skip_serializing_if = "is_default")]
    pub has_booted: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    pub hold: Hold,
    /// The volumes that are left out of backups. It needs `Feature::IncompleteVms`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub excluded_volumes: Vec<VolumeId>,
}

impl VmDescription {
    /// The instance id that cloud-init has recorded on the root disk.
    pub fn instance_id(&self) -> VmId {
        self.origin.instance_id.unwrap_or(self.id)
    }
}
