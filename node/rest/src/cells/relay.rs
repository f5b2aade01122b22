//! Relays a request about a VM to its cell. A cut link gives no sign of itself, so the cell must respond to a short request first.
//! The caller then learns quickly that the cell is unreachable, and that the request was not sent.

use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::extract::Request;
use axum::http::{HeaderValue, Method, StatusCode, header};
use axum::response::Response;
use holm_api::{Code, Problem, header as holm};
use holm_model::cell::Cell;
use holm_model::cell_vm::CellVm;
use holm_model::link::DEFAULT_INTERVAL;
use holm_model::{Revision, State as Model};
use holm_node_base::app::Shared;
use holm_node_base::peer::links;
use holm_node_ops::placement::explain_cells::steps;
use holm_node_ops::{Failure, Result, timestamp};
use holm_node_server::proxy::relay;
use holm_node_server::session::Session;
use holm_node_server::wait::Pending;
use http_body_util::{BodyExt, Limited};

use super::bounds::{ANSWER_TIMEOUT, RECORD_MAX};
use super::caller::for_cell;
use super::remote::data_loss;
use crate::vms::convert;

/// Time in which a reachable cell responds to a short request. `holm` gives a node 5 s, and must get the reason before that.
const RESPONSE_TIME: Duration = Duration::from_secs(3);
const SILENT: &str = "a request over its connection timed out";
const NO_LINK: &str = "the cell is not connected to the top";
const UPLOAD_TIMEOUT: Duration = Duration::from_secs(7 * 24 * 3600);

/// Checks that the cell responds now.
///
/// # Errors
/// The reason why it is unreachable.
pub async fn check_link(app: &Shared, cell: &Cell) -> std::result::Result<(), String> {
    if !cell.up {
        return Err(NO_LINK.to_owned());
    }
    probe(app, cell).await
}

/// As [`check_link`], even if the cell is recorded as away.
pub async fn probe(app: &Shared, cell: &Cell) -> std::result::Result<(), String> {
    // On a slow link, a probe would double the time of each request.
    let is_heard =
        app.links.heard_at(cell.id).is_some_and(|at| at.elapsed() < DEFAULT_INTERVAL + RESPONSE_TIME);
    if is_heard && app.links.allowance(cell.id) > RESPONSE_TIME {
        return Ok(());
    }
    let probe = async {
        let request = Request::get("/health").header(header::HOST, "cell").body(Body::empty());
        let response = app.links.send(cell.id, request.expect("the request is constant")).await;
        // The connection is used again only after the body was read. Any response shows that the link works.
        let _ = Limited::new(response.map_err(|error| error.to_string())?.into_body(), RECORD_MAX)
            .collect()
            .await;
        Ok(())
    };
    app.links.within(cell.id, RESPONSE_TIME, probe).await.unwrap_or_else(|_| Err(SILENT.to_owned()))
}

