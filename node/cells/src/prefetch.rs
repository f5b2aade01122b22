//! On the leader of a top, has cells fetch the images that were pushed to them. On the leader of a cell, evicts the images from
//! the top that are no longer used, and fetches those again that no node has.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use futures::future::{join_all, join3};
use holm_model::backup::DAY_MS;
use holm_model::command::{DeleteImage, FleetChange};
use holm_model::{ClusterId, Command, ImageId, State, Timestamp, image_holders, link, lost_disks};
use holm_node_base::app::Shared;
use holm_node_base::consensus::propose::propose;
use holm_raft::cadence;
use tokio_util::sync::CancellationToken;

use super::client::{CellClient, RequestError};
use super::exchange::{ImageState, WantedImage};
use super::fetch;

const CELLS_AT_ONCE: usize = 4;
const PERIOD: Duration = Duration::from_secs(1);
/// The pause before a cell is asked again that waits for its window or has refused, and one that has the image.
const REST: Duration = Duration::from_secs(30);
const REST_WHEN_HELD: Duration = Duration::from_secs(3_600);
/// The same for a cell with a long interval.
const LONG_REST_WHEN_HELD: Duration = Duration::from_secs(12 * 3_600);
/// The pause after the transfer of a lost image has failed.
const REST_WHEN_FAILED: Duration = Duration::from_secs(600);
const EVICTION_PERIOD: Duration = Duration::from_secs(600);
const UNUSED_MS_MAX: u64 = 30 * DAY_MS;

/// Runs until cancelled.
pub async fn run(app: Shared, stop: CancellationToken) {
    stop.run_until_cancelled(Box::pin(join3(push(&app), refill(&app), evict(&app)))).await;
}

async fn push(app: &Shared) {
    let mut resting: BTreeMap<(ImageId, ClusterId), Instant> = BTreeMap::new();
    loop {
        if resting.is_empty() {
            app.raft.until_state(|state| !state.fleet.pushes.is_empty()).await;
        }
        cadence::tick(PERIOD).await;
        let (published, leads) = (app.raft.state(), app.raft.status().borrow().leading);
        let state = &published.state;
        let (mut cells, is_up) = (BTreeSet::new(), |cell: &ClusterId| {
            leads && state.cells.cells.get(cell).is_some_and(|it| it.up)
        });
        // A cell that was away can return from a backup that lacks the image.
        resting.retain(|push, until| {
            *until > Instant::now() && state.fleet.pushes.contains(push) && is_up(&push.1)
        });
        let due = state.fleet.pushes.iter().filter(|push| {
            state.images.contains_key(&push.0) && is_up(&push.1) && !resting.contains_key(push)
        });
        let due: Vec<_> = due.filter(|(_, cell)| cells.insert(*cell)).take(CELLS_AT_ONCE).copied().collect();
        let rests = join_all(due.iter().map(|push| ask(app, state, *push)).collect::<Vec<_>>()).await;
        resting.extend(due.into_iter().zip(rests).map(|(push, rest)| (push, Instant::now() + rest)));
    }
}

/// Returns the pause before the next request.
async fn ask(app: &Shared, state: &State, (image, cell): (ImageId, ClusterId)) -> Duration {
    let wanted = WantedImage { is_prefetch: true, ..WantedImage::of(&state.images[&image]) };
    match CellClient::new(app, cell).fetch_image(&wanted).await {
        Ok(ImageState::Held(_)) if link::recorded_interval_s(state, cell).is_some() => LONG_REST_WHEN_HELD,
        Ok(ImageState::Held(_)) => REST_WHEN_HELD,
        Ok(ImageState::Fetching(_)) | Err(RequestError::Unreachable(_)) => Duration::ZERO,
        Ok(ImageState::Waiting) => REST,
        Err(RequestError::Refused(problem)) => {
            tracing::warn!(image = wanted.name, %cell, why = problem.detail, "a cell cannot take a pushed image");
            REST
        }
    }
}

/// Why a lost image is not requested now.
#[derive(Clone, Copy)]
enum Setback {
    Failed(Instant),
    /// The top has deleted the image, or does not give it to this cell. A push or a rollout needs no request.
    Denied {
        was_in_use: bool,
    },
}

