//! REST, version 1: a module for each resource, and `server`, which serves them all. Resources use `server`, never the
//! other way round.

mod access;
mod cells;
mod cluster;
mod images;
mod networks;
mod nodes;
mod placement;
mod server;
mod vms;
mod volumes;

use std::sync::Arc;

use axum::Router;
use axum::extract::{DefaultBodyLimit, Request, State};
use axum::http::{HeaderValue, Uri, header};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use futures::FutureExt;
use holm_api::Code;
use utoipa_axum::router::OpenApiRouter;
use uuid::Uuid;

pub use self::server::caller::TOKEN_PREFIX;
use self::server::problem::{Failure, render};
pub use self::server::rights::is_listed as has_listed_roles;
pub use self::server::timestamp;
use self::server::{Traffic, edge, gate, openapi, problem};
pub use self::vms::publish::is_reserved_everywhere;
use crate::app::Shared;

/// The answer to a request in plain text where the cluster is closed.
pub fn plain_text_refused() -> Response {
    let failure = Failure::new(Code::UpgradeRequired, "this cluster is closed, and answers over TLS only").hint(
        "`holm login` with what `holm access token create NAME --role ROLE` prints; root on a node needs neither",
    );
    let mut response = render(failure.into_response(), &Uuid::now_v7().to_string(), "", "");
    let headers = response.headers_mut();
    headers.insert(header::UPGRADE, HeaderValue::from_static("TLS/1.3"));
    headers.insert(header::CONNECTION, HeaderValue::from_static("upgrade, close"));
    response
}

/// Every path of the REST API.
pub fn router(app: Shared) -> Router {
    let traffic = Arc::new(Traffic::default());
    let (router, _) = routes().split_for_parts();
    router
        .merge(openapi::route(document))
        .fallback(|uri: Uri| async move { problem::no_such_route(uri.path()) })
        .layer(middleware::from_fn_with_state((app.clone(), traffic), around))
        .with_state(app)
}

/// The steps round every handler, from the outside in. They are one layer, since each layer clones all layers within it for each
/// request.
async fn around(
    State((app, traffic)): State<(Shared, Arc<Traffic>)>,
    mut request: Request,
    next: Next,
) -> Response {
    request.extensions_mut().insert(Arc::clone(&traffic));
    DefaultBodyLimit::disable().apply(&mut request);
    let handle = |request| match app.raft.state().state.cells.is_empty() {
        true => next.run(request).left_future(),
        false => Box::pin(cells::to_cells(app.clone(), request, next)).right_future(),
    };
    edge::edge(&traffic, request, |request| Box::pin(gate::gate(&app, request, handle))).await
}

/// The OpenAPI document of [`router`].
pub fn document() -> utoipa::openapi::OpenApi {
    openapi::complete(routes().into_openapi())
}

fn routes() -> OpenApiRouter<Shared> {
    OpenApiRouter::with_openapi(openapi::base())
        .merge(vms::routes())
        .merge(nodes::routes())
        .merge(placement::routes())
        .merge(cluster::routes())
        .merge(images::routes())
        .merge(networks::routes())
        .merge(volumes::routes())
        .merge(access::routes())
        .merge(cells::routes())
}
