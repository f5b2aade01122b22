//! The hardware that one request gives a VM. A later request can undo it before the node has acted.

use holm_model::vm::Vm;
use holm_model::{NetworkId, State, VolumeId};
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
}

impl Setting {
    pub fn holds(self, state: &State, vm: &Vm) -> bool {
        match self {
            Self::Size { vcpus, memory_mib } => {
                vcpus.is_none_or(|count| count == vm.spec.size.vcpus)
                    && memory_mib.is_none_or(|mib| mib == vm.spec.size.memory_mib)
            }
            Self::Volume { id, is_attached } => vm.spec.volumes.contains(&id) == is_attached,
            Self::Interface { id, is_attached } => {
                state.ports_of(vm.id).iter().any(|port| port.network == id) == is_attached
            }
        }
    }
}
