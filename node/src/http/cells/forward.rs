//! Requests about one VM that a cell has, or is to have. They go to the cell, over a connection that it has opened; what the top
//! knows itself it answers itself: a VM that waits for a cell, and one whose cell does not answer.

use axum::body::{Body, Bytes};
use axum::extract::{MatchedPath, Request};
use axum::http::{HeaderValue, Method, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use holm_api::{Code, DeleteVmQuery, Explanation, header as holm};
use holm_model::cell_vm::{CellVm, MovePhase};
use holm_model::cells::FoundInCells;
use holm_model::command::{DeleteCellVm, RetryCellVm};
use holm_model::{Command, Revision, State as Model};
use http_body_util::{BodyExt, Limited};
use std::time::Duration;

use crate::app::Shared;
use crate::cells::links;
use crate::http::server::proxy::{readdressed, relay};
use crate::http::server::session::Session;
use crate::http::server::{
    Accepted, Answer, Basis, Caller, Change, Failure, NoBody, Project, READ_TIMEOUT, Result, Snapshot,
    perform, timestamp,
};
use crate::http::vms::convert;

const VM: &str = "/v1/vms/{vm}";
/// Time limit for the head of a cell's answer. Disks are written with requests that take long.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(15);
const UPLOAD_TIMEOUT: Duration = Duration::from_secs(7 * 24 * 3600);
/// Largest record of a VM, in bytes.
const RECORD_MAX: usize = 4 << 20;

/// Passes a request on if it is about a VM of a cell.
pub async fn to_cells(app: Shared, request: Request, next: Next) -> Response {
    let route = request.extensions().get::<MatchedPath>().map(|route| route.as_str().to_owned());
    let rest = route.as_deref().and_then(|route| route.strip_prefix(VM)).map(str::to_owned);
    // The route of moves looks the VM up itself.
    let Some(rest) = rest.filter(|rest| rest != "/move") else { return next.run(request).await };
    let subject = match subject(&request) {
        Ok(subject) => subject,
        Err(failure) => return failure.into_response(),
    };
    match find(&app, &subject).await {
        Ok(Some((state, vm))) => {
            answer(app, &state, vm, &rest, request).await.unwrap_or_else(IntoResponse::into_response)
        }
        Ok(None) => next.run(request).await,
        Err(failure) => failure.into_response(),
    }
}

/// The project of the request, and the name or id in its path.
fn subject(request: &Request) -> Result<(Project, String)> {
    let project = Project::of(request.headers(), &Caller::of(request.extensions())?)?;
    Ok((project, request.uri().path().split('/').nth(3).unwrap_or_default().to_owned()))
}

/// The VM of a cell that a request names; none if it is one of this cluster, or of nobody.
pub async fn find(app: &Shared, (project, name): &(Project, String)) -> Result<Option<(Model, CellVm)>> {
    let here = app.raft.state();
    if let Some(found) = look_up(&here.state, project, name)? {
        return Ok(found.map(|vm| (here.state.clone(), vm)));
    }
    // It may have been created a moment ago, through another node.
    let published = app.raft.read(READ_TIMEOUT).await?;
    Ok(look_up(&published.state, project, name)?.flatten().map(|vm| (published.state.clone(), vm)))
}

/// None if there is no VM of this name; `Some(None)` for a VM of this cluster itself.
fn look_up(state: &Model, project: &Project, name: &str) -> Result<Option<Option<CellVm>>> {
    let known = project.name();
    if state.find_vm(known, name).is_some() {
        return Ok(Some(None));
    }
    match state.cells.find_vm(known, name) {
        FoundInCells::Nothing => Ok(None),
        FoundInCells::One(vm) => Ok(project.visible(Some(vm), |vm| vm.project()).map(|vm| Some(vm.clone()))),
        FoundInCells::Several(vms) => {
            let each = vms.iter().map(|vm| format!("{} in {}", vm.id, cell_name(state, vm)));
            Err(Failure::new(Code::WrongState, format!("`{name}` is the name of {} VMs", vms.len()))
                .hint(format!("use an id: {}", each.collect::<Vec<_>>().join(", "))))
        }
    }
}

fn cell_name(state: &Model, vm: &CellVm) -> String {
    let cell = vm.cell.and_then(|cell| state.cells.cells.get(&cell));
    cell.map_or_else(|| "no cell yet".to_owned(), |cell| cell.name.clone())
}

async fn answer(app: Shared, state: &Model, vm: CellVm, rest: &str, request: Request) -> Result<Response> {
    let is_known_there = vm.reported.0 > 0;
    match (request.method(), rest) {
        // While it moves, neither cell can speak for it.
        (&Method::GET, "") if !is_known_there || leaves(&vm) => summary(&app, &vm),
        (&Method::GET, "/explain") if !is_known_there => explain(&app, &vm),
        (&Method::POST, "/start") if vm.cell.is_none() => {
            write(&app, request, &vm, Command::RetryCellVm(RetryCellVm { vm: vm.id })).await
        }
        // A request that no cell has built is the top's.
        (&Method::DELETE, "") if !vm.is_built() || vm.move_under_way().is_some() => {
            delete(&app, request, &vm).await
        }
        _ if !is_known_there => {
            let detail = format!("VM `{}` waits for a cell, and has not been built yet", vm.name());
            Err(Failure::new(Code::WrongState, detail)
                .hint(format!("`holm vm explain {}` says what it waits for", vm.name())))
        }
        (&Method::DELETE, "") => {
            let query = axum::extract::Query::<DeleteVmQuery>::try_from_uri(request.uri());
            let when_back = query.is_ok_and(|query| query.when_back);
            let is_away = !is_up(state, &vm) || vm.cell.is_some_and(|cell| !app.links.has(cell));
            match is_away {
                true if when_back => delete(&app, request, &vm).await,
                _ => pass_on(&app, state, &vm, rest, request).await,
            }
        }
        (&Method::GET, "") => match pass_on(&app, state, &vm, rest, request).await {
            Err(failure) if failure.code == Code::CellUnreachable => summary(&app, &vm),
            answered => answered,
        },
        (&Method::POST | &Method::PUT | &Method::PATCH, _) if leaves(&vm) => {
            let detail = format!("VM `{}` is moving to another cell", vm.name());
            Err(Failure::new(Code::WrongState, detail).hint(format!(
                "wait until the move has ended: `holm vm show {}` shows its progress",
                vm.name()
            )))
        }
        _ => pass_on(&app, state, &vm, rest, request).await,
    }
}

/// Whether the VM is on its way to another cell, and has not been given back to its own.
fn leaves(vm: &CellVm) -> bool {
    vm.move_under_way().is_some_and(|moving| !matches!(moving.phase, MovePhase::Abandoning { .. }))
}

fn is_up(state: &Model, vm: &CellVm) -> bool {
    vm.cell.and_then(|cell| state.cells.cells.get(&cell)).is_some_and(|cell| cell.up)
}

/// What the top knows of the VM.
fn summary(app: &Shared, vm: &CellVm) -> Result<Response> {
    let published = app.raft.state();
    let vm = published.state.cells.vms().get(&vm.id).unwrap_or(vm);
    let shown = convert::cell_vm(&published.state, vm);
    Ok(Answer::read(&Snapshot::of(published.clone()), shown).into_response())
}

fn explain(app: &Shared, vm: &CellVm) -> Result<Response> {
    let published = app.raft.state();
    let explanation: Explanation = convert::explain_cell_vm(&published.state, vm, app.raft.now());
    Ok(Answer::read(&Snapshot::of(published.clone()), explanation).into_response())
}

async fn delete(app: &Shared, request: Request, vm: &CellVm) -> Result<Response> {
    write(app, request, vm, Command::DeleteCellVm(DeleteCellVm { vm: vm.id, expected: None })).await
}

/// Makes a write to the record of the top, and answers with the record, or with what was deleted.
async fn write(app: &Shared, request: Request, vm: &CellVm, command: Command) -> Result<Response> {
    use axum::extract::FromRequest;
    let is_delete = matches!(command, Command::DeleteCellVm(_));
    let Change { intent, body: NoBody {} } = Change::from_request(request, app).await?;
    let expected = intent.expected;
    let build = |_: &Model| {
        Ok(match command.clone() {
            Command::DeleteCellVm(delete) => Command::DeleteCellVm(DeleteCellVm { expected, ..delete }),
            other => other,
        })
    };
    let accepted: Accepted = perform(&app.raft, &intent, Basis::Local, build).await?;
    if is_delete {
        return Ok(Answer::deleted(&accepted, vm.id.to_string(), Some(vm.name().to_owned())).into_response());
    }
    let state = &accepted.published.state;
    let shown = state.cells.vms().get(&vm.id).map(|vm| convert::cell_vm(state, vm));
    let shown = shown.ok_or_else(|| Failure::gone(holm_model::Kind::Vm, &accepted))?;
    Ok(Answer::accepted(axum::http::StatusCode::ACCEPTED, &accepted, shown).into_response())
}

/// Passes the request on to the VM's cell, which knows the VM by its id.
async fn pass_on(
    app: &Shared,
    state: &Model,
    vm: &CellVm,
    rest: &str,
    mut request: Request,
) -> Result<Response> {
    let Some(cell) = vm.cell.and_then(|cell| state.cells.cells.get(&cell)) else {
        return Err(Failure::not_found(holm_model::Kind::Vm, vm.name()));
    };
    let is_delete = request.method() == Method::DELETE;
    let unreachable = |why: String| {
        let since = match cell.up {
            true => String::new(),
            false => format!(" since {}", timestamp(cell.up_changed_at)),
        };
        let (name, cell) = (vm.name(), &cell.name);
        let failure = Failure::new(
            Code::CellUnreachable,
            format!("cell `{cell}`, which has VM `{name}`, does not answer{since}: {why}"),
        );
        match is_delete {
            true => failure.hint(format!(
                "`holm vm delete {name} --when-back` deletes it when the cell is back; `holm cell list` says which are away"
            )),
            false => failure.hint("the VM may still be running: ask a node of that cell"),
        }
    };
    if !cell.up && !app.links.has(cell.id) {
        return Err(unreachable("it has no connection to this node".to_owned()));
    }
    let is_read = matches!(*request.method(), Method::GET | Method::HEAD);
    let ours = hyper::upgrade::on(&mut request);
    let session = Session::of(&request);
    let is_record = !matches!(rest, "/log" | "/console" | "/tunnel" | "/backup" | "/disk");
    let patience = if matches!(rest, "/backup" | "/disk") { UPLOAD_TIMEOUT } else { ANSWER_TIMEOUT };
    let query = request.uri().query().map(|query| format!("?{query}")).unwrap_or_default();
    let mut request = readdressed(request, &format!("/v1/vms/{}{rest}{query}", vm.id), "cell")?;
    let headers = request.headers_mut();
    // The revisions of the top mean nothing in the cell.
    headers.remove(holm::SEEN);
    if let Ok(project) = HeaderValue::from_str(vm.project()) {
        headers.insert(holm::PROJECT, project);
    }
    let sent = tokio::time::timeout(patience, app.links.send(cell.id, request)).await;
    let response =
        sent.map_err(|_| unreachable("no answer in time".to_owned()))?.map_err(|error| match error {
            links::Error::Away => unreachable(error.to_string()),
            links::Error::Lost(_) if is_read => unreachable(error.to_string()),
            links::Error::Lost(_) => {
                Failure::new(Code::OutcomeUnknown, format!("cell `{}`: {error}", cell.name))
                    .hint("the request may have taken effect: check with `holm vm show NAME`")
            }
        })?;
    let mut response = relay(app, ours, session, response);
    response.headers_mut().remove(holm::REVISION);
    if let Ok(revision) = HeaderValue::from_str(&Revision(state.revision.0).to_string()) {
        response.headers_mut().insert(holm::REVISION, revision);
    }
    if !is_record {
        return Ok(response);
    }
    edited(response, &cell.name, |record| {
        if rest == "/explain" {
            let decision = record.get("decision").and_then(|made| serde_json::from_value(made.clone()).ok());
            let steps = convert::steps(state, vm, decision.as_ref());
            record.insert("steps".to_owned(), serde_json::to_value(steps).expect("plain data"));
        } else if record.contains_key("node_id") {
            record.insert("cell".to_owned(), cell.name.clone().into());
            let moving = serde_json::to_value(convert::cell_move(state, vm)).expect("plain data");
            record.insert("cell_move".to_owned(), moving);
        }
    })
    .await
}

type Object = serde_json::Map<String, serde_json::Value>;

/// Lets `edit` add to a record what the cell cannot know; other answers pass.
async fn edited(response: Response, cell: &str, edit: impl FnOnce(&mut Object)) -> Result<Response> {
    let is_json = response.headers().get(header::CONTENT_TYPE).is_some_and(|kind| kind == "application/json");
    if !is_json || !response.status().is_success() {
        return Ok(response);
    }
    let (mut parts, body) = response.into_parts();
    let lost = |error: Box<dyn std::error::Error + Send + Sync>| {
        Failure::new(Code::OutcomeUnknown, format!("the answer of cell `{cell}` was cut off: {error}"))
            .hint("check the outcome with `holm vm show NAME`")
    };
    let bytes = Limited::new(body, RECORD_MAX).collect().await.map_err(lost)?.to_bytes();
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
