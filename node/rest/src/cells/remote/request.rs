//! Sends one request to the API of a cell, and describes its failures.

use axum::body::{Body, to_bytes};
use axum::extract::Request;
use axum::response::Response;
use holm_api::{Code, header as holm};
use holm_model::cell::Cell;
use holm_node_base::app::Shared;
use holm_node_base::peer::links;
use holm_node_ops::{Caller, Failure, Result, timestamp};
use holm_node_server::proxy::relay;
use holm_node_server::session::Session;
use serde_json::Value;

use super::rules;
use crate::cells::bounds::RECORD_MAX;
use crate::cells::caller::for_cell;

/// For this long, a cell without a connection may only be electing a leader, so clients are asked to try again.
const BRIEF_ABSENCE_MS: u64 = 60_000;

/// A read with the caller and the project of `request`.
pub fn lookup(request: &Request) -> Result<Request> {
    let mut lookup = Request::new(Body::empty());
    lookup.extensions_mut().insert(Caller::of(request.extensions())?);
    if let Some(project) = request.headers().get(holm::PROJECT) {
        lookup.headers_mut().insert(holm::PROJECT, project.clone());
    }
    Ok(lookup)
}

pub async fn json_of(response: Response) -> Option<Value> {
    serde_json::from_slice(&to_bytes(response.into_body(), RECORD_MAX).await.ok()?).ok()
}

/// The failure of a request that has changed nothing.
pub fn away(app: &Shared, cell: &Cell, why: &str) -> Failure {
    let failure = match cell.up || app.raft.now().since_ms(cell.up_changed_at) < BRIEF_ABSENCE_MS {
        true => Failure::new(Code::Unavailable, format!("cell `{}` does not respond: {why}", cell.name)),
        false => Failure::new(
            Code::CellUnreachable,
            format!("cell `{}` has been unreachable since {}", cell.name, timestamp(cell.up_changed_at)),
        ),
    };
    if app.lines.of(cell.id).iter().any(|it| !it.statement.faults.is_empty()) {
        let detail = format!(
            "{}. A machine there reports a fault: run `holm cell node list {}`",
            failure.detail, cell.name
        );
        return Failure { detail, ..failure };
    }
    if !cell.up && cell.summary.as_ref().is_some_and(|it| it.nodes == 1) {
        return failure.hint(format!(
            "check the site's link and power. If its machine is lost, restore the site on a new one with `holm cell adopt CODE --replace {}` on the top", cell.name
        ));
    }
    failure.hint("check the site's link and power. A cell connects to its top only while a majority of its voters is up")
}

/// Has no time limit, because uploads and backup stores can take hours. The wait ends with the client's connection.
pub async fn send(app: &Shared, cell: &Cell, target: &str, mut request: Request) -> Result<Response> {
    let is_read = request.method().is_safe();
    let ours = hyper::upgrade::on(&mut request);
    let session = Session::of(&request);
    let request = for_cell(app, cell, request, target)?;
    let mut response = app.links.send(cell.id, request).await.map_err(|error| match &error {
        links::Error::Lost(_) if !is_read => outcome_unknown(cell, &error.to_string()),
        links::Error::Lost(_) | links::Error::Away => away(app, cell, &error.to_string()),
    })?;
    rules::prefix_paths(&cell.name, response.headers_mut());
    Ok(relay(app, ours, session, response))
}

pub fn outcome_unknown(cell: &Cell, why: &str) -> Failure {
    Failure::new(Code::OutcomeUnknown, format!("cell `{}`: {why}", cell.name))
        .hint("the request may have taken effect. Send it again with the same Idempotency-Key")
}
