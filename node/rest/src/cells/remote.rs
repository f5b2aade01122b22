//! `/v1/cells/{cell}/api/…`: the API of a cell, for the users of its top. The gate checks the rights of the target route.
//!
//! The cell's leader serves the request with the caller's rights. Bodies are streamed, and revisions and idempotency keys are
//! those of the cell. The top never responds with `not_found` itself, because a client would conclude that its record is gone.

pub(super) mod data_loss;
mod older;
mod request;
mod restore;
mod rules;

use axum::body::Body;
use axum::extract::{Request, State};
use axum::response::Response;
use holm_api::{Code, remote};
use holm_model::VmId;
use holm_model::access::AccessMode;
use holm_model::cell::Cell;
use holm_node_base::access::route_policy::Relay;
use holm_node_base::app::Shared;
use holm_node_base::listen::Origin;
use holm_node_ops::{Caller, Failure, READ_TIMEOUT, Result};
use holm_node_server::{Route, route};

use self::request::{away, json_of, lookup, outcome_unknown, send};
use super::bounds::ANSWER_TIMEOUT;
use super::caller::outside_limit;
use super::relay::probe;
use super::resize;

const PATH: &str = "/v1/cells/{cell}/api/{*path}";
const ACCESS: &str = "/v1/access";

pub fn routes() -> Vec<Route> {
    vec![
        route!(GET, PATH, serve, Reader, Project, OwnCells, Relayed => OfTarget, AtOnce),
        route!(POST, PATH, serve, Reader, Project, OwnCells, Relayed => OfTarget, ByHandler),
        route!(PUT, PATH, serve, Reader, Project, OwnCells, Relayed => OfTarget, ByHandler),
        route!(PATCH, PATH, serve, Reader, Project, OwnCells, Relayed => OfTarget, ByHandler),
        route!(DELETE, PATH, serve, Reader, Project, OwnCells, Relayed => OfTarget, ByHandler),
    ]
}

async fn serve(State(app): State<Shared>, request: Request) -> Result<Response> {
    let uri = request.uri().clone();
    let (name, path) = remote::split(uri.path()).expect("the route has this form");
    let is_closed = app.raft.trust().mode() == AccessMode::Closed;
    let caller = Caller::of(request.extensions())?;
    let cell = find(&app, &caller, name).await?;
    let path = rules::without_cell(path, &cell.name);
    let relay = rules::relay(&app.routes, request.method(), &path, is_closed)?;
    probe(&app, &cell).await.map_err(|why| away(&app, &cell, &why))?;
    if !is_closed && request.extensions().get::<Origin>() != Some(&Origin::Local) {
        let sets_access = path == ACCESS && !request.method().is_safe();
        if sets_access || !Box::pin(is_open(&app, &cell, caller)).await? {
            let detail =
                "an open top does not verify its callers, so it cannot close a cell or manage a closed one";
            return Err(Failure::new(Code::Forbidden, detail)
                .hint("close the top first, or use the local socket of one of its nodes"));
        }
    }
    let query = uri.query().map(|query| format!("?{query}")).unwrap_or_default();
    let is_older = !app.raft.state().state.cell_knows_people(cell.id);
    let record = path.split('/').nth(3).unwrap_or_default();
    match relay {
        Relay::Restore => Box::pin(restore::serve(app, cell, record, &query, request)).await,
        Relay::Resize => Box::pin(send_resize(app, cell, record, &query, request)).await,
        _ if is_older => Box::pin(older::serve(&app, &cell, &path, &query, request)).await,
        _ => send(&app, &cell, &format!("{path}{query}"), request).await,
    }
}

async fn find(app: &Shared, caller: &Caller, name: &str) -> Result<Cell> {
    let within_limit = |state: &holm_model::State| {
        state.cells.find(name).filter(|cell| caller.covers(state, Some(cell.id))).cloned()
    };
    let mut found = within_limit(&app.raft.state().state);
    if found.is_none() {
        // It may have joined or got its labels a moment ago, through another node.
        let published = app.raft.read(READ_TIMEOUT).await?;
        found = within_limit(&published.state);
    }
    found.ok_or_else(|| {
        if !caller.cells.is_empty() {
            return outside_limit(caller, name);
        }
        Failure::new(Code::UnknownReference, format!("this cluster has no cell `{name}`"))
            .hint("run `holm cell list` on the top to see its cells")
    })
}

/// Whether the cell itself serves callers without a credential.
async fn is_open(app: &Shared, cell: &Cell, caller: Caller) -> Result<bool> {
    let mut lookup = Request::new(Body::empty());
    lookup.extensions_mut().insert(caller);
    let response = send(app, cell, &format!("{ACCESS}?consistency=stale"), lookup).await?;
    let mode =
        json_of(response).await.and_then(|it| serde_json::from_value::<AccessMode>(it["mode"].clone()).ok());
    mode.map(|mode| mode != AccessMode::Closed).ok_or_else(|| away(app, cell, "its access mode is unknown"))
}

/// A cell relies on its top to have checked the quota of every resize that arrives over their connection.
async fn send_resize(app: Shared, cell: Cell, name: &str, query: &str, request: Request) -> Result<Response> {
    // The cell resolves the name, because the top's copy of it can be out of date.
    let lookup = lookup(&request)?;
    let found = send(&app, &cell, &format!("/v1/vms/{name}"), lookup).await?;
    if !found.status().is_success() {
        return Ok(found);
    }
    let record = json_of(found).await;
    let id = record.and_then(|record| record["id"].as_str()?.parse::<VmId>().ok());
    let id = id.ok_or_else(|| away(&app, &cell, "its response is incomplete"))?;
    let published = app.raft.read(READ_TIMEOUT).await?;
    let vm = published.state.cells.vms().get(&id).filter(|vm| vm.cell == Some(cell.id) && vm.reported.0 > 0);
    let vm = vm.cloned().ok_or_else(|| {
        let detail =
            format!("the top cannot check the quota of VM {id} until cell `{}` has reported it", cell.name);
        Failure::new(Code::Unavailable, detail).hint("try again in a few seconds")
    })?;
    let target = format!("/v1/vms/{id}{}{query}", resize::PATH);
    resize::with_quota(app.clone(), vm, request, move |request| async move {
        let sent = app.links.within(cell.id, ANSWER_TIMEOUT, send(&app, &cell, &target, request)).await;
        sent.unwrap_or_else(|_| Err(outcome_unknown(&cell, "the request timed out")))
    })
    .await
}
