//! Requests at a top about the operations of its cells. The top stores none of them, so it passes each request on to one cell:
//! the cell that the request names, the cell of the VM that it names, or the cell that has the operation.

use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::extract::{FromRequestParts, Query, Request};
use axum::http::request::Parts;
use axum::http::{HeaderValue, Method, StatusCode, header};
use axum::middleware::Next;
use axum::response::Response;
use futures::future::join_all;
use holm_api::{Code, header as holm};
use holm_model::State;
use holm_model::cell::Cell;
use holm_model::names::split_cell;
use holm_node_base::app::Shared;
use holm_node_ops::{Failure, Project, READ_TIMEOUT, Result, cells, operations};
use http_body_util::{BodyExt, Limited};
use serde::Deserialize;
use serde_json::Value;

use super::caller::for_cell;
use super::relay::{check_link, edited};

pub const PATH: &str = "/v1/operations";
pub const WAITS: &str = "/v1/waits/{wait}";
/// Time limit for a cell to report whether it has an operation. `holm` must get the result within 5 s.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(3);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(15);
/// Largest record of an operation, in bytes.
const RECORD_MAX: usize = 64 << 10;

/// The parameters that choose a cell. The handler checks the whole query.
#[derive(Default, Deserialize)]
struct Choice {
    cell: Option<String>,
    vm: Option<String>,
}

/// Passes a request below [`PATH`] or for [`WAITS`] on if it is about a cell.
pub async fn to_cell(app: &Shared, request: Request, next: Next) -> Result<Response> {
    let (mut parts, body) = request.into_parts();
    match choose(app, &mut parts).await? {
        Some(cell) => pass_on(app, &cell, Request::from_parts(parts, body)).await,
        None => Ok(next.run(Request::from_parts(parts, body)).await),
    }
}

async fn choose(app: &Shared, parts: &mut Parts) -> Result<Option<Cell>> {
    let project = Project::from_request_parts(parts, app).await?;
    let choice = Query::<Choice>::try_from_uri(&parts.uri).map(|query| query.0).unwrap_or_default();
    let local = app.raft.state();
    let cell_of_vm = choice.vm.as_deref().and_then(|vm| split_cell(vm).1).map(str::to_owned);
    if let Some(name) = choice.cell.or(cell_of_vm) {
        return Ok(project.find_cell(&local.state, &name).cloned());
    }
    if !parts.uri.path().starts_with(PATH) {
        return Ok(None);
    }
    let Some(prefix) = parts.uri.path().split('/').nth(3) else {
        let Some(vm) = choice.vm else { return Ok(None) };
        let found = cells::vms::find(app, &project, &vm).await?;
        return Ok(found.and_then(|(state, vm)| state.cells.cells.get(&vm.cell?).cloned()));
    };
    let is_missing = |state: &State| {
        operations::find(state, &project, prefix).is_err_and(|failure| failure.code == Code::NotFound)
    };
    // The operation may have begun a moment ago, through another node.
    if !is_missing(&local.state) || !is_missing(&app.raft.read(READ_TIMEOUT).await?.state) {
        return Ok(None);
    }
    let own = project.cells(&local.state).collect();
    search(app, own, parts, prefix).await
}

/// Finds the one cell that has an operation whose id begins with `prefix`.
async fn search(app: &Shared, cells: Vec<&Cell>, parts: &Parts, prefix: &str) -> Result<Option<Cell>> {
    let replies = join_all(cells.iter().map(|cell| look_up(app, cell, parts, prefix))).await;
    let (mut found, mut silent) = (Vec::new(), Vec::new());
    for (cell, reply) in cells.into_iter().zip(replies) {
        match reply {
            Lookup::Found(id) => found.push((cell, id)),
            Lookup::Missing => {}
            Lookup::NoResponse => silent.push(cell),
        }
    }
    match (&found[..], silent.first()) {
        ([(cell, _)], _) => Ok(Some((*cell).clone())),
        ([], None) => Ok(None),
        ([], Some(cell)) => {
            let others =
                if silent.len() > 1 { format!(" and {} more", silent.len() - 1) } else { String::new() };
            let detail = format!(
                "operation `{prefix}` was not found, but cell `{}`{others} did not respond",
                cell.name
            );
            Err(Failure::new(Code::CellUnreachable, detail)
                .hint("try again, or run the command in that cell"))
        }
        _ => Err(operations::ambiguous(prefix, &found.into_iter().map(|(_, id)| id).collect::<Vec<_>>())),
    }
}