impl Setback {
    /// A VM that begins to use an image can give the cell the right to it.
    fn lasts(self, now: Instant, is_in_use: bool) -> bool {
        match self {
            Self::Failed(at) => now < at + REST_WHEN_FAILED,
            Self::Denied { was_in_use } => was_in_use || !is_in_use,
        }
    }
}

/// Fetches one lost image at a time, within the limits of the link.
async fn refill(app: &Shared) {
    let mut setbacks: BTreeMap<ImageId, Setback> = BTreeMap::new();
    loop {
        app.raft.until_state(|state| !state.fleet.fetched.is_empty()).await;
        cadence::tick(PERIOD).await;
        let (published, leads) = (app.raft.state(), app.raft.status().borrow().leading);
        let state = &published.state;
        if !leads || state.top.is_none() {
            continue;
        }
        let in_use = LazyCell::new(|| image_holders::in_use(state));
        setbacks.retain(|id, it| {
            state.images.get(id).is_some_and(fetch::is_lost) && it.lasts(Instant::now(), in_use.contains(id))
        });
        // The restore of a VM brings its images from the backup, which spares the link.
        let awaits_restore = |image: ImageId| {
            let mut waiting = state.vault.lost.keys().filter_map(|vm| state.vms.get(vm));
            waiting.any(|vm| {
                vm.claim.is_none()
                    && vm.spec.images().any(|id| id == image)
                    && lost_disks::backup_of(state, vm, None).is_some()
            })
        };
        let mut fetched = state.fleet.fetched.keys().filter_map(|id| state.images.get(id));
        let next =
            fetched.find(|it| fetch::is_lost(it) && !setbacks.contains_key(&it.id) && !awaits_restore(it.id));
        let Some(image) = next else { continue };
        let is_denied = app.fetches.lock().by_digest.get(&image.sha256).is_some_and(|it| it.is_denied);
        match fetch::transfer(app, &WantedImage { is_prefetch: true, ..WantedImage::of(image) }) {
            Ok(_) => {}
            Err(why) if is_denied => {
                tracing::warn!(
                    image = image.name,
                    why,
                    "the cell stops requesting this image. To get it, run `holm image push` on the top"
                );
                setbacks.insert(image.id, Setback::Denied { was_in_use: in_use.contains(&image.id) });
            }
            Err(_) => _ = setbacks.insert(image.id, Setback::Failed(Instant::now())),
        }
    }
}

async fn evict(app: &Shared) {
    loop {
        tokio::time::sleep(EVICTION_PERIOD).await;
        let leads = app.raft.status().borrow().leading;
        let state = &app.raft.state().state;
        for command in if leads { evictions(state, app.raft.now_in(state)) } else { Vec::new() } {
            propose(&app.raft, command).await;
        }
    }
}

/// A cluster that has left its top keeps the images, because it may have the last copy.
fn evictions(state: &State, now: Timestamp) -> Vec<Command> {
    let in_use = image_holders::in_use(state);
    let fetched =
        state.fleet.fetched.iter().filter(|(id, _)| state.top.is_some() && state.images.contains_key(*id));
    let (used, unused): (Vec<_>, Vec<_>) = fetched.partition(|(id, _)| in_use.contains(*id));
    let kept: Vec<_> =
        used.into_iter().filter(|(_, at)| now.since_ms(**at) > DAY_MS).map(|(id, _)| *id).collect();
    let expired = unused.into_iter().filter(|(_, at)| now.since_ms(**at) > UNUSED_MS_MAX);
    let keep = (!kept.is_empty()).then(|| Command::ChangeFleet(Box::new(FleetChange::KeepFetched(kept))));
    expired.map(|(id, _)| Command::DeleteImage(DeleteImage { id: *id, expected: None })).chain(keep).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn denied_image_is_requested_again_only_for_a_new_use() {
        let (now, unused) = (Instant::now(), Setback::Denied { was_in_use: false });
        let next_day = now + Duration::from_secs(86_400);
        assert!(!Setback::Failed(now).lasts(next_day, false));
        assert!(unused.lasts(next_day, false) && !unused.lasts(now, true));
        assert!(Setback::Denied { was_in_use: true }.lasts(next_day, true));
    }
}
