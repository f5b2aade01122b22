//! Restores of VMs: the request that begins one, its record, and the identity that a VM takes from a backup.

mod incomplete;

use holm_model::vm::GuestProfile;
pub use holm_model::vm::{LostData, PREDECESSORS_MAX, UNKNOWN_DIGEST};
pub use holm_wording::shell_word;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use uuid::Uuid;

pub use self::incomplete::{import_command, loss_warning};
use crate::backup::VmBackup;
use crate::time::Timestamp;

/// Body of `PUT /v1/vms/{vm}/restore`, and `restore` in a request that creates a VM. The VM cannot be started until
/// `PUT /v1/vms/{vm}/disk` has stored the disks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct BeginRestore {
    /// Id of the VM that the backup was made of.
    pub source: Uuid,
    /// The time in the backup's record.
    pub taken_at: Timestamp,
    /// Where the client reads the backup, at most 1024 bytes. Holm shows it in the command that continues the restore.
    #[serde(default)]
    pub place: Option<String>,
    /// SHA-256 of the packed disk in hex, or `none` if it is not known in advance. Null if the backup has no root disk.
    pub disk_sha256: Option<String>,
    /// Size of all packed disks, which is the total of the operation's progress. Null if it is not known in advance.
    #[serde(default)]
    pub packed_bytes: Option<u64>,
    /// Whether the client leaves the VM off afterwards. Holm shows it in the command that continues the restore.
    #[serde(default)]
    pub off: bool,
    /// The VM's origin from the moment that it has the disk.
    #[serde(default)]
    pub origin: Origin,
    /// The local volumes in the backup. A new VM gets new volumes with these serial numbers. An existing VM must have a
    /// volume with the serial number or the name of each, and its other volumes keep their data.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub volumes: Vec<RestoreVolume>,
    /// The virtual hardware of a VM that the restore creates. The default is that of a new VM.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub profile: Option<GuestProfile>,
}

/// A local volume in a backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RestoreVolume {
    /// If this name is taken, a new volume is named `VM-NAME`.
    pub name: String,
    /// The serial number that the guest sees, of at most 20 characters.
    pub serial: String,
    pub size_gib: u64,
    /// Size of the packed volume.
    pub packed_bytes: u64,
    /// SHA-256 of the packed volume in hex.
    pub sha256: String,
}

/// A summary of the VM's restore operation, from its beginning until the client closes it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Restore {
    /// Id of the operation.
    pub operation: Uuid,
    /// Id of the VM that the backup was made of.
    pub source: Uuid,
    /// The time in the backup's record.
    pub taken_at: Timestamp,
    /// Where the client reads the backup. Null for a move between cells.
    pub place: Option<String>,
    /// Whether the restore created the VM.
    pub created_vm: bool,
    /// Whether the VM has lost its node during the restore, and with it the disk that it had before.
    pub lost_disk: bool,
    /// Whether the disk is still missing. Until it arrives, the VM cannot be started or backed up.
    pub awaits_disk: bool,
    /// How to continue or abandon the restore, while the disk is missing.
    pub next_step: Option<String>,
    /// Names of the local volumes that get the data of the backup's volumes, in the order of the request.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub volumes: Vec<String>,
    /// Names of the VM's local volumes that are not in the backup.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub kept_volumes: Vec<String>,
    /// The data that a salvage has replaced with zeros.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub losses: Vec<LostData>,
}

/// Query of `DELETE /v1/vms/{vm}/restore`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct CloseRestoreQuery {
    /// Cancels a restore whose disk has not arrived. The VM keeps the disk that it has.
    pub abandon: bool,
}

/// The identity that a VM has taken from a backup.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct Origin {
    /// The instance id that cloud-init gets. Null if it is the VM's id.
    pub instance_id: Option<Uuid>,
    /// Whether the user data is withheld from the guest, because cloud-init would run it on restored data.
    pub skips_user_data: bool,
    /// The VMs that this one continues, the nearest first. At most 16.
    pub predecessors: Vec<Predecessor>,
}

/// An earlier VM whose backups count as backups of its successor.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Predecessor {
    pub vm: Uuid,
    /// Name of the cluster that the VM was in.
    pub cluster: String,
    /// The only backup that counts, if the predecessor may still run and make others.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub taken_at: Option<Timestamp>,
}

impl Predecessor {
    /// Whether `backup` counts as a backup of the successor.
    pub fn covers(&self, backup: &VmBackup) -> bool {
        self.vm == backup.id
            && self.cluster == backup.cluster
            && self.taken_at.as_ref().is_none_or(|taken_at| *taken_at == backup.taken_at)
    }
}

impl VmBackup {
    /// The instance id that cloud-init has stored on the disk.
    pub fn guest_instance_id(&self) -> Uuid {
        self.instance_id.unwrap_or(self.id)
    }

    /// Whether the network configuration on the disk works in a VM with these MAC addresses, where none stands for a new one.
    ///
    /// cloud-init writes that configuration once per instance id. It finds the interfaces by MAC address, names them by position
    /// and uses DHCP, so another IP address or a missing last interface does no harm. An interface that was added after the backup
    /// stays unconfigured, as it did when it was added.
    pub fn fits_interfaces<'a>(&self, macs: impl IntoIterator<Item = Option<&'a str>>) -> bool {
        let saved = self.vm.networks.as_deref().unwrap_or_default();
        macs.into_iter().enumerate().all(|(at, mac)| match saved.get(at) {
            Some(port) => mac.is_some() && port.mac.as_deref() == mac,
            None => !saved.is_empty(),
        })
    }

    /// The predecessors of a VM that continues the VM of this backup. `has_ended` states that this VM makes no further backups.
    pub fn predecessors_of_successor(&self, has_ended: bool) -> Vec<Predecessor> {
        let taken_at = (!has_ended).then(|| self.taken_at.clone());
        let nearest = Predecessor { vm: self.id, cluster: self.cluster.clone(), taken_at };
        let earlier = self.predecessors.iter().filter(|earlier| **earlier != nearest);
        std::iter::once(&nearest).chain(earlier).take(PREDECESSORS_MAX).cloned().collect()
    }
}
