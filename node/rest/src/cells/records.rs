//! `/v1/cells`: the clusters that have joined this one.

use std::ops::RangeBounds;

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::rollout::LabelCell;
use holm_api::{Cell, Deleted, List, ListQuery, PatchCell, ReadQuery, RemoveCellQuery};
use holm_macros::documented;
use holm_model::reply::{Kind, Outcome};
use holm_model::{ClusterId, State as Model};
use holm_node_base::app::Shared;
use holm_node_ops::{self as ops, Failure, Project, Result};
use holm_node_server::{Answer, Change, Keys, MatchHeader, Named, Query, Route, WriteHeaders, route};

use super::convert;
use crate::record::{DeleteRequest, Items, ListRequest, Listed, Record, ShowRequest, View, changed};

pub fn routes() -> Vec<Route> {
    vec![
        route!(list, Reader, Project, OwnCells, Relayed),
        route!(show, Reader, Project, OwnCells, Relayed),
        route!(patch, Administrator, Cluster, AllCells, Relayed => "Change {cell}", AtOnce),
        route!(label, Administrator, Cluster, AllCells, Relayed => "Change {cell}", AtOnce),
        route!(delete, Administrator, Cluster, AllCells, Relayed => "Remove {cell}", Recorded),
    ]
}

/// List the cells of this cluster that the caller has access to.
///
/// For a caller that is limited to one project, cells have no capacity, problems, backups or hosts, and count only its VMs.
#[documented(get, path = "/v1/cells", tag = "cells", params(ListQuery),
    responses((status = 200, body = List<Cell>)))]
async fn list(request: ListRequest<Cell>) -> Result<Answer<List<Cell>>> {
    request.answer().await
}

/// Show a cell and its free capacity.
#[documented(get, path = "/v1/cells/{cell}", tag = "cells",
    params(("cell" = String, Path, description = "Name or id"), ReadQuery),
    responses((status = 200, body = Cell)))]
async fn show(request: ShowRequest<Cell>) -> Result<Answer<Cell>> {
    request.answer().await
}

/// Change whether a cell receives new VMs, and whether it is drained.
#[documented(patch, path = "/v1/cells/{cell}", tag = "cells",
    params(("cell" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = PatchCell,
    responses((status = 200, body = Cell)))]
async fn patch(
    State(app): State<Shared>,
    name: Named,
    Change { body, intent }: Change<PatchCell>,
) -> Result<Answer<Cell>> {
    let accepted = ops::cells::update(&app, &intent, &name, &body).await?;
    changed(&app, &intent, StatusCode::OK, &accepted)
}

/// Change the labels of a cell.
#[documented(patch, path = "/v1/cells/{cell}/labels", tag = "cells",
    params(("cell" = String, Path, description = "Name or id"), WriteHeaders),
    request_body = LabelCell,
    responses((status = 200, body = Cell)))]
async fn label(State(app): State<Shared>, name: Named, change: Change<LabelCell>) -> Result<Answer<Cell>> {
    let accepted = ops::rollouts::label_cell(&app, &change.intent, &name, &change.body).await?;
    changed(&app, &change.intent, StatusCode::OK, &accepted)
}

/// Remove a cell.
///
/// Its VMs keep running in the cell, but this cluster no longer lists them. If the cell still exists, use `DELETE
/// /v1/top` in the cell instead.
#[documented(delete, path = "/v1/cells/{cell}", tag = "cells",
    params(("cell" = String, Path, description = "Name or id"), RemoveCellQuery, WriteHeaders, MatchHeader),
    responses((status = 202, body = Deleted)))]
async fn delete(Query(query): Query<RemoveCellQuery>, request: DeleteRequest) -> Result<Answer<Deleted>> {
    let (accepted, warnings) =
        ops::cells::remove(&request.app, &request.intent, &request.name, query.confirm_cell_gone).await?;
    let mut answer = request.answer::<Cell>(&accepted)?;
    answer.body.warnings = warnings;
    Ok(answer)
}

/// Leaves out the fields that describe other projects or name other cells.
fn shown(view: &View<'_>, cell: &holm_model::cell::Cell) -> Cell {
    let (state, project) = (view.state, view.project);
    let mut shown = convert::cell(state, cell, view.raft.now());
    if project.is_only() || project.has_cell_limit() {
        shown.drain_waits_for = None;
    }
    if project.is_only() {
        let own = project.name();
        shown.vms = state.cells.vms_in(cell.id).filter(|vm| vm.project() == own).count() as u64;
        let pending = state.cells.pending_in(Some(cell.id));
        shown.vms_coming = pending.filter(|vm| vm.project() == own && vm.reported.0 == 0).count() as u64;
        shown.sites.retain(|site| site.project == own);
        shown.labels.retain(|key, _| project.is_limited_by(key));
        shown.zones.clear();
        (shown.problems, shown.hosts, shown.oldest_backup_at, shown.vms_without_backup) =
            (None, None, None, None);
    } else {
        let faulty = view.lines.of(cell.id).into_iter().filter(|it| !it.statement.faults.is_empty());
        shown.faulty_nodes = faulty.map(|line| ops::cells::nodes::of_line(state, cell, &line)).collect();
    }
    shown
}

impl Listed for Cell {
    type Key = ClusterId;
    type Query = ListQuery;

    fn list<'a>(view: &'a View<'a>, _: &'a ListQuery, keys: Keys<ClusterId>) -> Result<impl Items<'a, Self>> {
        let cells = view.project.cells(view.state).filter(move |cell| keys.contains(&cell.id));
        Ok(cells.map(|cell| (cell.id, shown(view, cell))))
    }
}

impl Record for Cell {
    const KIND: Kind = Kind::Cell;
    type Id = ClusterId;

    fn find(state: &Model, project: &Project, name: &str) -> Result<ClusterId> {
        project.find_cell(state, name).map(|cell| cell.id).ok_or_else(|| Failure::not_found(Kind::Cell, name))
    }

    fn show(view: &View<'_>, id: &ClusterId) -> Option<Self> {
        view.state.cells.cells.get(id).map(|cell| shown(view, cell))
    }

    changed_by!(Outcome::Cell);
    name_and_revision!();
}
