//! `/v1/audit`, and the routes by which nodes and cells copy and read audit records.

use axum::Json;
use axum::extract::{FromRequest, Request, State};
use axum::http::HeaderMap;
use holm_api::{AuditLog, AuditQuery, Code};
use holm_macros::documented;
use holm_node_base::app::{App, Shared};
use holm_node_base::audit::{Batch, Destination, Page, Receipt};
use holm_node_cells::exchange::AUDIT;
use holm_node_ops::audit::list::{Read, page};
use holm_node_ops::audit::{COPY, HAND_OVER, READ};
use holm_node_ops::cells::calling_cell;
use holm_node_ops::{Caller, Failure, Result};
use holm_node_server::proxy::was_forwarded;
use holm_node_server::{Change, LargeChange, Named, Query, Route, checked_limit, route};

use crate::incoming::calling_node;

pub fn routes() -> Vec<Route> {
    vec![
        route!(list, Administrator, Cluster, OwnCells, Relayed),
        route!(POST, READ, read_for_node, Reader, Cluster, AllCells, Internal => Step, AtOnce),
        route!(POST, HAND_OVER, hand_over, Reader, Cluster, AllCells, Internal => Step, AtOnce),
        route!(POST, COPY, copy_from_node, Reader, Cluster, AllCells, Internal => Step, AtOnce),
        route!(POST, AUDIT, copy_from_cell, Reader, Cluster, AllCells, Internal => Step, AtOnce)
            .also_for_cells(),
    ]
}

/// List the audit records of all nodes and cells, newest first.
///
/// The log contains writes, joins of nodes and refused requests, also those of removed nodes and cells. This request
/// works without a leader. The response names the gaps in the log, and the nodes that did not respond.
#[documented(get, path = "/v1/audit", tag = "access", params(AuditQuery),
    responses((status = 200, body = AuditLog)))]
async fn list(
    State(app): State<Shared>,
    caller: Caller,
    headers: HeaderMap,
    Query(query): Query<AuditQuery>,
) -> Result<Json<AuditLog>> {
    let published = app.raft.state();
    let state = &published.state;
    let cells = (!caller.cells.is_empty()).then(|| {
        state.cells.cells.keys().copied().filter(|cell| caller.covers(state, Some(*cell))).collect()
    });
    let most = u16::try_from(checked_limit(query.limit)?).unwrap_or(u16::MAX);
    page(&app, &Read { query, most, cells }, was_forwarded(&headers)).await.map(Json)
}

/// Checks that a node of this cluster calls, and that it has reached the node that it wants.
fn check_nodes(app: &App, wanted: &str, request: &Request) -> Result<()> {
    calling_node(request).map_err(|failure| failure.hint("use `holm access audit`"))?;
    let me = app.raft.node_id();
    if wanted != me.to_string() {
        return Err(Failure::new(Code::WrongState, format!("this address belongs to node {me}")));
    }
    Ok(())
}

async fn read_for_node(State(app): State<Shared>, node: Named, request: Request) -> Result<Json<Page>> {
    check_nodes(&app, &node, &request)?;
    let read = Change::<Read>::from_request(request, &()).await?.body;
    let selection = read.selection(&app)?;
    Ok(Json(app.audit.read(selection, false).await))
}

async fn hand_over(State(app): State<Shared>, node: Named, request: Request) -> Result<Json<bool>> {
    check_nodes(&app, &node, &request)?;
    Ok(Json(app.audit.hand_over(Destination::Nodes).await))
}

async fn copy_from_node(State(app): State<Shared>, node: Named, request: Request) -> Result<Json<Receipt>> {
    check_nodes(&app, &node, &request)?;
    let batch = LargeChange::<Batch>::from_request(request, &()).await?.0.body;
    receive(&app, batch).await
}

/// The credential decides to which cell the records belong.
async fn copy_from_cell(
    State(app): State<Shared>,
    caller: Caller,
    request: Request,
) -> Result<Json<Receipt>> {
    let cell = calling_cell(&caller)?;
    let name = app.raft.state().state.cells.cells.get(&cell).ok_or_else(Caller::unknown)?.name.clone();
    let mut batch = Change::<Batch>::from_request(request, &()).await?.body;
    batch.stream.source.cell = Some((cell, name));
    receive(&app, batch).await
}

async fn receive(app: &App, batch: Batch) -> Result<Json<Receipt>> {
    let receipt = app.audit.on_disk(move |store| Ok(store.receive(&batch))).await;
    receipt.map(Json).map_err(|error| Failure::new(Code::Internal, error.to_string()))
}
