//! The schedule by which a VM's node takes snapshots, and the time at which the next one is due.
//!
//! Downtime or a clock that jumps forward causes one snapshot, never a series. Retention counts snapshots and ignores their age,
//! so a wrong clock cannot expire them.

use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

use crate::values::id::Timestamp;
use crate::values::message::Message;

/// The range of the interval in seconds: one minute to one year.
pub const EVERY_S: RangeInclusive<u32> = 60..=365 * 86_400;
/// The range of the number of snapshots that a schedule keeps.
pub const KEEP: RangeInclusive<u32> = 1..=90;
/// The delay after a first failure. It doubles with each further failure, up to the interval.
const RETRY_MS: u64 = 600_000;

/// The snapshot schedule of a VM.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotSchedule {
    pub every_s: u32,
    pub keep: u32,
    pub max_pause_s: u32,
    /// When the latest attempt began or failed. Before the first attempt, when the schedule was created.
    pub last_at: Timestamp,
    /// Set from a failed attempt until the next successful one.
    pub failure: Option<ScheduleFailure>,
}

/// The part of a schedule that the user chooses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScheduleSettings {
    pub every_s: u32,
    pub keep: u32,
    pub max_pause_s: u32,
}

impl ScheduleSettings {
    /// A schedule whose first snapshot is due one interval after `now`.
    pub fn begin(self, now: Timestamp) -> SnapshotSchedule {
        let Self { every_s, keep, max_pause_s } = self;
        SnapshotSchedule { every_s, keep, max_pause_s, last_at: now, failure: None }
    }
}

/// Consecutive failures of a schedule.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScheduleFailure {
    /// The reason of the latest failure.
    pub reason: Message,
    pub since: Timestamp,
    pub count: u32,
}

impl SnapshotSchedule {
    pub fn settings(&self) -> ScheduleSettings {
        let Self { every_s, keep, max_pause_s, last_at: _, failure: _ } = *self;
        ScheduleSettings { every_s, keep, max_pause_s }
    }

    /// The time of the next attempt, which may be in the past.
    pub fn next_at(&self, now: Timestamp) -> Timestamp {
        let every_ms = u64::from(self.every_s) * 1_000;
        // The clock was ahead at the last attempt. To wait for that time could take years.
        if self.last_at.since_ms(now) > every_ms {
            return now;
        }
        let retry_ms = |failure: &ScheduleFailure| RETRY_MS << failure.count.saturating_sub(1).min(20);
        self.last_at.after_ms(self.failure.as_ref().map_or(every_ms, retry_ms).min(every_ms))
    }

    pub fn is_due(&self, now: Timestamp) -> bool {
        self.next_at(now) <= now
    }
}
