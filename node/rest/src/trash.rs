//! `/v1/trash`: deleted and replaced disks that can still be restored.

use std::collections::BTreeMap;

use axum::Extension;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use holm_api::{
    Consistency, EmptyTrashQuery, List, ProjectListQuery, RestoreTrash, TrashEmptied, TrashItem, TrashRestore,
};
use holm_macros::documented;
use holm_model::disk_snapshot::SnapshotState;
use holm_model::operation::Job;
use holm_model::reply::Outcome;
use holm_model::trash_removal::{Removal, obstacle};
use holm_model::vm::VmStatus;
use holm_model::volume::Volume;
use holm_model::{State as Model, trash};
use holm_node_base::app::Shared;
use holm_node_base::listen::Origin;
use holm_node_ops::admission::Admitted;
use holm_node_ops::trash::quota::RESERVED_HEADER;
use holm_node_ops::{self as ops, Caller, Project, Result, Snapshot, node_name, timestamp};
use holm_node_server::page::Page;
use holm_node_server::{Answer, Change, Named, NoBody, ProjectHeader, Query, Route, WriteHeaders, route};
use holm_wording::Worded;

use super::operations::begun;
use crate::record::DeleteRequest;

pub fn routes() -> Vec<Route> {
    vec![
        route!(list, Reader, Project, AllCells, Relayed),
        route!(empty, Operator, Project, AllCells, Relayed => "Empty the trash", TrashEmptied),
        route!(delete, Operator, Project, AllCells, Relayed => "Purge {item} from the trash", TrashEmptied),
        route!(restore, Support, Project, AllCells, Restore => "Restore {item} from the trash", FromTrash),
    ]
}

/// List the items in the trash, newest first.
///
/// The list does not include the trash of cells.
#[documented(get, path = "/v1/trash", tag = "trash", params(ProjectListQuery, ProjectHeader),
    responses((status = 200, body = List<TrashItem>)))]
async fn list(
    State(app): State<Shared>,
    caller: Caller,
    project: Project,
    Query(query): Query<ProjectListQuery>,
) -> Result<Answer<List<TrashItem>>> {
    let page = Page::<String>::new(query.limit, query.marker.as_deref())?;
    let read = match query.consistency {
        Consistency::Linearizable => Snapshot::of(ops::trash::read(&app, &caller).await?),
        Consistency::Stale => Snapshot::take(&app.raft, query.consistency).await?,
    };
    let state = read.state();
    let project = (!query.all_projects).then_some(project.known(state)?);
    let listed = state.trash.values().filter(|item| ops::trash::is_listed(state, item, &caller, project));
    let key = |item: &trash::TrashItem| format!("{:016x}-{}", u64::MAX - item.began.0, item.id);
    let sorted: BTreeMap<_, _> = listed.map(|item| (key(item), item)).collect();
    let rest = sorted.range(page.keys()).map(|(key, item)| (key.clone(), shown(state, item)));
    Ok(Answer::read(&read, page.cut(state.revision, rest)))
}

/// Restore an item as a VM or as volumes.
///
/// A deleted VM returns with its id, its settings and its snapshots. The disks of a VM that still exists need `name` or
/// `replace_disk`. The item is removed when the restore has succeeded.
#[documented(post, path = "/v1/trash/{item}/restore", tag = "trash",
    params(("item" = String, Path, description = "Name or id"), WriteHeaders),
    request_body = RestoreTrash,
    responses((status = 202, body = TrashRestore)))]
async fn restore(
    State(app): State<Shared>,
    Extension(origin): Extension<Origin>,
    headers: HeaderMap,
    name: Named,
    Change { body, intent }: Change<RestoreTrash>,
) -> Result<Answer<TrashRestore>> {
    let reserved = headers.get(RESERVED_HEADER).filter(|_| origin == Origin::Top);
    let reserved = reserved.and_then(|item| item.to_str().ok()?.parse().ok());
    let (item, Admitted { accepted, mut warnings }) =
        ops::trash::restore(&app, &intent, &name.0, &body, reserved).await?;
    let state = &accepted.published.state;
    let Outcome::Operation(id) = accepted.done.outcome else {
        let first = if let Outcome::Volume(id) = accepted.done.outcome { Some(id) } else { None };
        let is_restored =
            |it: &&Volume| Some(it.id) == first || it.file.from_trash.is_some_and(|file| file.item == item);
        let volumes = state.volumes.values().filter(is_restored).map(|volume| volume.id.0).collect();
        return Ok(Answer::accepted(
            StatusCode::ACCEPTED,
            &accepted,
            TrashRestore { operation: None, volumes, warnings },
        ));
    };
    if let Some(Job::RestoreTrash(job)) = state.operations.get(&id).and_then(|operation| operation.job()) {
        warnings.extend(job.notes.iter().map(Worded::worded));
    }
    let begun = begun(&app, &accepted).await?;
    Ok(begun.map(|operation| TrashRestore { operation: Some(operation), volumes: Vec::new(), warnings }))
}

/// Delete one item permanently.
///
/// An item that an open rollout holds needs its id.
#[documented(delete, path = "/v1/trash/{item}", tag = "trash",
    params(("item" = String, Path, description = "Name or id"), WriteHeaders),
    responses((status = 202, body = TrashEmptied)))]
async fn delete(request: DeleteRequest) -> Result<Answer<TrashEmptied>> {
    let (emptied, accepted) = ops::trash::delete(&request.app, &request.intent, &request.name).await?;
    Ok(Answer::accepted(StatusCode::ACCEPTED, &accepted, emptied))
}

/// Delete all items of the project permanently.
///
/// Items with `is_kept` stay, and are named in `warnings`.
#[documented(delete, path = "/v1/trash", tag = "trash", params(EmptyTrashQuery, WriteHeaders),
    responses((status = 202, body = TrashEmptied)))]
async fn empty(
    State(app): State<Shared>,
    Query(query): Query<EmptyTrashQuery>,
    change: Change<NoBody>,
) -> Result<Answer<TrashEmptied>> {
    let (emptied, accepted) = ops::trash::empty(&app, &change.intent, query.all_projects).await?;
    Ok(Answer::accepted(StatusCode::ACCEPTED, &accepted, emptied))
}

fn shown(state: &Model, item: &trash::TrashItem) -> TrashItem {
    let vm = item.vm.as_ref().map(|vm| vm.id);
    let kind = match vm {
        Some(vm) if state.vms.get(&vm).is_some_and(|vm| vm.status != VmStatus::Deleting) => "disks",
        Some(_) if item.root().is_some() => "vm",
        _ => "volume",
    };
    let snapshots = item.snapshots.iter().filter(|snapshot| snapshot.state == SnapshotState::Ready);
    TrashItem {
        id: item.id.0,
        name: item.name.clone(),
        project: item.project.clone(),
        kind: kind.to_owned(),
        cause: item.cause,
        node: node_name(state, item.node),
        status: item.stage,
        vm: vm.map(|vm| vm.0),
        volumes: item.volumes().map(|(_, volume)| volume.name.clone()).collect(),
        snapshots: snapshots.map(|snapshot| snapshot.name.clone()).collect(),
        size_gib: item.disks.iter().map(|disk| disk.size_gib).sum(),
        created_at: timestamp(item.since),
        expires_at: state.expiry_of(item).map(timestamp),
        held_by_rollout: if let Some(trash::Hold::Open(number)) = item.hold { Some(number) } else { None },
        is_kept: obstacle(state, item, Removal::Emptying).is_some(),
        revision: item.began.0,
    }
}
