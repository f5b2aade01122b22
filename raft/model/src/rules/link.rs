//! Divides the limits of a site's link between backups and the images from the top.
//!
//! The shares are fixed, so the nodes need not coordinate, and neither kind of transfer can starve the other.

use crate::records::backup::{Limits, Location, Repository};
use crate::rules::backups::runs;
use crate::state::replicated::State;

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
