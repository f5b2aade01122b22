//! The progress of a running operation. Its node keeps it in memory and sends it with its heartbeats.

use serde::{Deserialize, Serialize};

/// How far a node is with an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    pub step: Step,
    pub done_bytes: u64,
    /// None if the size is not known in advance.
    pub total_bytes: Option<u64>,
}

/// The current step of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Step {
    WaitingForNode,
    WaitingForClient,
    ReceivingDisk,
    StoringDisk,
    StoppingVm,
    CopyingDisks,
    FetchingImage,
    StoringImage,
    /// A migration is waiting for a destination, or for other migrations.
    Queued,
    CopyingMemory,
    HandingOver,
    /// A cold migration has lost its connection, and will resume.
    Reconnecting,
    ComparingCopies,
    /// The repository is busy or does not respond, or its time window is closed.
    WaitingForRepository,
    ReadingIndex,
    Uploading,
    CheckingData,
    Pruning,
    BootingGuest,
    /// The node has not reported, or has reported a step of a later release.
    #[serde(other)]
    Unknown,
}

impl Progress {
    /// The beginning of `step`.
    pub fn at(step: Step) -> Self {
        Self { step, done_bytes: 0, total_bytes: None }
    }
}
