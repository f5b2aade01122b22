//! Forwards a resize to the VM's cell, after the top has counted the growth against its quota.

use axum::body::{Body, to_bytes};
use axum::extract::{FromRequest, Request};
use axum::response::Response;
use holm_api::{Code, ResizeVm};
use holm_model::State as Model;
use holm_model::cell_vm::CellVm;
use holm_node_base::app::Shared;
use holm_node_ops::vms::resize::{release, reserve};
use holm_node_ops::{Failure, Result};
use holm_node_server::Change;

use super::relay::pass_on;

/// The end of the route's path.
pub const PATH: &str = "/resize";
/// Largest body of a request that the top reads before it forwards it, in bytes.
pub const BODY_MAX: usize = 64 << 10;

pub async fn to_cell(app: Shared, state: Model, vm: CellVm, request: Request) -> Result<Response> {
    Box::pin(with_quota(app.clone(), vm.clone(), request, move |request| {
        Box::pin(async move { pass_on(&app, &state, &vm, PATH, request).await })
    }))
    .await
}

/// Reserves the growth, and passes the request to `send`.
pub async fn with_quota<F>(
    app: Shared,
    vm: CellVm,
    request: Request,
    send: impl FnOnce(Request) -> F + Send + 'static,
) -> Result<Response>
where
    F: Future<Output = Result<Response>> + Send + 'static,
{
    let (parts, body) = request.into_parts();
    let bytes = to_bytes(body, BODY_MAX)
        .await
        .map_err(|error| Failure::new(Code::BodyTooLarge, error.to_string()))?;
    let copy = Request::from_parts(parts.clone(), Body::from(bytes.clone()));
    let Change { body, intent } = Change::<ResizeVm>::from_request(copy, &app).await?;
    // The task returns the quota even if the client disconnects.
    let forwarded = tokio::spawn(async move {
        let reservation = reserve(&app, &intent, &vm, &body).await?;
        let response = send(Request::from_parts(parts, Body::from(bytes))).await;
        let has_succeeded = response.as_ref().is_ok_and(|response| response.status().is_success());
        if let Some(reservation) = reservation.filter(|_| !has_succeeded) {
            release(&app, &intent, reservation).await;
        }
        response
    });
    forwarded.await.map_err(|error| Failure::new(Code::Internal, error.to_string()))?
}
