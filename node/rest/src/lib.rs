//! REST, version 1: a module for each resource. Handlers parse a request, call an operation in
//! [`holm_node_ops`] and render its result.

// `#[documented]` uses the types that it names only in tests, so only that build can tell which imports are unused.
#![cfg_attr(not(test), allow(unused_imports))]

#[macro_use]
mod record;

mod access;
mod alerts;
mod backups;
mod cells;
mod check;
mod cluster;
mod images;
mod incoming;
mod networks;
mod nodes;
#[cfg(test)]
mod openapi;
mod openstack_switch;
mod operations;
mod orphans;
mod placement;
mod rollouts;
#[cfg(test)]
mod route_tests;
mod sites;
mod support;
mod trash;
mod usage;
mod vms;
mod volumes;
mod waits;
mod web_page;

use std::sync::Arc;

use axum::Router;
use axum::extract::{DefaultBodyLimit, Request, State};
use axum::http::{Method, header};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodFilter, on};
use futures::FutureExt;
use holm_node_base::access::route_policy::RouteTable;
use holm_node_base::app::Shared;
use holm_node_openstack as openstack;
use holm_node_ops::Caller;
use holm_node_server as server;
use holm_node_server::{Route, Traffic, edge, gate, route};

/// The OpenAPI document of [`router`]. A test generates it from the handlers.
const DOCUMENT: &str = include_str!("../../openapi.json");

/// Every path of the REST API.
pub fn router(app: Shared) -> Router {
    let server = Server { app: app.clone(), traffic: Arc::default() };
    let mut router = Router::new();
    for Route { method, path, handler, .. } in routes() {
        let method = method.parse::<Method>().ok().and_then(|it| MethodFilter::try_from(it).ok());
        let method = method.expect("routes have standard methods");
        let handle = move |State(app): State<Shared>, request: Request| handler(request, app);
        router = router.route(&path, on(method, handle));
    }
    router.layer(middleware::from_fn_with_state(Arc::new(server), around)).with_state(app)
}

pub fn route_table() -> RouteTable {
    RouteTable::new(routes().into_iter().map(|route| (route.method, route.path, route.policy)))
}

/// The data of the layer around all handlers.
struct Server {
    app: Shared,
    traffic: Arc<Traffic>,
}

/// The steps round every handler, from the outside in. They are one layer, since each layer clones all layers within it for each
/// request.
async fn around(State(server): State<Arc<Server>>, mut request: Request, next: Next) -> Response {
    let Server { app, traffic } = &*server;
    request.extensions_mut().insert(Arc::clone(traffic));
    DefaultBodyLimit::disable().apply(&mut request);
    let handle = |mut request: Request| {
        holm_node_ops::http::take_project_from_path(&mut request);
        let name_wait = server::wait::completion(app, &request);
        let has_cell_limit = request.extensions().get::<Caller>().is_some_and(|it| !it.cells.is_empty());
        let response = match app.raft.state().state.cells.is_empty() && !has_cell_limit {
            true => next.run(request).left_future(),
            false => Box::pin(cells::to_cells(app.clone(), request, next)).right_future(),
        };
        response.map(name_wait)
    };
    let gate = |request| Box::pin(gate::gate(app, request, handle));
    edge::edge(traffic, request, |request| openstack::around(request, gate)).await
}

async fn serve_document() -> Response {
    ([(header::CONTENT_TYPE, "application/json")], DOCUMENT).into_response()
}

fn routes() -> Vec<Route> {
    [
        vms::routes(),
        nodes::routes(),
        placement::routes(),
        cluster::routes(),
        check::routes(),
        support::routes(),
        images::routes(),
        incoming::routes(),
        networks::routes(),
        volumes::routes(),
        trash::routes(),
        orphans::routes(),
        operations::routes(),
        waits::routes(),
        usage::routes(),
        alerts::routes(),
        backups::routes(),
        sites::routes(),
        rollouts::routes(),
        access::routes(),
        cells::routes(),
        openstack::routes(),
        openstack_switch::routes(),
        web_page::routes(),
        vec![route!(GET, "/openapi.json", serve_document, Reader, Project, OwnCells, Relayed)],
    ]
    .concat()
}
