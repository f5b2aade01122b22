//! Routes requests about a VM that is in a cell or waits for one. They go to the cell, over a connection that the
//! cell has opened. The top responds itself if the VM waits for a cell, or if its cell is unreachable.

use axum::extract::{FromRequest, MatchedPath, Request};
use axum::http::{Method, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use holm_api::{Code, DeleteVmQuery, Explanation, Vm};
use holm_model::cell_vm::{CellVm, MovePhase};
use holm_model::{Kind, State as Model, VmId};
use holm_node_base::app::Shared;
use holm_node_ops::cells::vms::find;
use holm_node_ops::placement::explain_cells::explain_cell_vm;
use holm_node_ops::{self as ops, Accepted, Caller, Failure, Intent, Project, Result, Snapshot};
use holm_node_server::session::Session;
use holm_node_server::{Answer, Change, NoBody};
use percent_encoding::percent_decode_str;

use super::relay::{check_link, edited, pass_on};
use super::{advice, attachments, copy, metadata, operations, resize};
use crate::cluster::events::history as vm_history;
use crate::vms::convert;

const VM: &str = "/v1/vms/{vm}";

/// Passes a request on if it is about a VM or an operation of a cell.
pub async fn to_cells(app: Shared, request: Request, next: Next) -> Response {
    if let Some((name, _)) = holm_api::remote::split(request.uri().path())
        && let Some(cell) = app.raft.state().state.cells.find(name)
    {
        Session::narrow(&request, cell.id);
    }
    let route = request.extensions().get::<MatchedPath>().map(|route| route.as_str().to_owned());
    if route.as_deref().is_some_and(|route| route.starts_with(operations::PATH) || route == operations::WAITS)
    {
        return operations::to_cell(&app, request, next).await.unwrap_or_else(IntoResponse::into_response);
    }
    // The rest comes from the path, because the route has placeholders instead of names.
    let below_vm =
        |_| request.uri().path().split('/').skip(4).flat_map(|part| ["/", part]).collect::<String>();
    let rest = route.filter(|route| route.starts_with(VM)).map(below_vm);
    // The route of moves looks the VM up itself.
    let Some(rest) = rest.filter(|rest| rest != "/move") else { return next.run(request).await };
    let (project, name) = match subject(&request) {
        Ok(subject) => subject,
        Err(failure) => return failure.into_response(),
    };
    match find(&app, &project, &name).await {
        Ok(Some((state, vm))) => {
            holm_node_base::audit::notes::cell_vm(&state, &vm);
            if let Some(cell) = vm.site() {
                Session::narrow(&request, cell);
            }
            let answered = answer(app, &state, vm.clone(), &rest, request).await;
            advice::name_the_cell(&state, &vm, answered).await.unwrap_or_else(IntoResponse::into_response)
        }
        Ok(None) => next.run(request).await,
        Err(failure) => failure.into_response(),
    }
}

/// The project of the request, and the name or id in its path.
fn subject(request: &Request) -> Result<(Project, String)> {
    let project = Project::of(request.headers(), &Caller::of(request.extensions())?)?;
    let name = request.uri().path().split('/').nth(3).unwrap_or_default();
    Ok((project, percent_decode_str(name).decode_utf8_lossy().into_owned()))
}

async fn answer(app: Shared, state: &Model, vm: CellVm, rest: &str, request: Request) -> Result<Response> {
    let is_known_there = vm.reported.0 > 0;
    match (request.method(), rest) {
        // While it moves, neither cell can speak for it.
        (&Method::GET, "") if !is_known_there || leaves(&vm) => summary(&app, &vm, false),
        (&Method::GET, "/explain") if !is_known_there => explain(&app, &subject(&request)?.0, &vm),
        (&Method::GET, "/history") => history(&app, state, &vm, request).await,
        (&Method::POST, "/start") if vm.cell.is_none() => {
            let accepted = ops::cells::vms::retry(&app, &intent(&app, request).await?, &vm).await?;
            Ok(accepted_vm(&accepted, vm.id)?.into_response())
        }
        // A request that no cell has built is the top's.
        (&Method::DELETE, "") if !vm.is_built() || vm.move_under_way().is_some() => {
            delete(&app, request, &vm).await
        }
        _ if !is_known_there => {
            let detail =
                format!("VM `{}` has not been built yet, because it is waiting for a cell", vm.name());
            Err(Failure::new(Code::WrongState, detail)
                .hint(format!("run `holm vm explain {}` to see the reason", vm.name())))
        }
        (&Method::DELETE, "") => {
            let query = axum::extract::Query::<DeleteVmQuery>::try_from_uri(request.uri());
            let when_back = query.is_ok_and(|query| query.when_back);
            let cell = vm.cell.and_then(|cell| state.cells.cells.get(&cell));
            match cell {
                Some(cell) if when_back && check_link(&app, cell).await.is_err() => {
                    delete(&app, request, &vm).await
                }
                _ => pass_on(&app, state, &vm, rest, request).await,
            }
        }
        (&Method::GET, "") => match pass_on(&app, state, &vm, rest, request).await {
            Err(failure) if failure.code == Code::CellUnreachable => summary(&app, &vm, true),
            answered => answered,
        },
        (&Method::POST | &Method::PUT | &Method::PATCH, _) if leaves(&vm) => {
            let detail = format!("VM `{}` is moving to another cell", vm.name());
            Err(Failure::new(Code::WrongState, detail).hint(format!(
                "wait until the move has ended. `holm vm show {}` shows its progress",
                vm.name()
            )))
        }
        (&Method::POST, "/clone") => copy::refuse_clone(&app, state, &vm, request).await,
        (&Method::POST, "/image") => copy::refuse_image(&app, state, &vm, request).await,
        (&Method::POST, "/rename") => metadata::rename(&app, state, &vm, request).await,
        (&Method::PATCH, "") => metadata::patch(&app, state, &vm, request).await,
        (&Method::POST, resize::PATH) => resize::to_cell(app, state.clone(), vm, request).await,
        (&Method::POST, attachments::PATH) => attachments::to_cell(&app, state, &vm, request).await,
        _ => pass_on(&app, state, &vm, rest, request).await,
    }
}

/// Whether the VM is on its way to another cell, and has not been given back to its own.
fn leaves(vm: &CellVm) -> bool {
    vm.move_under_way().is_some_and(|moving| !matches!(moving.phase, MovePhase::Abandoning { .. }))
}

/// What the top knows of the VM. `is_unreachable` marks a cell that has just failed to respond, even if it is still recorded as up.
fn summary(app: &Shared, vm: &CellVm, is_unreachable: bool) -> Result<Response> {
    let published = app.raft.state();
    let vm = published.state.cells.vms().get(&vm.id).unwrap_or(vm);
    let mut shown = convert::cell_vm(&published.state, vm);
    if is_unreachable {
        (shown.cell_up, shown.node_up) = (Some(false), shown.node_up.and(Some(false)));
    }
    Ok(Answer::read(&Snapshot::of(published.clone()), shown).into_response())
}

/// The events in the VM's cell. Without them, the top's own events must do.
async fn history(app: &Shared, state: &Model, vm: &CellVm, request: Request) -> Result<Response> {
    let (project, _) = subject(&request)?;
    let cell = state.cells.site_name(vm).unwrap_or_default();
    let absence = match vm.reported.0 {
        0 => None,
        _ => match pass_on(app, state, vm, "/history", request).await {
            Err(failure) if failure.code == Code::CellUnreachable => {
                Some(format!("cell {cell} is unreachable"))
            }
            Err(failure) if failure.code == Code::NoSuchRoute => {
                Some(format!("cell {cell} runs an older release"))
            }
            answered => {
                let Some(gap) = vm_history::after_move(state, &project, vm) else { return answered };
                let add = |history: &mut serde_json::Map<String, serde_json::Value>| {
                    history
                        .get_mut("gaps")
                        .and_then(|it| it.as_array_mut())
                        .into_iter()
                        .for_each(|it| it.push(gap.clone().into()));
                };
                return edited(answered?, cell, add).await;
            }
        },
    };
    let snapshot = Snapshot::of(app.raft.state());
    let history = vm_history::on_top(snapshot.state(), &project, vm, absence.as_deref());
    Ok(Answer::read(&snapshot, history).into_response())
}

fn explain(app: &Shared, project: &Project, vm: &CellVm) -> Result<Response> {
    let published = app.raft.state();
    let explanation: Explanation = explain_cell_vm(&published.state, project, vm, app.raft.now());
    Ok(Answer::read(&Snapshot::of(published.clone()), explanation).into_response())
}

async fn delete(app: &Shared, request: Request, vm: &CellVm) -> Result<Response> {
    let query = axum::extract::Query::<DeleteVmQuery>::try_from_uri(request.uri());
    if vm.is_built() && query.is_ok_and(|query| query.purge) {
        let detail = format!("VM `{}` cannot be purged while it is moving or its cell is away", vm.name());
        return Err(Failure::new(Code::WrongState, detail)
            .hint("delete it without --purge, and empty the trash of its cell later"));
    }
    let accepted = ops::cells::vms::delete(app, &intent(app, request).await?, vm).await?;
    Ok(Answer::deleted(&accepted, vm.id.to_string(), Some(vm.name().to_owned())).into_response())
}

async fn intent(app: &Shared, request: Request) -> Result<Intent> {
    Ok(Change::<NoBody>::from_request(request, app).await?.intent)
}

/// Renders the top's record of a VM after a write.
pub fn accepted_vm(accepted: &Accepted, vm: VmId) -> Result<Answer<Vm>> {
    let state = &accepted.published.state;
    let vm = state.cells.vms().get(&vm).ok_or_else(|| Failure::gone(Kind::Vm, accepted))?;
    Ok(Answer::accepted(StatusCode::ACCEPTED, accepted, convert::cell_vm(state, vm)))
}
