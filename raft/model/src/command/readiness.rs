//! The report of a VM's node about the readiness check.

use serde::{Deserialize, Serialize};

use crate::command::{Command, FleetChange, SiteChange, SiteReport};
use crate::records::readiness::Readiness;
use crate::values::id::{Epoch, VmId};

/// It is ignored if the VM has another epoch, run or check by now.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportReadiness {
    pub vm: VmId,
    pub epoch: Epoch,
    pub run: u64,
    pub check: Readiness,
    /// Identifies the guest's present boot within the run.
    pub boot: String,
    pub result: ReadinessResult,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReadinessResult {
    /// A guest that had passed has booted again.
    Booting,
    Passed,
    /// Apply checks again that the VM may be rebooted.
    Failed {
        cause: String,
        wants_reboot: bool,
    },
}

impl Command {
    pub(super) fn needs_readiness(&self) -> bool {
        match self {
            Self::CreateVm(vm) => vm.readiness.is_some(),
            Self::CreateVms(vms) => vms.items.iter().any(|vm| vm.readiness.is_some()),
            Self::AdoptOrphan(adopt) => adopt.vm.as_ref().is_some_and(|vm| vm.readiness.is_some()),
            Self::SetVmPolicies(change) => change.readiness.is_some(),
            Self::ChangeFleet(change) => match &**change {
                FleetChange::Site { change: SiteChange::Report { report, .. }, .. } => match report {
                    SiteReport::BeginUpdate { readiness, .. } => readiness.iter().any(Readiness::is_extended),
                    SiteReport::Watch(vms) => {
                        vms.iter().flat_map(|(_, it)| &it.readiness).any(Readiness::is_extended)
                    }
                    _ => false,
                },
                _ => false,
            },
            _ => false,
        }
    }
}
