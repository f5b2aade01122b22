//! The report of a VM's node about the readiness check.

use serde::{Deserialize, Serialize};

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
