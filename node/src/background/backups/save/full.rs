//! Decides whether other data should give way to a backup that has found the store full.

use std::fs::File;

use holm_model::VmId;
use holm_model::command::TurnEnd;
use holm_model::version::Feature;
use holm_restic::{Error, Repository, could_fit};

use crate::background::backups::turn::Turn;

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
    let reason = match could_fit(repository, &turn.records(), files, document, turn) {
        Ok(true) => return Err(full),
        Ok(false) => "the backup would still not fit".to_owned(),
        Err(error @ Error::Stopped) => return Err(error),
        Err(error) => format!("the space that this would free is unknown: {error}"),
    };
    Ok(TurnEnd::DoesNotFit(format!("{full}. Holm ended no grace period for it, because {reason}")))
}
