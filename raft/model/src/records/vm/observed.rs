//! The report of a VM's node about the VM.

use serde::{Deserialize, Serialize};

use crate::values::id::{BootId, Timestamp};

/// The latest report of a node about a VM that it holds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Observed {
    pub boot_id: BootId,
    /// Counts a node's reports within one boot; older ones are ignored.
    pub sequence: u64,
    /// The run (see [`Power`]) that the report is about.
    pub run: u64,
    pub state: ObservedState,
    pub at: Timestamp,
}

/// States of a VM that a node can report.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ObservedState {
    /// The node is still working; the text names the step (`fetching image 40 %`).
    Progress {
        step: String,
    },
    Running,
    Paused,
    /// The VM is off, as the record asks.
    Stopped,
    /// The guest powered itself off.
    GuestOff,
    /// The VMM ended unexpectedly, or had to be ended.
    Failed {
        reason: String,
    },
    /// The VMM does not answer; the last known state remains.
    Unknown {
        reason: String,
    },
    /// The node could not begin the run. The record stores this as `Failed`. It needs `Feature::Retries`.
    StartFailed {
        reason: String,
    },
}
