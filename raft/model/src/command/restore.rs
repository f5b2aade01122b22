//! Commands about the restore of a VM's disk.

use serde::{Deserialize, Serialize};

use crate::records::vm::RestoreRequest;
use crate::values::id::{Epoch, Revision, VmId};

/// Begins a restore into an existing VM that is off, in place of any unfinished one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BeginRestore {
    pub vm: VmId,
    pub request: RestoreRequest,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expected: Option<Revision>,
}

/// States that the node of this epoch has durably stored the disk of a restore.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FinishRestore {
    pub vm: VmId,
    pub epoch: Epoch,
    /// The revision that began the restore.
    pub began: Revision,
}

/// Removes the record of a VM's restore.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CloseRestore {
    pub vm: VmId,
    /// Allows closing a restore whose disk has not arrived.
    pub abandon: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expected: Option<Revision>,
}
