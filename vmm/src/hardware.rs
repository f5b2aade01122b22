//! The hardware of a VM that can change while it runs, as the agent requests it and as the drivers report it.

use holm_model::VolumeId;
use holm_model::port::Mac;
use holm_model::vm::{AttachedVolume, Hardware, Obstacle};
use serde::{Deserialize, Serialize};

use crate::nic::{self, Nic};
use crate::volume::SharedVolume;

/// A volume whose file is in this host's `Storage`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LocalVolume {
    pub id: VolumeId,
    /// The guest's serial number for the disk is derived from the name.
    pub name: String,
    pub size_gib: u64,
    /// The serial number that a restored volume has instead.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kept_serial: Option<String>,
}

/// The hardware that a VM should have.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WantedHardware {
    pub vcpus: u32,
    pub memory_mib: u64,
    pub disk_gib: u64,
    pub shared_volumes: Vec<SharedVolume>,
    pub local_volumes: Vec<LocalVolume>,
    /// Those of `local_volumes` that have lost their files. A guest that has one open keeps it, and no file is created.
    pub missing_volumes: Vec<VolumeId>,
    /// The network interfaces that the guest may have. All others are detached.
    pub interfaces: Vec<Mac>,
    /// The taps for those of `interfaces` that are to be attached if the guest lacks them.
    pub nics: Vec<Nic>,
}

impl WantedHardware {
    /// The local volumes whose files may be created or grown.
    pub(crate) fn provided_volumes(&self) -> impl Iterator<Item = &LocalVolume> {
        self.local_volumes.iter().filter(|volume| !self.missing_volumes.contains(&volume.id))
    }

    /// The hardware of a guest that has all of this.
    pub fn as_hardware(&self) -> Hardware {
        let shared = self.shared_volumes.iter().map(|volume| AttachedVolume { id: volume.id, size_gib: 0 });
        let local = self
            .local_volumes
            .iter()
            .map(|volume| AttachedVolume { id: volume.id, size_gib: volume.size_gib });
        Hardware {
            interfaces: self.interfaces.clone(),
            vcpus: self.vcpus,
            memory_mib: self.memory_mib,
            disk_gib: self.disk_gib,
            volumes: shared.chain(local).collect(),
        }
    }

    /// Whether a guest with `has` needs no change. The order of the volumes does not matter.
    pub fn is_met_by(&self, has: &Hardware) -> bool {
        let wanted = self.as_hardware();
        (wanted.vcpus, wanted.memory_mib, wanted.disk_gib) == (has.vcpus, has.memory_mib, has.disk_gib)
            && has.interfaces.iter().all(|mac| self.interfaces.contains(mac))
            && nic::macs(&self.nics).iter().all(|mac| has.interfaces.contains(mac))
            && wanted.volumes.len() == has.volumes.len()
            && wanted.volumes.iter().all(|volume| has.volumes.contains(volume))
    }
}

/// The result of [`Hypervisor::reconfigure`](crate::Hypervisor::reconfigure).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reconfigured {
    /// The hardware that the guest has now. Shared volumes have the size 0, and the order of the volumes is arbitrary.
    pub has: Hardware,
    /// The reason why a change is still missing. The change is complete exactly if this is `None`.
    pub obstacle: Option<Obstacle>,
}

/// The largest VM that a node accepts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostSize {
    pub vcpus: u32,
    pub memory_mib: u64,
}

/// The largest size that a run can reach.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Headroom {
    pub max_vcpus: u32,
    pub max_memory_mib: u64,
}
