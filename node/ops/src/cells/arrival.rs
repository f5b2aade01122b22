//! The restore that creates the copy of a VM that moves to this cell. The top sends its disk, and starts it.

use holm_api::VmBackup;
use holm_api::backups::RestoreBackup;
use holm_api::restores::RestoreUpload;
use holm_model::{State, VmId};
use holm_node_base::app::{App, Shared};
use holm_node_cells::exchange::{RefusedValue, RestoreCopy};

use crate::restores::{self, Disks, Purpose, Request};
use crate::{Intent, READ_TIMEOUT, Result};

/// Creates the copy, off and without its disk.
pub async fn begin(app: &Shared, intent: &Intent, vm: VmId, copy: RestoreCopy) -> Result<()> {
    let published = app.raft.read(READ_TIMEOUT).await?;
    Box::pin(restores::begin(app, intent, request(&published.state, vm, copy))).await.map(drop)
}

/// The values of `record` that the copy cannot have. The list is empty until there is a copy.
pub async fn conflicts(app: &App, intent: &Intent, vm: VmId, record: VmBackup) -> Result<Vec<RefusedValue>> {
    let published = app.raft.read(READ_TIMEOUT).await?;
    let state = &published.state;
    let Some(copy) = state.vms.get(&vm) else { return Ok(Vec::new()) };
    let images = copy.spec.images().collect();
    let conflicts = restores::conflicts(state, intent, &request(state, vm, RestoreCopy { record, images }))?;
    Ok(conflicts.into_iter().map(|it| RefusedValue { value: it.value, reason: it.reason }).collect())
}

fn request(state: &State, id: VmId, RestoreCopy { mut record, images }: RestoreCopy) -> Request {
    // This cell can have a different flavor with the same name. The record also has the sizes.
    if !state.top.as_ref().is_some_and(|top| top.common.flavors.contains(&record.vm.flavor)) {
        record.vm.flavor.clear();
    }
    Request {
        record,
        disks: Disks::Upload(RestoreUpload::default()),
        options: RestoreBackup::default(),
        purpose: Purpose::Move { id, images },
        unreadable: Default::default(),
        spared: Vec::new(),
    }
}
