//! Commands about the restore of a VM's disk.

use serde::{Deserialize, Serialize};

use crate::records::vm::RestoreRequest;
use crate::values::id::{Revision, VmId};

/// Begins a restore into an existing VM that is off. It continues an unfinished restore of the same backup, and supersedes any other.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BeginRestore {
    pub vm: VmId,
    pub request: RestoreRequest,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expected: Option<Revision>,
}

/// Removes a VM's reference to its restore.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CloseRestore {
    pub vm: VmId,
    /// Cancels a restore whose disk has not arrived.
    pub abandon: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expected: Option<Revision>,
}