/// Passes the request on to the VM's cell, which knows the VM by its id.
pub async fn pass_on(
    app: &Shared,
    state: &Model,
    vm: &CellVm,
    rest: &str,
    mut request: Request,
) -> Result<Response> {
    let Some(cell) = vm.cell.and_then(|cell| state.cells.cells.get(&cell)) else {
        return Err(Failure::not_found(holm_model::Kind::Vm, vm.name()));
    };
    let deletes_vm = request.method() == Method::DELETE && rest.is_empty();
    let unreachable = |why: String| {
        let since = match cell.up {
            true => String::new(),
            false => format!(" since {}", timestamp(cell.up_changed_at)),
        };
        let (name, cell) = (vm.name(), &cell.name);
        let failure = Failure::new(
            Code::CellUnreachable,
            format!("VM `{name}` is in cell `{cell}`, which is unreachable{since}: {why}"),
        );
        match deletes_vm {
            true => failure.hint(format!(
                "run `holm vm delete {name}@{cell} --when-back` to delete the VM when the cell returns. `holm cell \
                 list` shows which cells are down"
            )),
            false => failure.hint("the VM may still be running. Send the request to a node of that cell"),
        }
    };
    let is_read = matches!(*request.method(), Method::GET | Method::HEAD);
    let patience = match rest {
        // The record itself is a short request.
        "" if is_read && cell.up => RESPONSE_TIME,
        _ => {
            check_link(app, cell).await.map_err(unreachable)?;
            if matches!(rest, "/backup" | "/disk") { UPLOAD_TIMEOUT } else { ANSWER_TIMEOUT }
        }
    };
    let read = data_loss::start_lookup(app, cell, rest, &request)?;
    if let Some(mut read) = read {
        if let Ok(project) = HeaderValue::from_str(vm.project()) {
            read.headers_mut().insert(holm::PROJECT, project);
        }
        if let Some(mut refusal) =
            Box::pin(data_loss::check_start(app, cell, &vm.id.to_string(), read)).await?
        {
            refusal.headers_mut().remove(holm::REVISION);
            return Ok(refusal);
        }
    }
    let ours = hyper::upgrade::on(&mut request);
    let session = Session::of(&request);
    let is_record =
        !matches!(rest, "/log" | "/console" | "/screen" | "/screenshot" | "/tunnel" | "/backup" | "/disk");
    let query = request.uri().query().map(|query| format!("?{query}")).unwrap_or_default();
    let mut request = for_cell(app, cell, request, &format!("/v1/vms/{}{rest}{query}", vm.id))?;
    let headers = request.headers_mut();
    // The revisions of the top mean nothing in the cell.
    headers.remove(holm::SEEN);
    if let Ok(project) = HeaderValue::from_str(vm.project()) {
        headers.insert(holm::PROJECT, project);
    }
    let sent = app.links.within(cell.id, patience, app.links.send(cell.id, request)).await;
    let lost = |why: String| match is_read {
        true => unreachable(why),
        false => Failure::new(Code::OutcomeUnknown, format!("cell `{}`: {why}", cell.name)).hint(format!(
            "the request may have taken effect. Check with `holm vm show {}@{}`",
            vm.name(),
            cell.name
        )),
    };
    let response = sent.map_err(|_| lost(SILENT.to_owned()))?.map_err(|error| match error {
        links::Error::Away => unreachable(error.to_string()),
        links::Error::Lost(_) => lost(error.to_string()),
    })?;
    let mut response = relay(app, ours, session, response);
    response.extensions_mut().insert(Pending::Relayed(cell.id, vm.id));
    response.headers_mut().remove(holm::REVISION);
    if let Ok(revision) = HeaderValue::from_str(&Revision(state.revision.0).to_string()) {
        response.headers_mut().insert(holm::REVISION, revision);
    }
    if response.status() == StatusCode::NOT_FOUND {
        return explain_unknown_route(response, &cell.name).await;
    }
    if !is_record {
        return Ok(response);
    }
    edited(response, &cell.name, |record| {
        if rest == "/explain" {
            let decision = record.get("decision").and_then(|made| serde_json::from_value(made.clone()).ok());
            let steps = steps(state, vm, decision.as_ref());
            record.insert("steps".to_owned(), serde_json::to_value(steps).expect("plain data"));
        } else if record.contains_key("may_cancel") {
            // With the cell of an operation, the client can follow it without a search of all cells.
            record.insert("cell".to_owned(), cell.name.clone().into());
        } else if record.contains_key("node_id") {
            record.insert("cell".to_owned(), cell.name.clone().into());
            record.insert("cell_up".to_owned(), true.into());
            if record.get("id").is_some_and(|id| *id == vm.id.to_string().as_str()) {
                // After a rename, only the cell's record has the new name.
                let name = record.get("name").and_then(serde_json::Value::as_str).unwrap_or(vm.name());
                let name = holm_api::vm::with_cell(name, Some(&cell.name));
                record.insert("name_with_cell".to_owned(), name.into());
            }
            if !vm.move_changes.is_empty() {
                record.insert("move_changes".to_owned(), vm.move_changes.clone().into());
            }
            let moving = serde_json::to_value(convert::cell_move(state, vm)).expect("plain data");
            record.insert("cell_move".to_owned(), moving);
        }
    })
    .await
}

/// The top has the route, so a cell without it runs an older release. Other refusals pass unchanged.
async fn explain_unknown_route(response: Response, cell: &str) -> Result<Response> {
    let (parts, body) = response.into_parts();
    let bytes = whole(body, cell).await?;
    if serde_json::from_slice::<Problem>(&bytes).is_ok_and(|problem| problem.code == Code::NoSuchRoute) {
        let detail = format!("cell `{cell}` runs an older release, which does not support this request");
        return Err(Failure::new(Code::NoSuchRoute, detail).hint("upgrade the nodes of that cell"));
    }
    Ok(Response::from_parts(parts, Body::from(bytes)))
}

pub async fn whole(body: Body, cell: &str) -> Result<Bytes> {
    let lost = |error: Box<dyn std::error::Error + Send + Sync>| {
        Failure::new(Code::OutcomeUnknown, format!("the response of cell `{cell}` is incomplete: {error}"))
            .hint("check the outcome with `holm vm show NAME`")
    };
    Ok(Limited::new(body, RECORD_MAX).collect().await.map_err(lost)?.to_bytes())
}

type Object = serde_json::Map<String, serde_json::Value>;

/// Lets `edit` add to a record what the cell cannot know; other answers pass.
pub async fn edited(response: Response, cell: &str, edit: impl FnOnce(&mut Object)) -> Result<Response> {
    let is_json = response.headers().get(header::CONTENT_TYPE).is_some_and(|kind| kind == "application/json");
    if !is_json || !response.status().is_success() {
        return Ok(response);
    }
    let (mut parts, body) = response.into_parts();
    let bytes = whole(body, cell).await?;
    let mut record: serde_json::Value = serde_json::from_slice(&bytes).unwrap_or_default();
    let bytes = match record.as_object_mut() {
        Some(record) => {
            edit(record);
            Bytes::from(serde_json::to_vec(record).expect("it was JSON before"))
        }
        None => bytes,
    };
    parts.headers.remove(header::CONTENT_LENGTH);
    Ok(Response::from_parts(parts, Body::from(bytes)))
}

#[cfg(test)]
mod tests {
    use axum::response::IntoResponse;

    use super::*;
    use holm_node_server::problem::render;

    #[tokio::test]
    async fn only_an_unknown_route_is_blamed_on_the_release() {
        for (code, is_blamed) in [(Code::NoSuchRoute, true), (Code::NotFound, false)] {
            let theirs = render(Failure::new(code, "missing").into_response(), "1", "GET", "/");
            let ours = explain_unknown_route(theirs, "berlin").await;
            assert_eq!(ours.is_err_and(|it| it.detail.contains("`berlin` runs an older release")), is_blamed);
        }
    }
}
