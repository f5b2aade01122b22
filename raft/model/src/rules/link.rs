//! Divides the limits of a site's link between backups and the images from the top, and times its heartbeats.
//!
//! The shares are fixed, so the nodes need not coordinate, and neither kind of transfer can starve the other.

use std::ops::RangeInclusive;
use std::time::Duration;

use crate::records::backup::{Limits, Location, Repository};
use crate::rules::backups::runs;
use crate::state::replicated::State;
use crate::values::id::ClusterId;

/// The time between two heartbeats of a cell.
pub const DEFAULT_INTERVAL_S: u32 = 5;
pub const DEFAULT_INTERVAL: Duration = Duration::from_secs(DEFAULT_INTERVAL_S as u64);
pub const INTERVAL_S: RangeInclusive<u32> = DEFAULT_INTERVAL_S..=3_600;
/// After a long interval, a cell needs this time to detect a lost connection and to replace it.
const RECOVERY_TIME: Duration = Duration::from_secs(30);
/// The fixed time limits cover a round trip of this length.
const ORDINARY_ROUND_TRIP: Duration = Duration::from_millis(400);
/// A longer measurement shows an outage instead of a slow link.
pub const ROUND_TRIP_MAX: Duration = Duration::from_secs(8);

/// The time that is added to the limit of a request on a slow link. It may need a new connection, and lose a packet.
pub fn allowance(round_trip: Duration) -> Duration {
    round_trip.min(ROUND_TRIP_MAX).saturating_sub(ORDINARY_ROUND_TRIP) * 7
}

/// In a cell, the long interval that it requests from its top. The trial of a release uses the default.
pub fn wanted_interval_s(state: &State) -> Option<u32> {
    state.fleet.link_interval_s.filter(|_| state.switching_upgrade().is_none())
}

/// On a top, the long interval that a cell may be using.
pub fn recorded_interval_s(state: &State, cell: ClusterId) -> Option<u32> {
    state.cells.cells.get(&cell)?.summary.as_ref()?.interval_s
}

/// On a top, the silence after which a cell is away.
pub fn absent_after(state: &State, cell: ClusterId) -> Duration {
    recorded_interval_s(state, cell)
        .map_or(DEFAULT_INTERVAL * 2, |seconds| Duration::from_secs(seconds.into()) + RECOVERY_TIME)
}

/// The limits that apply to a repository. A directory is taken to be at the site.
pub fn of_repository(state: &State, repository: &Repository) -> Limits {
    let (own, link) = (&repository.limits, &state.fleet.link);
    if matches!(repository.location, Location::Directory(_)) {
        return own.clone();
    }
    let share = link.bytes_per_s.map(|rate| if state.top.is_some() { rate - rate / 4 } else { rate });
    Limits {
        bytes_per_s: own.bytes_per_s.into_iter().chain(share).min(),
        window: own.window.clone().or(link.window.clone()),
    }
}

/// The rate that images may use now.
pub fn image_bytes_per_s(state: &State) -> Option<u64> {
    let rate = state.fleet.link.bytes_per_s?;
    let mut buckets =
        state.vault.repositories.values().filter(|it| matches!(it.location, Location::Bucket(_)));
    let is_shared = buckets.any(|it| runs(state, it.id).any(|(_, run)| run.turn.is_some()));
    Some(if is_shared { rate / 4 } else { rate })
}
