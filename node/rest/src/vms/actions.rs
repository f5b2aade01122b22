//! `pause`, `resume` and `rename` of a VM.

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::Vm;
use holm_api::vm::RenameVm;
use holm_macros::documented;
use holm_node_base::app::Shared;
use holm_node_ops::Result;
use holm_node_ops::vms::{metadata, power};
use holm_node_server::{Answer, Change, MatchHeader, Named, NoBody, Route, WriteHeaders, route};

use super::records::powered;
use crate::record::changed;

pub fn routes() -> Vec<Route> {
    vec![
        route!(pause_vm, Support, Project, OwnCells, AsOperator => "Pause {VM}", Vm(Paused)),
        route!(resume_vm, Support, Project, OwnCells, AsOperator => "Resume {VM}", Vm(Running)),
        route!(rename_vm, Operator, Project, OwnCells, Relayed => "Rename {VM}", AtOnce),
    ]
}

/// Pause a running VM.
///
/// The guest keeps its memory and gets no CPU time. The status becomes PAUSED when the node has paused it. If the node cannot,
/// `pause_requested` becomes false again, and `fault` has the reason.
#[documented(post, path = "/v1/vms/{vm}/pause", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    responses((status = 202, body = Vm)))]
async fn pause_vm(
    State(app): State<Shared>,
    name: Named,
    Change { intent, .. }: Change<NoBody>,
) -> Result<Answer<Vm>> {
    powered(&app, &intent, power::set_paused(&app, &intent, &name, true).await?)
}

/// Resume a paused VM.
#[documented(post, path = "/v1/vms/{vm}/resume", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    responses((status = 202, body = Vm)))]
async fn resume_vm(
    State(app): State<Shared>,
    name: Named,
    Change { intent, .. }: Change<NoBody>,
) -> Result<Answer<Vm>> {
    powered(&app, &intent, power::set_paused(&app, &intent, &name, false).await?)
}

/// Rename a VM.
///
/// The VM keeps its id, addresses and disks. Its guest gets the new host name at its next start.
#[documented(post, path = "/v1/vms/{vm}/rename", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = RenameVm,
    responses((status = 200, body = Vm)))]
async fn rename_vm(State(app): State<Shared>, name: Named, change: Change<RenameVm>) -> Result<Answer<Vm>> {
    let Change { body, intent } = change;
    let admitted = metadata::rename(&app, &intent, &name, &body).await?;
    let mut answer = changed::<Vm>(&app, &intent, StatusCode::OK, &admitted.accepted)?;
    answer.body.warnings = admitted.warnings;
    Ok(answer)
}
