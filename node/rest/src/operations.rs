//! `/v1/operations`: list and cancel. `cells/operations.rs` passes requests about a cell's operations on to that cell.

use std::fmt;
use std::ops::RangeBounds;
use std::str::FromStr;

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::{CancelOperation, CancelOperationQuery, Code, List, Operation, OperationListQuery};
use holm_macros::documented;
use holm_model::reply::{Kind, Outcome};
use holm_model::{OperationId, Revision};
use holm_node_base::app::{App, Shared};
use holm_node_ops::{Accepted, Failure, Project, Result, Snapshot, operations};
use holm_node_server::page::Page;
use holm_node_server::{
    Answer, Change, MatchHeader, Named, ProjectHeader, Query, Route, WriteHeaders, route,
};

pub fn routes() -> Vec<Route> {
    vec![
        route!(list, Reader, Project, OwnCells, Relayed),
        route!(cancel, Operator, Project, OwnCells, Relayed => "Cancel {operation}", AtOnce),
    ]
}

/// List running and recently finished operations, oldest first.
#[documented(get, path = "/v1/operations", tag = "operations", params(OperationListQuery, ProjectHeader),
    responses((status = 200, body = List<Operation>)))]
async fn list(
    State(app): State<Shared>,
    project: Project,
    Query(query): Query<OperationListQuery>,
) -> Result<Answer<List<Operation>>> {
    refuse_cell(query.cell.as_deref())?;
    let page = Page::<Marker>::new(query.limit, query.marker.as_deref())?;
    let snapshot = Snapshot::take(&app.raft, query.consistency).await?;
    let (state, keys) = (snapshot.state(), page.keys());
    let matches = operations::list(state, &project, &query)?.into_iter();
    let rest = matches
        .map(|found| (Marker(found.began, OperationId(found.operation.id)), found.operation))
        .filter(|(key, _)| keys.contains(key));
    let mut list = page.cut(state.revision, rest);
    operations::add_progress(&app.raft, state, &mut list.items).await;
    Ok(Answer::read(&snapshot, list))
}

/// Cancel a running operation. Cancelling a restore stops its upload, and deletes a VM that the restore created. An operation that
/// has finished is refused with `wrong_state`.
#[documented(post, path = "/v1/operations/{operation}/cancel", tag = "operations",
    params(("operation" = String, Path, description = "Id, or a unique prefix of it"), CancelOperationQuery, WriteHeaders,
        MatchHeader),
    request_body = Option<CancelOperation>,
    responses((status = 200, body = Operation)))]
async fn cancel(
    State(app): State<Shared>,
    Named(prefix): Named,
    Query(query): Query<CancelOperationQuery>,
    Change { body, intent }: Change<CancelOperation>,
) -> Result<Answer<Operation>> {
    refuse_cell(query.cell.as_deref())?;
    let (id, accepted) = operations::cancel(&app, &intent, &prefix, body).await?;
    let state = &accepted.published.state;
    let shown = operations::show(&app.raft, state, id)
        .await
        .ok_or_else(|| Failure::gone(Kind::Operation, &accepted))?;
    let revision = shown.revision;
    Ok(Answer::accepted(StatusCode::OK, &accepted, shown).etag(revision))
}

/// The response to a write that has begun an operation.
pub async fn begun(app: &App, accepted: &Accepted) -> Result<Answer<Operation>> {
    let Outcome::Operation(id) = accepted.done.outcome else { return Err(Failure::unexpected(accepted)) };
    begun_with(app, accepted, id, Vec::new()).await
}

/// As [`begun`], for a write whose outcome is not the operation itself.
pub async fn begun_with(
    app: &App,
    accepted: &Accepted,
    id: OperationId,
    warnings: Vec<String>,
) -> Result<Answer<Operation>> {
    let state = &accepted.published.state;
    let mut shown = operations::show(&app.raft, state, id.0)
        .await
        .ok_or_else(|| Failure::gone(Kind::Operation, accepted))?;
    shown.warnings.extend(warnings);
    Ok(Answer::accepted(StatusCode::ACCEPTED, accepted, shown)
        .operation(id.0)
        .location(format!("/v1/operations/{id}")))
}

/// A request that names an existing cell does not reach these handlers.
pub fn refuse_cell(cell: Option<&str>) -> Result<()> {
    let Some(cell) = cell else { return Ok(()) };
    Err(Failure { code: Code::InvalidQuery, ..Failure::unknown_reference("cell", Kind::Cell, cell) })
}

/// A position in the list. It stays valid when its operation is removed.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Marker(Revision, OperationId);

impl fmt::Display for Marker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.0, self.1)
    }
}

impl FromStr for Marker {
    type Err = ();

    fn from_str(text: &str) -> std::result::Result<Self, ()> {
        let (began, id) = text.split_once('.').ok_or(())?;
        Ok(Self(began.parse().map_err(drop)?, id.parse().map_err(drop)?))
    }
}
