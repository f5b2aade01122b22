//! `POST /v1/vms/{vm}/move`: moves a VM with its disk to another cell.

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::{Code, MoveVm, Vm};
use holm_model::Command;
use holm_model::command::MoveCellVm;
use holm_model::reply::Kind;

use super::forward::find;
use crate::app::Shared;
use crate::http::server::{Answer, Change, MatchHeader, Named, Route, WriteHeaders, route};
use crate::http::vms::convert;
use crate::ops::{Basis, Failure, READ_TIMEOUT, Result, perform};

pub fn routes() -> Vec<Route> {
    vec![route!(move_vm, Operator, Project)]
}

/// Move a VM of a cell, with its disk, to another cell. It is shut down for that, and started again there if it was on. If the other
/// cell does not take it, it goes on where it was, and `cell_move` says why.
#[utoipa::path(post, path = "/v1/vms/{vm}/move", tag = "cells",
    params(("vm" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = MoveVm,
    responses((status = 202, body = Vm)))]
async fn move_vm(
    State(app): State<Shared>,
    Named(name): Named,
    change: Change<MoveVm>,
) -> Result<Answer<Vm>> {
    let Change { body: MoveVm { cell }, intent } = change;
    let subject = (intent.project.clone(), name);
    let Some((_, vm)) = find(&app, &subject).await? else {
        let published = app.raft.read(READ_TIMEOUT).await?;
        let vm = intent.project.find_vm(&published.state, &subject.1)?;
        let detail = format!("VM `{}` is on a node of this cluster itself, not in a cell", vm.name);
        return Err(Failure::new(Code::WrongState, detail)
            .hint("`holm vm backup` and `holm vm restore` bring it to another cluster"));
    };
    let accepted = perform(&app.raft, &intent, Basis::Fresh, |state| {
        let to =
            state.cells.find(&cell).ok_or_else(|| Failure::unknown_reference("cell", Kind::Cell, &cell))?;
        Ok(Command::MoveCellVm(MoveCellVm { vm: vm.id, to: to.id, expected: intent.expected }))
    })
    .await?;
    let state = &accepted.published.state;
    let shown = state.cells.vms().get(&vm.id).map(|vm| convert::cell_vm(state, vm));
    let shown = shown.ok_or_else(|| Failure::gone(Kind::Vm, &accepted))?;
    Ok(Answer::accepted(StatusCode::ACCEPTED, &accepted, shown))
}
