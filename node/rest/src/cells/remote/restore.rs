//! Relays a restore from a cell's trash, after the top has reserved its quota for a VM that it had created.

use axum::body::{Body, to_bytes};
use axum::extract::{FromRequest, Request};
use axum::http::HeaderValue;
use axum::response::Response;
use holm_api::{Code, RestoreTrash};
use holm_model::access::AccessRole;
use holm_model::cell::Cell;
use holm_node_base::app::Shared;
use holm_node_ops::trash::quota::{NEED_PATH, Need, RESERVED_HEADER, reserve};
use holm_node_ops::{Failure, Intent, Result, trash};
use holm_node_server::Change;

use super::request::{away, json_of, lookup, outcome_unknown, send};
use super::{data_loss, older};
use crate::cells::bounds::ANSWER_TIMEOUT;
use crate::cells::resize::BODY_MAX;

pub async fn serve(app: Shared, cell: Cell, item: &str, query: &str, request: Request) -> Result<Response> {
    let (target, lookup) = (format!("/v1/trash/{item}/restore{query}"), lookup(&request)?);
    let (mut parts, body) = request.into_parts();
    parts.headers.remove(RESERVED_HEADER);
    let bytes = to_bytes(body, BODY_MAX)
        .await
        .map_err(|error| Failure::new(Code::BodyTooLarge, error.to_string()))?;
    let copy = Request::from_parts(parts.clone(), Body::from(bytes.clone()));
    let Change { body, intent } = Change::<RestoreTrash>::from_request(copy, &app).await?;
    trash::check_restore_options(&intent.caller, &body)?;
    let mut request = Request::from_parts(parts, Body::from(bytes));
    if !app.raft.state().state.cell_knows_people(cell.id) {
        if intent.caller.role == AccessRole::Support
            && let Some(refusal) = data_loss::check_restore(&app, &cell, item, lookup).await?
        {
            return Ok(refusal);
        }
        request.extensions_mut().insert(older::restorer(&cell, intent.caller, &body)?);
        return send(&app, &cell, &target, request).await;
    }
    let found = send(&app, &cell, &format!("{NEED_PATH}/{item}"), lookup).await?;
    if !found.status().is_success() {
        return Ok(found);
    }
    let need = json_of(found).await.and_then(|it| serde_json::from_value::<Option<Need>>(it).ok());
    let need = need.ok_or_else(|| away(&app, &cell, "its response is incomplete"))?;
    let Some(need) = need.filter(|_| !body.replace_disk) else {
        return send(&app, &cell, &target, request).await;
    };
    // The task returns the quota even if the client disconnects.
    let task = tokio::spawn(async move { with_quota(&app, &cell, &intent, &need, &target, request).await });
    task.await.map_err(|error| Failure::new(Code::Internal, error.to_string()))?
}

async fn with_quota(
    app: &Shared,
    cell: &Cell,
    intent: &Intent,
    need: &Need,
    target: &str,
    mut request: Request,
) -> Result<Response> {
    if let Err(failure) = reserve(app, intent, need, Some(need.size)).await {
        // The VM may still fit into the cell's share.
        let has_share = app.raft.state().state.cells.loans.contains_key(&(need.project.clone(), cell.id));
        return if has_share { send(app, cell, target, request).await } else { Err(failure) };
    }
    let item = HeaderValue::try_from(need.item.to_string()).expect("an id is visible ASCII");
    request.headers_mut().insert(RESERVED_HEADER, item);
    let sent = app.links.within(cell.id, ANSWER_TIMEOUT, send(app, cell, target, request)).await;
    let sent = sent.unwrap_or_else(|_| Err(outcome_unknown(cell, "the request timed out")));
    let is_refused = match &sent {
        Ok(response) => response.status().is_client_error(),
        Err(failure) => failure.code != Code::OutcomeUnknown,
    };
    if is_refused && let Err(failure) = reserve(app, intent, need, None).await {
        tracing::debug!(vm = %need.vm, reason = failure.detail, "the quota of a refused restore was not returned");
    }
    sent
}
