//! Refuses a restore in place that cannot fit, before it stops the guest. The node holds the old and the new disks at once.

use std::collections::BTreeMap;
use std::time::Duration;

use holm_api::{Code, UsageState, text};
use holm_model::disk_snapshot::Snapshot;
use holm_model::trash::TrashItem;
use holm_model::{NodeId, RepositoryId, State, TrashId};
use holm_node_base::app::{App, chain};
use holm_vmm::storage::RestoreSpace;

use crate::usage::remote;
use crate::{Failure, READ_TIMEOUT, Result, node_name, run_blocking};

const NODE_TIMEOUT: Duration = Duration::from_secs(10);
pub(crate) const FREE_SPACE_HINT: &str = "to free space on that node, enlarge its disk, delete snapshots or images, or \
                                          run `holm trash empty` with the id of an item there, which `holm trash list \
                                          --all-projects` shows";

pub async fn check_snapshot(app: &App, state: &State, snapshot: &Snapshot) -> Result<()> {
    let Some(vm) = state.vms.get(&snapshot.vm) else { return Ok(()) };
    let Some(space) = space_of(app, state, snapshot.node, None).await? else { return Ok(()) };
    let mut attached = state.local_disks_of(vm);
    attached.retain(|disk| {
        !state.local_volumes_of(vm).any(|(it, own)| own.id == disk.id && it.refuses_restore())
    });
    let skipped = snapshot.disks.iter().filter(|disk| attached.iter().all(|it| it.id != disk.id));
    let data_bytes = snapshot.data_bytes.saturating_sub(skipped.map(|disk| disk.size_gib << 30).sum());
    require(state, snapshot.node, space, space.cost_of_copy(data_bytes))
}

pub async fn check_trash(app: &App, state: &State, item: &TrashItem) -> Result<()> {
    let Some(space) = space_of(app, state, item.node, Some(item.id)).await? else { return Ok(()) };
    // Emptying the whole trash would delete the item itself.
    require(state, item.node, space, space.cost_of_copy(space.source_bytes)).map_err(|failure| {
        failure.hint(
            "to free space on that node, delete other items with `holm trash empty ID`, delete snapshots or images, or enlarge \
             its disk. A restore with --name instead of --replace-disk needs no space",
        )
    })
}

/// An estimate of the data that a repository's index lists, before compression.
pub fn repository_bytes(state: &State, id: RepositoryId) -> u64 {
    let mut largest = BTreeMap::new();
    for backup in state.vault.in_repository(id) {
        let bytes = largest.entry(backup.content.item()).or_insert(0);
        *bytes = backup.content.data_bytes.max(*bytes);
    }
    let stored_bytes = state.vault.repositories.get(&id).and_then(|it| it.stored_bytes);
    largest.values().sum::<u64>().max(stored_bytes.unwrap_or(0))
}

/// Measures this node, for a restore that may come from the item `source` in the trash.
pub async fn own(app: &App, source: Option<TrashId>) -> Result<RestoreSpace> {
    let (storage, published) = (app.hypervisor.storage(), app.raft.read(READ_TIMEOUT).await?);
    let item = source.and_then(|id| published.state.trash.get(&id));
    let disks: Vec<_> = item.iter().flat_map(|item| &item.disks).map(|disk| disk.id).collect();
    run_blocking(move || storage.restore_space(source, &disks)).await?.map_err(|error| {
        Failure::new(Code::Internal, format!("cannot measure the space for the restore: {}", chain(&error)))
    })
}

/// None for a node that is down, which the restore itself reports, and for one of an earlier release.
pub(crate) async fn space_of(
    app: &App,
    state: &State,
    node: NodeId,
    source: Option<TrashId>,
) -> Result<Option<RestoreSpace>> {
    if node == app.raft.node_id() {
        return own(app, source).await.map(Some);
    }
    let query = source.map(|id| format!("?trash={id}")).unwrap_or_default();
    of_other_node(app, state, node, &query).await
}

pub(crate) async fn of_other_node(
    app: &App,
    state: &State,
    node: NodeId,
    query: &str,
) -> Result<Option<RestoreSpace>> {
    let Some(node) = state.nodes.get(&node).filter(|node| node.up) else { return Ok(None) };
    let path = format!("restore-space{query}");
    match Box::pin(remote::read(app, node, &path, NODE_TIMEOUT)).await {
        Ok(space) => Ok(Some(space)),
        Err(missing) if matches!(missing.state, UsageState::Unsupported) => Ok(None),
        Err(missing) => {
            let detail = format!("cannot check the free space, because {}", missing.reason);
            Err(Failure::new(Code::Unavailable, detail).hint("check that node, and repeat the request"))
        }
    }
}

pub(super) fn require(state: &State, node: NodeId, space: RestoreSpace, needed_bytes: u64) -> Result<()> {
    if needed_bytes <= space.usable_bytes {
        return Ok(());
    }
    let detail = format!(
        "node {} has too little space for the restore, so the VM was not changed. The restored disks need about {} in \
         addition to the current ones, and {} are available",
        node_name(state, node),
        text::bytes(needed_bytes),
        text::bytes(space.usable_bytes)
    );
    Err(Failure::new(Code::StorageFull, detail).hint(FREE_SPACE_HINT))
}