enum Lookup {
    /// The id, or the prefix if the cell has several such operations.
    Found(String),
    Missing,
    NoResponse,
}

async fn look_up(app: &Shared, cell: &Cell, parts: &Parts, prefix: &str) -> Lookup {
    let exchange = async {
        let mut request = Request::from_parts(parts.clone(), Body::empty());
        *request.method_mut() = Method::GET;
        request.headers_mut().remove(header::CONTENT_LENGTH);
        let request = for_cell(app, cell, request, &format!("{PATH}/{prefix}")).ok().filter(|_| cell.up)?;
        let response = app.links.send(cell.id, request).await.ok()?;
        let status = response.status();
        let bytes: Bytes = Limited::new(response.into_body(), RECORD_MAX).collect().await.ok()?.to_bytes();
        let record: Value = serde_json::from_slice(&bytes).ok()?;
        match status {
            StatusCode::OK => Some(Lookup::Found(record["id"].as_str()?.to_owned())),
            StatusCode::UNPROCESSABLE_ENTITY => Some(Lookup::Found(prefix.to_owned())),
            // This includes a cell of an earlier release, and one that does not have the caller's project.
            status if status.is_client_error() => Some(Lookup::Missing),
            _ => None,
        }
    };
    app.links.within(cell.id, SEARCH_TIMEOUT, exchange).await.ok().flatten().unwrap_or(Lookup::NoResponse)
}

/// Turns the parameter `vm=NAME@CELL` into `vm=NAME`, which cells of all releases understand.
fn without_cell<'a>(pair: &'a str, cell: &Cell) -> &'a str {
    match pair.split_once("%40").or_else(|| pair.split_once('@')) {
        Some((local, named)) if local.starts_with("vm=") && named == cell.name => local,
        _ => pair,
    }
}

async fn pass_on(app: &Shared, cell: &Cell, request: Request) -> Result<Response> {
    let is_read = matches!(*request.method(), Method::GET | Method::HEAD);
    let failed = |code: Code, reason: String| {
        Failure::new(code, format!("cell `{}` does not respond: {reason}", cell.name))
            .hint("its operations continue. Run `holm operation list` in that cell to see them")
    };
    check_link(app, cell).await.map_err(|reason| failed(Code::CellUnreachable, reason))?;
    let pairs = request.uri().query().unwrap_or_default().split('&');
    let query: Vec<_> =
        pairs.filter(|pair| !pair.starts_with("cell=")).map(|pair| without_cell(pair, cell)).collect();
    let target = format!("{}?{}", request.uri().path(), query.join("&"));
    let mut request = for_cell(app, cell, request, &target)?;
    // The revisions of the top and of the cell are unrelated.
    request.headers_mut().remove(holm::SEEN);
    let code = if is_read { Code::CellUnreachable } else { Code::OutcomeUnknown };
    let sent = app.links.within(cell.id, RESPONSE_TIMEOUT, app.links.send(cell.id, request)).await;
    let sent = sent.map_err(|_| failed(code, "the request timed out".to_owned()))?;
    let mut response = sent.map_err(|error| failed(code, error.to_string()))?.map(Body::new);
    let revision = app.raft.state().state.revision.0;
    response.headers_mut().insert(holm::REVISION, HeaderValue::from(revision));
    edited(response, &cell.name, |record| {
        let name = || Value::from(cell.name.as_str());
        let Some(Value::Array(items)) = record.get_mut("items") else {
            return drop(record.insert("cell".to_owned(), name()));
        };
        for item in items.iter_mut().filter_map(Value::as_object_mut) {
            item.insert("cell".to_owned(), name());
        }
        record.insert("revision".to_owned(), revision.into());
    })
    .await
}
