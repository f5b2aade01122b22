//! The steps of a migration (rule 21), and the state that the nodes keep for it.

use std::fmt;

/// Whether the guest's memory moves too.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Mode {
    Live,
    Cold,
}

/// One step of a migration on one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum MigrationStep {
    /// The leader reserves this node as the destination.
    Reserve(Mode),
    /// The reservation on this node ends. A user cancels the migration, or a node gives up.
    Cancel,
    Depart,
    SendRound,
    Seal,
    HoldGuest,
    SendLastRound,
    ReadConfirmation,
    StopVmm,
    ProposeHandOver,
    /// The link breaks, or the source stops working on the migration.
    CloseRelay,
    Unseal,
    StoreRound,
    StoreLastRound,
    SyncDisks,
    StartReceiver,
    ResumeGuest,
}

impl MigrationStep {
    /// Every step.
    pub const ALL: [Self; 18] = [
        Self::Reserve(Mode::Live),
        Self::Reserve(Mode::Cold),
        Self::Cancel,
        Self::Depart,
        Self::SendRound,
        Self::Seal,
        Self::HoldGuest,
        Self::SendLastRound,
        Self::ReadConfirmation,
        Self::StopVmm,
        Self::ProposeHandOver,
        Self::CloseRelay,
        Self::Unseal,
        Self::StoreRound,
        Self::StoreLastRound,
        Self::SyncDisks,
        Self::StartReceiver,
        Self::ResumeGuest,
    ];
}

impl fmt::Display for MigrationStep {
    /// Writes the predicate of a sentence whose subject is the node.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Reserve(Mode::Live) => "is reserved for a live migration",
            Self::Reserve(Mode::Cold) => "is reserved for a cold migration",
            Self::Cancel => "loses its reservation, because the migration is cancelled or fails",
            Self::Depart => "begins to work on the migration",
            Self::SendRound => "sends a round of the disk",
            Self::Seal => "seals its epoch",
            Self::HoldGuest => "sends the memory, and its VMM pauses the guest",
            Self::SendLastRound => "sends the last round of the disk",
            Self::ReadConfirmation => "learns that the destination's disk is complete",
            Self::StopVmm => "stops its VMM with SIGSTOP",
            Self::ProposeHandOver => "proposes HandOver",
            Self::CloseRelay => "closes its links to the destination",
            Self::Unseal => "unseals its epoch, and lets a stopped VMM continue",
            Self::StoreRound => "writes a round to its disk",
            Self::StoreLastRound => "writes the last round to its disk",
            Self::SyncDisks => "syncs its disk and marks it as complete",
            Self::StartReceiver => "starts a receiver",
            Self::ResumeGuest => "resumes the guest in its receiver",
        })
    }
}

/// The state of the guest in a VMM.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Guest {
    Running,
    /// The source's VMM has paused the guest. Like Cloud Hypervisor, it resumes the guest when the relay closes.
    Held,
    /// The source's VMM is stopped with SIGSTOP.
    Stopped,
    /// The VMM is a receiver that has not been resumed.
    Incoming,
}

/// The source's progress. It is kept in the daemon's memory, and ends with its links.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Departure {
    /// The epochs of the claim and of the reservation.
    pub from: u8,
    pub to: u8,
    pub mode: Mode,
    pub has_sealed: bool,
    pub has_sent_last_round: bool,
    pub is_confirmed: bool,
}

/// How far a transfer has filled a directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Transfer {
    Partial,
    /// The last round is written, but a power loss can still undo it.
    Unsynced,
    Complete,
}

/// The disk rounds on their way to one node. They can arrive late and more than once.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Rounds {
    /// The reservation that a round before the last one was sent for.
    pub early: Option<u8>,
    /// The reservation that a last round was sent for.
    pub last: Option<u8>,
    /// Whether the guest has not run since that last round was read.
    pub is_current: bool,
}
