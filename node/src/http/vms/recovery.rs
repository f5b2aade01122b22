//! Settings that keep a VM running: `PATCH /v1/vms/{vm}`; and remedies for a VM that is stuck or whose node is off:
//! `evacuate`, `reset-state`.

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::{Code, EvacuateVm, PatchVm, Vm};
use holm_model::reply::{Kind, Outcome};
use holm_model::{Command, State as Model, VmId, command};

use super::convert;
use crate::app::Shared;
use crate::http::placement::n_plus_one::perform_admitted;
use crate::http::server::{
    Answer, Change, MatchHeader, Named, NoBody, Route, WriteHeaders, changed, find, route,
};
use crate::ops::{Basis, Failure, Intent, Result};

pub fn routes() -> Vec<Route> {
    vec![
        route!(patch, Operator, Project),
        route!(evacuate, Operator, Project),
        route!(reset_state, Operator, Project),
    ]
}

/// Change how a VM is kept running. `pinned` holds at once, `failover` as soon as its node has bound the VM to its
/// lease: see `availability_in_force`.
#[utoipa::path(patch, path = "/v1/vms/{vm}", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = PatchVm,
    responses((status = 200, body = Vm)))]
async fn patch(State(app): State<Shared>, name: Named, change: Change<PatchVm>) -> Result<Answer<Vm>> {
    let Change { body, intent } = change;
    if body == PatchVm::default() {
        return Err(Failure::new(Code::MissingField, "the request names no field to change")
            .field("availability")
            .hint(
                "give `availability`, `disk_loss`, `restart_policy`, `start_order`, `start_delay_s` or `any_node`",
            ));
    }
    let expected = intent.expected;
    change_vm(&app, &name, &intent, StatusCode::OK, |vm| {
        Command::SetVmPolicies(command::SetVmPolicies {
            vm,
            availability: body.availability,
            disk_loss: body.disk_loss,
            restart_policy: body.restart_policy,
            start_order: body.start_order,
            start_delay_s: body.start_delay_s,
            admitted: None,
            any_node: body.any_node,
            expected,
        })
    })
    .await
}

/// Take a VM from a node that is down, because you know that the machine is off: the VM is placed anew, without its
/// disk on that machine. Refused while the node is up.
#[utoipa::path(post, path = "/v1/vms/{vm}/evacuate", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = EvacuateVm,
    responses((status = 202, body = Vm)))]
async fn evacuate(State(app): State<Shared>, name: Named, change: Change<EvacuateVm>) -> Result<Answer<Vm>> {
    let Change { body, intent } = change;
    let (confirm_node_off, expected) = (body.confirm_node_off, intent.expected);
    change_vm(&app, &name, &intent, StatusCode::ACCEPTED, |vm| {
        Command::EvacuateVm(command::EvacuateVm { vm, confirm_node_off, admitted: None, expected })
    })
    .await
}

/// Take a VM out of a step that does not end. The next report of its node restores its status.
#[utoipa::path(post, path = "/v1/vms/{vm}/reset-state", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    responses((status = 202, body = Vm)))]
async fn reset_state(
    State(app): State<Shared>,
    name: Named,
    Change { intent, .. }: Change<NoBody>,
) -> Result<Answer<Vm>> {
    let expected = intent.expected;
    change_vm(&app, &name, &intent, StatusCode::ACCEPTED, |vm| {
        Command::ResetVmState(command::ResetVmState { vm, expected })
    })
    .await
}

async fn change_vm(
    app: &Shared,
    name: &Named,
    intent: &Intent,
    status: StatusCode,
    command: impl Fn(VmId) -> Command + Sync,
) -> Result<Answer<Vm>> {
    let before = app.raft.state();
    let build = |state: &Model| Ok(command(find::<Vm>(state, &intent.project, &name.0)?));
    let (accepted, warnings) = perform_admitted(app, intent, Basis::of(Kind::Vm, name), build).await?;
    // A VM that was being deleted is gone once its node no longer holds it: show it as it last was.
    let last = match accepted.done.outcome {
        Outcome::Vm(id) => {
            before.state.vms.get(&id).map(|vm| convert::vm(&before.state, &intent.project, vm))
        }
        _ => None,
    };
    let mut answer = changed::<Vm>(app, intent, status, &accepted).or_else(|gone| {
        let last = last.ok_or(gone)?;
        let revision = last.revision;
        Ok::<_, Failure>(Answer::accepted(status, &accepted, last).etag(revision))
    })?;
    answer.body.warnings = warnings;
    Ok(answer)
}
