//! A migration: the operation that moves a VM with its disks to another node of its cluster (FENCING.md, rule 21).
//!
//! ```text
//!          ReserveMigration            HandOver             FinishMigration
//!   queued ────────────────► copying ────────────► arriving ───────────────► succeeded, or the guest was restarted
//!      └────────────────────────┴── cancelled or failed: the reservation ends, and the VM stays on its node
//! ```

use serde::{Deserialize, Serialize};

use crate::values::id::NodeId;

/// The longest pause that a live migration may need, unless the user allows another.
pub const DEFAULT_MAX_PAUSE_MS: u64 = 2_000;
/// The largest value that a user can allow.
pub const MAX_PAUSE_MS_MAX: u64 = 3_600_000;
/// The lowest bandwidth limit.
pub const RATE_BYTES_PER_S_MIN: u64 = 64 * 1024;
/// A cold migration fails after this long without progress.
pub const COLD_RETRY_MS: u64 = 120_000;

/// The data of a migration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Migration {
    pub request: MigrationRequest,
    /// Whether the guest keeps running.
    pub is_live: bool,
    pub from: NodeId,
    /// The destination, once it has been reserved.
    pub to: Option<NodeId>,
    /// The measured pause of the guest, once it has resumed.
    pub pause_ms: Option<u64>,
}

/// The options of a migration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MigrationRequest {
    /// The destination. The scheduler chooses one if this is `None`.
    pub node: Option<NodeId>,
    /// Whether a running VM is stopped for the migration, and started afterwards.
    pub cold: bool,
    pub max_pause_ms: u64,
    /// Replaces the bandwidth limit of the cluster policy.
    pub rate_bytes_per_s: Option<u64>,
    pub cause: MigrationCause,
    /// Whether the VM remembers its former node until a user confirms the migration.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub needs_confirmation: bool,
}

impl Default for MigrationRequest {
    fn default() -> Self {
        Self {
            node: None,
            cold: false,
            max_pause_ms: DEFAULT_MAX_PAUSE_MS,
            rate_bytes_per_s: None,
            cause: MigrationCause::Operator,
            needs_confirmation: false,
        }
    }
}

/// The reason for a migration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MigrationCause {
    Operator,
    Drain,
    Rebalance,
    /// The VM returns to a node that has been rebooted.
    Return,
    /// The VM follows its other copy, because the disk of its node has failed.
    DiskFailure,
}

impl MigrationCause {
    /// The cause as users see it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Operator => "operator",
            Self::Drain => "drain",
            Self::Rebalance => "rebalance",
            Self::Return => "return",
            Self::DiskFailure => "disk-failure",
        }
    }
}

/// The state in which the destination found a VM after the hand-over.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Arrival {
    /// The guest continues with its memory.
    Resumed { pause_ms: Option<u64> },
    /// The disks of a cold migration are in place.
    Stored,
    /// The disks are in place, but the memory of the guest was lost.
    GuestLost,
}
