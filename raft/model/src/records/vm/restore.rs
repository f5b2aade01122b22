//! The restore of a VM from a backup, and the identity that the VM takes from that backup.
//!
//! A restore is an [operation](crate::operation), and its VM stays off while that is running. When the disk has arrived, the VM
//! refers to the finished operation as [`Restored`], until `CloseRestore` or the end of its first run. That reference lets a
//! repeated command recognise its own work. If the VM loses its node before it has run, another operation awaits the disk.
//!
//! A restore with a [`Completion`] needs no such reference, because its operation runs until the VM does.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{GuestProfile, Hold, LostData, Power, Vm, WantPower};
use crate::records::disk_snapshot::ScheduleSettings;
use crate::values::defaults::is_default;
use crate::values::id::{NodeId, OperationId, VmId};
use crate::values::message::Message;

/// The digest of a disk whose sender does not know it in advance.
pub const UNKNOWN_DIGEST: &str = "none";
/// Largest number of predecessors that a VM remembers.
pub const PREDECESSORS_MAX: usize = 16;

/// The data of a restore operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restore {
    pub request: RestoreRequest,
    /// Whether the restore created the VM, which then has no earlier disk to return to.
    pub created_vm: bool,
    /// Whether the VM has lost its node during the restore, and with it the disk that it had before.
    pub lost_disk: bool,
    /// The data that a salvage has replaced with zeros. From cluster version 8.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub losses: Vec<LostData>,
}

/// A VM's reference to a restore that has succeeded and was not closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restored {
    pub operation: OperationId,
    /// The VM's run number when its disk arrived.
    pub run: u64,
}

/// The backup to restore, as the client describes it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoreRequest {
    /// The VM that the backup was made of.
    pub source: VmId,
    /// The time in the backup's record. It distinguishes the backups of one VM, and is never compared for order.
    pub taken_at: String,
    /// Where the client reads the backup. None for a move between cells.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub place: Option<String>,
    /// SHA-256 of the packed disk, or [`UNKNOWN_DIGEST`]. None if the backup has no disk.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk_sha256: Option<String>,
    /// Size of all packed disks, if the client has it in advance.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub packed_bytes: Option<u64>,
    /// Whether the VM stays off afterwards.
    #[serde(default, skip_serializing_if = "is_default")]
    pub off: bool,
    /// The VM's origin from the moment that it has the disk.
    #[serde(default, skip_serializing_if = "is_default")]
    pub origin: Origin,
    /// The local volumes in the backup, in the order in which the client sends them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub volumes: Vec<RestoredVolume>,
    /// Present if the restore skips a disk of the backup. It has the position in the backup of each of `volumes`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub positions: Option<Vec<u32>>,
    /// The hardware profile of a VM that the restore creates.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub profile: Option<GuestProfile>,
    /// Present if the VM's node completes the restore from the repository in `place`, without a client. From cluster version 7.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unattended: Option<Unattended>,
    /// Present if the operation includes the VM's last settings and its start. From cluster version 8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub completion: Option<Completion>,
}

/// The steps of a restore before and after its disks, which apply performs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Completion {
    pub protects: bool,
    /// A VM that has a schedule keeps its own.
    pub snapshot_schedule: Option<ScheduleSettings>,
    /// Whether a running VM is stopped first. It starts again if the restore ends before it has changed the disks.
    pub stops_vm: bool,
    /// The differences between the backup and the restored VM.
    pub notes: Vec<Message>,
    /// The nodes that cannot read the repository, with the causes. The VM is not placed there. It needs `Feature::RestoreReaders`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub avoided: BTreeMap<NodeId, Message>,
    /// The VM gets it with its disks. It needs `Feature::IncompleteVms`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub hold: Hold,
}

/// The options of the node that reads a repository. It applies the settings only if the restore has no [`Completion`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unattended {
    pub protects: bool,
    pub snapshot_schedule: Option<ScheduleSettings>,
    /// Whether the node reads past damage. From cluster version 8.
    #[serde(default, skip_serializing_if = "is_default")]
    pub salvages: bool,
}

/// A local volume in a backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoredVolume {
    pub name: String,
    pub serial: String,
    pub size_gib: u64,
    /// Size and SHA-256 of the packed volume.
    pub packed_bytes: u64,
    pub sha256: String,
}

/// The identity that a VM has taken from a backup.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Origin {
    /// The instance id that cloud-init gets in place of the VM's id.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub instance_id: Option<VmId>,
    /// Whether the user data is withheld from the guest, because cloud-init would run it on restored data.
    #[serde(skip_serializing_if = "is_default")]
    pub skips_user_data: bool,
    /// The VMs that this one continues, the nearest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub predecessors: Vec<Predecessor>,
}

/// An earlier VM whose backups count as backups of its successor.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Predecessor {
    pub vm: VmId,
    /// Name of the cluster that the VM was in.
    pub cluster: String,
    /// The only backup that counts, if the predecessor may still run and make others.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub taken_at: Option<String>,
}

impl RestoreRequest {
    pub fn avoids_nodes(&self) -> bool {
        self.completion.as_ref().is_some_and(|it| !it.avoided.is_empty())
    }

    pub(crate) fn stops_vm(&self) -> bool {
        self.completion.as_ref().is_some_and(|it| it.stops_vm)
    }

    /// Whether this request is for the same backup as `earlier`. It may add that the backup has no disk.
    pub(crate) fn continues(&self, earlier: &Self) -> bool {
        (self.source, &self.taken_at, &self.place) == (earlier.source, &earlier.taken_at, &earlier.place)
            && (self.disk_sha256.is_none() && self.positions.is_none()
                || self.disk_sha256 == earlier.disk_sha256)
            && self.volumes == earlier.volumes
    }

    /// The position in the backup of the entry `at` of `volumes`.
    pub fn position(&self, at: usize) -> usize {
        self.positions.as_ref().and_then(|all| all.get(at)).map_or(at, |position| *position as usize)
    }

    /// Whether the client has a root disk or a volume to send.
    pub fn has_disks(&self) -> bool {
        self.disk_sha256.is_some() || !self.volumes.is_empty()
    }
}

impl Vm {
    /// Whether the guest must not get the VM's user data.
    pub fn skips_user_data(&self) -> bool {
        self.origin.as_ref().is_some_and(|origin| origin.skips_user_data)
    }

    /// Removes the reference to a finished restore that no repeated command can continue any more.
    pub(crate) fn forget_spent_restore(&mut self) {
        let Power { run, want, .. } = self.power;
        self.restored
            .take_if(|restored| run != restored.run && (run, want) != (restored.run + 1, WantPower::On));
    }
}
