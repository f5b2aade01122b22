//! Estimates the space that the restore of a backup needs.

use std::time::Duration;

use holm_api::Origin;
use holm_model::backup::Backup;
use holm_model::{State, lost_disks};
use holm_node_base::app::App;
use holm_restic::{Id, Reader};

use super::request::{Disks, Request};
use super::space::{repository_bytes, require, space_of};
use super::target::Target;
use crate::Result;
use crate::backups::layout;
use crate::backups::store::{Connection, on_thread};

const SAMPLING_TIMEOUT: Duration = Duration::from_secs(10);
/// The temporary index of a restore takes one byte for this many in the repository.
const DATA_PER_INDEX_BYTE: u64 = 800;

pub(super) async fn check(app: &App, state: &State, request: &Request, target: &Target<'_>) -> Result<()> {
    let Target::InPlace(vm) = target else { return Ok(()) };
    // A lost VM has no guest to stop, and may get another node.
    let claim = vm.claim.as_ref().filter(|_| !lost_disks::is_empty(state, vm));
    let Some(node) = claim.map(|claim| claim.node) else { return Ok(()) };
    let Some(space) = space_of(app, state, node, None).await? else { return Ok(()) };
    let needed_bytes = match &request.disks {
        // Such a backup records only its compressed size.
        Disks::Upload(_) => request.awaited(state, Origin::default()).packed_bytes.unwrap_or(0),
        Disks::Repository(backup) => {
            let index_bytes = repository_bytes(state, backup.repository) / DATA_PER_INDEX_BYTE;
            if backup.content.data_bytes + index_bytes <= space.usable_bytes {
                return Ok(());
            }
            // The recorded size includes the images, of which only the size with their holes is known.
            let image_bytes: u64 = request.record.images.iter().map(|image| image.size_bytes).sum();
            let sampled = disk_bytes(app, state, backup, request).await;
            // The recorded size may be mostly that of a skipped disk.
            if sampled.is_none() && request.is_partial() {
                return Ok(());
            }
            sampled.unwrap_or(backup.content.data_bytes.saturating_sub(image_bytes)) + index_bytes
        }
    };
    require(state, node, space, needed_bytes)
}

/// Estimates the space of the restored disks. None if this node cannot read them in time, which the restore does not require.
async fn disk_bytes(app: &App, state: &State, backup: &Backup, request: &Request) -> Option<u64> {
    let (connection, id) = (Connection::of(app, state, backup.repository, false).ok()?, Id(backup.id.0));
    let _cancel = connection.cancel_on_drop();
    let disks: Vec<Option<usize>> =
        request.positions().into_iter().map(Some).chain(request.restores_root().then_some(None)).collect();
    let measured = on_thread(move || -> holm_restic::Result<u64> {
        let mut file = Reader::new(&connection.open()?)?.into_files();
        disks
            .into_iter()
            .map(|disk| file.switch_to(id, &layout::disk(disk)).and_then(|()| file.allocated_bytes()))
            .sum()
    });
    tokio::time::timeout(SAMPLING_TIMEOUT, measured).await.ok()?.ok()?.ok()
}
