//! The steps that the backup of a VM and that of a detached volume share.

use std::fs::File;

use holm_model::VmId;
use holm_model::backup::Item;
use holm_model::command::TurnEnd;
use holm_restic::{Error, chunk_sizes};
use holm_vmm::storage::Captured;

use crate::backups::turn::Turn;

/// An item that is not ready gets this many turns, which take ten minutes.
pub const DEFERRALS_MAX: u32 = 120;

pub fn defer(item: Item, cause: String) -> TurnEnd {
    if item.deferrals < DEFERRALS_MAX { TurnEnd::Deferred } else { TurnEnd::Failed(cause) }
}

pub fn chunk_sizes_of(turn: &Turn, vm: VmId, captured: &Captured) -> Result<Vec<u32>, Error> {
    let latest = turn.state().vault.newest_intact(turn.run.repository, Some(vm));
    let mut sizes = Vec::new();
    for disk in &captured.disks {
        let known = latest.and_then(|backup| backup.content.chunk_bytes.get(&disk.id).copied());
        sizes.push((disk.file.as_ref().map_or(Ok(0), file_bytes)?, known));
    }
    Ok(chunk_sizes(&sizes))
}

fn file_bytes(file: &File) -> Result<u64, Error> {
    file.metadata().map(|meta| meta.len()).map_err(Error::Source)
}
