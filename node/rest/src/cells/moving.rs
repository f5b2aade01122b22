//! `POST /v1/vms/{vm}/move`: moves a VM with its disk to another cell.

use axum::extract::State;
use holm_api::{MoveVm, Vm};
use holm_macros::documented;
use holm_node_base::app::Shared;
use holm_node_ops::{self as ops, Result};
use holm_node_server::{Answer, Change, MatchHeader, Named, Route, WriteHeaders, route};

use super::forward::accepted_vm;

pub fn routes() -> Vec<Route> {
    vec![route!(move_vm, Operator, Project, OwnCells, Relayed => "Move {VM}", Move)]
}

/// Move a VM with its disk from one cell to another.
///
/// The VM is shut down for the move. If it was running, it is started in the new cell. If that cell refuses the VM,
/// the VM remains in its current cell and `cell_move` gives the reason.
#[documented(post, path = "/v1/vms/{vm}/move", tag = "cells",
    params(("vm" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = MoveVm,
    responses((status = 202, body = Vm)))]
async fn move_vm(
    State(app): State<Shared>,
    Named(name): Named,
    change: Change<MoveVm>,
) -> Result<Answer<Vm>> {
    let (accepted, vm) = ops::cells::vms::move_to(&app, &change.intent, &name, &change.body.cell).await?;
    accepted_vm(&accepted, vm)
}
