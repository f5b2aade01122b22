//! The hardware, CD or rescue image that one request gives a VM. A later request can undo it before the node has acted.

use holm_api::wait::{System, VmGoal};
use holm_model::screen::Drive;
use holm_model::vm::Vm;
use holm_model::{ImageId, Message, NetworkId, Revision, State, VolumeId, disk_faults};
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Setting {
    /// Only the sizes that the request sets. A disk never shrinks.
    Size {
        vcpus: Option<u32>,
        memory_mib: Option<u64>,
    },
    Volume {
        id: VolumeId,
        is_attached: bool,
    },
    Interface {
        id: NetworkId,
        is_attached: bool,
    },
    Rescue(ImageId),
    /// Only from cluster version 9.
    Cd {
        drive: Drive,
        change: Revision,
        is_inserted: bool,
    },
}

impl Setting {
    /// The state in which the setting has taken effect.
    pub fn goal(self) -> VmGoal {
        match self {
            Self::Size { .. } | Self::Volume { .. } | Self::Interface { .. } => VmGoal::Reconfigured,
            Self::Rescue(_) => VmGoal::Booted(System::Rescue),
            Self::Cd { drive, .. } => VmGoal::Cd(drive.number()),
        }
    }

    /// The missing disk that this setting concerns. Other faults of the VM do not fail the request.
    pub fn missing_disk(self, state: &State, vm: &Vm) -> Option<Message> {
        match self {
            // The token does not show whether the root disk grows.
            Self::Size { .. } => vm.root.is_missing.then(|| disk_faults::root_missing(state, vm)),
            Self::Volume { id, is_attached: true } => disk_faults::missing_volume_with_id(state, vm, id),
            Self::Volume { .. } | Self::Interface { .. } | Self::Rescue(_) | Self::Cd { .. } => None,
        }
    }

    pub fn holds(self, state: &State, vm: &Vm) -> bool {
        match self {
            Self::Size { vcpus, memory_mib } => {
                vcpus.is_none_or(|count| count == vm.spec.size.vcpus)
                    && memory_mib.is_none_or(|mib| mib == vm.spec.size.memory_mib)
            }
            Self::Rescue(image) => vm.rescue.as_ref().is_some_and(|it| it.image == image),
            Self::Cd { drive, change, is_inserted } => {
                vm.cd_change(drive) == change && vm.cd(drive).is_some() == is_inserted
            }
            Self::Volume { id, is_attached } => vm.spec.volumes.contains(&id) == is_attached,
            Self::Interface { id, is_attached } => {
                state.ports_of(vm.id).iter().any(|port| port.network == id) == is_attached
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rescue_image_takes_effect_only_when_it_boots() {
        assert_eq!(Setting::Rescue(ImageId(uuid::Uuid::nil())).goal(), VmGoal::Booted(System::Rescue));
    }
}
