//! Decides whether other data should give way to a backup that has found the store full, and whether to upload it again.

use std::collections::BTreeMap;
use std::fs::File;

use holm_api::text;
use holm_model::backup::Location;
use holm_model::command::TurnEnd;
use holm_model::version::Feature;
use holm_model::{OperationId, RepositoryId, VmId};
use holm_restic::{Error, Repository, could_fit};
use nix::sys::statvfs::statvfs;
use parking_lot::Mutex;

use crate::backups::turn::Turn;

/// The run in which each VM has found a store full. Some shares report too little free space, so that figure alone never
/// refuses a backup.
static FOUND_FULL: Mutex<BTreeMap<(RepositoryId, VmId), OperationId>> = Mutex::new(BTreeMap::new());

/// Records whether an upload of `vm` has found the store full.
pub fn remember(turn: &Turn, vm: VmId, is_full: bool) {
    let (mut found, key) = (FOUND_FULL.lock(), (turn.run.repository, vm));
    if is_full && turn.state().supports(Feature::FullStores) {
        found.insert(key, turn.operation);
    } else {
        found.remove(&key);
    }
}

/// The free space of a directory that was too small for `vm` in an earlier run.
pub fn space_for_retry(turn: &Turn, vm: VmId) -> Option<u64> {
    let is_retry =
        FOUND_FULL.lock().get(&(turn.run.repository, vm)).is_some_and(|run| *run != turn.operation);
    let (true, Location::Directory(path)) = (is_retry, &turn.repository().location) else { return None };
    let space = statvfs(path.as_str()).ok().filter(|space| space.blocks() > 0)?;
    // Root can also use the reserved blocks.
    Some(space.blocks_free().saturating_mul(space.fragment_size()))
}

/// Ends a backup that would only fill the store again. If that is unknown, the upload decides.
pub fn refuse_retry(
    turn: &Turn,
    repository: &Repository,
    free_bytes: u64,
    files: &[(&File, u32)],
    document: &[u8],
) -> Option<TurnEnd> {
    let fits = could_fit(repository, &turn.records(), files, document, free_bytes, turn).ok()?;
    (!fits).then(|| {
        TurnEnd::DoesNotFit(format!(
            "the store is full: it has {} free, and the backup would not fit even without the backups in their grace \
             period. Holm did not upload it again. Add space to the store",
            text::bytes(free_bytes)
        ))
    })
}

/// Whether the cluster would give up a grace period, or the upload of another VM, for the backup of `vm`.
pub fn would_displace(turn: &Turn, vm: Option<VmId>) -> bool {
    let (state, it) = (turn.state(), turn.repository());
    state.supports(Feature::FullStores)
        && (state.vault.removed_from(it.id).next().is_some() || it.has_other_upload(vm))
}

/// Returns the error `full` if the backup of `files` and `document` can fit, so that the cluster frees space.
pub fn judge(
    turn: &Turn,
    repository: &Repository,
    full: Error,
    files: &[(&File, u32)],
    document: &[u8],
) -> Result<TurnEnd, Error> {
    let reason = match could_fit(repository, &turn.records(), files, document, 0, turn) {
        Ok(true) => return Err(full),
        Ok(false) => "the backup would still not fit".to_owned(),
        Err(error @ Error::Stopped) => return Err(error),
        Err(error) => format!("the space that this would free is unknown: {error}"),
    };
    Ok(TurnEnd::DoesNotFit(format!("{full}. Holm ended no grace period for it, because {reason}")))
}
