//! `/v1/orphans`: disk files that no record explains.

use std::collections::BTreeMap;
use std::ops::RangeBounds;

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::{AdoptOrphan, Adopted, DeleteOrphanQuery, Deleted, List, ListQuery, Node, OrphanFiles};
use holm_macros::documented;
use holm_model::disk_faults::{describe_orphan, orphan_name};
use holm_model::node_files::{Orphan, OrphanKind};
use holm_model::reply::{Kind, Outcome};
use holm_model::{NodeId, State as Model, VmId, VolumeId};
use holm_node_base::app::Shared;
use holm_node_ops::admission::Admitted;
use holm_node_ops::{self as ops, Failure, Result, node_name};
use holm_node_server::{Answer, Change, Keys, Named, NoBody, Query, Route, WriteHeaders, route};
use holm_wording::Worded;

use crate::record::{DeleteRequest, Items, ListRequest, Listed, View, changed};

pub fn routes() -> Vec<Route> {
    vec![
        route!(list, Reader, Cluster, AllCells, Relayed),
        route!(adopt, Administrator, Cluster, AllCells, Relayed => "Adopt {orphan}", AtOnce),
        route!(delete, Administrator, Cluster, AllCells, Relayed => "Move {orphan} to the trash", Trashed),
        route!(accept_storage, Administrator, Cluster, AllCells, Relayed => "Accept the storage of {node}", Ready),
    ]
}

/// List the VMs, volumes and snapshots that nodes have without a record.
#[documented(get, path = "/v1/orphans", tag = "orphans", params(ListQuery),
    responses((status = 200, body = List<OrphanFiles>)))]
async fn list(request: ListRequest<OrphanFiles>) -> Result<Answer<List<OrphanFiles>>> {
    request.answer().await
}

/// Give an orphan a record.
///
/// A VM that has a record moves to the orphan's node, and the files on its former node move to the trash. A running guest is
/// not interrupted.
#[documented(post, path = "/v1/orphans/{orphan}/adopt", tag = "orphans",
    params(("orphan" = String, Path, description = "Name or id"), WriteHeaders),
    request_body = AdoptOrphan,
    responses((status = 200, body = Adopted)))]
async fn adopt(
    State(app): State<Shared>,
    name: Named,
    Change { body, intent }: Change<AdoptOrphan>,
) -> Result<Answer<Adopted>> {
    let before = app.raft.state();
    let Admitted { accepted, mut warnings } = ops::orphans::adopt(&app, &intent, &name.0, &body).await?;
    let state = &accepted.published.state;
    let found = match accepted.done.outcome {
        Outcome::Vm(id) => state.vms.get(&id).and_then(|vm| {
            warnings.extend(not_adopted(&before.state, state, id));
            Some((id.0, "vm", &vm.name, vm.claim.as_ref()?.node))
        }),
        Outcome::Volume(id) => state
            .volumes
            .get(&id)
            .and_then(|it| Some((id.0, "volume", &it.name, *state.disk_of_volume(id)?.nodes.first()?))),
        Outcome::Snapshot(id) => state.snapshots.get(&id).map(|it| (id.0, "snapshot", &it.name, it.node)),
        _ => return Err(Failure::unexpected(&accepted)),
    };
    let (id, kind, name, node) = found.ok_or_else(|| Failure::gone(Kind::Orphan, &accepted))?;
    let adopted =
        Adopted { id, kind: kind.to_owned(), name: name.clone(), node: node_name(state, node), warnings };
    Ok(Answer::accepted(StatusCode::OK, &accepted, adopted))
}

/// Describes the settings, volumes and snapshots that the VM `id` does not have after its adoption.
fn not_adopted(before: &Model, now: &Model, id: VmId) -> Vec<String> {
    let (Some(was), Some(is)) = (before.vms.get(&id), now.vms.get(&id)) else {
        return vec![
            "the VM had no record, so it has the default network and default settings, and a new address"
                .to_owned(),
        ];
    };
    let volumes = was
        .spec
        .volumes
        .iter()
        .filter(|id| !is.spec.volumes.contains(id))
        .filter_map(|id| before.volumes.get(id));
    let volumes = volumes
        .map(|it| format!("volume `{}` was detached, because the VM's node does not have it", it.name));
    let snapshots = before.snapshots_of(was).filter(|snapshot| !is.snapshots.ids.contains(&snapshot.id));
    let snapshots = snapshots
        .map(|it| format!("snapshot `{}` was removed, because the VM's node does not have it", it.name));
    volumes.chain(snapshots).collect()
}

/// Move an orphan to the trash.
#[documented(delete, path = "/v1/orphans/{orphan}", tag = "orphans",
    params(("orphan" = String, Path, description = "Name or id"), DeleteOrphanQuery, WriteHeaders),
    responses((status = 202, body = Deleted)))]
async fn delete(Query(query): Query<DeleteOrphanQuery>, request: DeleteRequest) -> Result<Answer<Deleted>> {
    let before = request.app.raft.state();
    let accepted = ops::orphans::delete(&request.app, &request.intent, &request.name, &query).await?;
    let found = ops::orphans::find(&before.state, &request.name, query.node.as_deref())
        .ok()
        .map(|(_, orphan)| orphan);
    let id = found.map_or_else(|| request.name.to_string(), |orphan| orphan.id.to_string());
    let mut answer = Answer::deleted(
        &accepted,
        id,
        found.and_then(|it| orphan_name(&before.state, it)).map(str::to_owned),
    );
    answer.body.trash_ms = ops::trash::keeps_ms(&accepted.published.state);
    Ok(answer)
}

/// Let a node use the file system that it has now for the disks of VMs.
///
/// Use this after the node's disk was replaced. The condition `StorageUnrecognised` then ends, and the disks that the new file
/// system lacks are reported as missing.
#[documented(post, path = "/v1/nodes/{node}/accept-storage", tag = "nodes",
    params(("node" = String, Path, description = "Name or id"), WriteHeaders),
    responses((status = 202, body = Node)))]
async fn accept_storage(
    State(app): State<Shared>,
    name: Named,
    Change { intent, .. }: Change<NoBody>,
) -> Result<Answer<Node>> {
    changed(&app, &intent, StatusCode::ACCEPTED, &ops::orphans::accept_storage(&app, &intent, &name.0).await?)
}

impl Listed for OrphanFiles {
    type Key = String;
    type Query = ListQuery;

    fn list<'a>(view: &'a View<'a>, _: &'a ListQuery, keys: Keys<String>) -> Result<impl Items<'a, Self>> {
        let all = view
            .state
            .files
            .iter()
            .flat_map(|(node, files)| files.orphans.iter().map(|it| shown(view.state, *node, it)));
        let sorted: BTreeMap<_, _> =
            all.map(|it| (format!("{}/{}/{}", it.node, it.id, it.kind), it)).collect();
        Ok(sorted.into_iter().filter(move |(key, _)| keys.contains(key)))
    }
}

fn shown(state: &Model, node: NodeId, orphan: &Orphan) -> OrphanFiles {
    OrphanFiles {
        id: orphan.id,
        node: node_name(state, node),
        kind: orphan.kind.as_str().to_owned(),
        name: orphan_name(state, orphan).map(str::to_owned),
        has_record: state.vms.contains_key(&VmId(orphan.id))
            || state.volumes.contains_key(&VolumeId(orphan.id)),
        is_running: matches!(&orphan.kind, OrphanKind::Vm(vm) if vm.run.is_some()),
        size_gib: orphan.disks.iter().map(|disk| disk.size_gib).sum(),
        message: describe_orphan(state, node, orphan).worded(),
    }
}
