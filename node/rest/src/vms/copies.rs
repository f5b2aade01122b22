//! `POST /v1/vms/{vm}/copies/verify` and `/copies/keep`. The record of a VM shows the state of its copies.

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::{KeepCopy, Operation, Vm};
use holm_macros::documented;
use holm_node_base::app::Shared;
use holm_node_ops::{Result, replication};
use holm_node_server::{Answer, Change, MatchHeader, Named, NoBody, Route, WriteHeaders, route};

use super::recovery::render;
use crate::operations::begun;

pub fn routes() -> Vec<Route> {
    vec![
        route!(verify_copies, Operator, Project, OwnCells, Relayed => "Compare the copies of {VM}", ByHandler),
        route!(keep_copy, Operator, Project, OwnCells, Relayed => "Choose the current copy of {VM}", Vm(Settled)),
    ]
}

/// Compare the two copies of a VM's disks.
///
/// The response is the operation that does the work. When it has succeeded, `replication.verification` of the VM has the
/// result. Holm repairs differences with the data of the VM's node.
#[documented(post, path = "/v1/vms/{vm}/copies/verify", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), WriteHeaders),
    responses((status = 202, body = Operation)))]
async fn verify_copies(
    State(app): State<Shared>,
    name: Named,
    Change { intent, .. }: Change<NoBody>,
) -> Result<Answer<Operation>> {
    begun(&app, &replication::verify(&app, &intent, &name).await?).await
}

/// Declare one copy of a VM's disks to be the current one.
///
/// Use this only if Holm cannot prove which copy is current. Writes that only the other copy has are lost. Without
/// `accept_data_loss`, the request is refused with a description of the possible loss.
#[documented(post, path = "/v1/vms/{vm}/copies/keep", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = KeepCopy,
    responses((status = 202, body = Vm)))]
async fn keep_copy(State(app): State<Shared>, name: Named, change: Change<KeepCopy>) -> Result<Answer<Vm>> {
    let Change { body, intent } = change;
    let before = app.raft.state();
    let admitted = replication::keep(&app, &intent, &name, &body).await?;
    render(&app, &intent, StatusCode::ACCEPTED, &before, admitted)
}
