//! Settings that keep a VM running: `PATCH /v1/vms/{vm}`; and remedies for a VM that is stuck or whose node is off:
//! `evacuate`, `reset-state`.

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::{EvacuateVm, PatchVm, Vm};
use holm_macros::documented;
use holm_model::reply::Outcome;
use holm_node_base::app::{App, Shared};
use holm_node_ops::admission::Admitted;
use holm_node_ops::vms::{lost, readiness, settings};
use holm_node_ops::{Failure, Intent, Result};
use holm_node_server::{Answer, Change, MatchHeader, Named, NoBody, Route, WriteHeaders, route};
use holm_raft::Published;

use super::convert;
use crate::record::changed;

pub fn routes() -> Vec<Route> {
    vec![
        route!(patch, Operator, Project, OwnCells, Relayed => "Change {VM}", AtOnce),
        route!(evacuate, Operator, Project, OwnCells, Relayed => "Evacuate {VM}", Vm(Settled)),
        route!(accept_loss, Operator, Project, OwnCells, Relayed => "Give up the lost disks of {VM}", AtOnce),
        route!(reset_state, Operator, Project, OwnCells, Relayed => "Reset the task state of {VM}", Vm(Reported)),
    ]
}

/// Change the availability, copies, restart settings, tags, description and protection of a VM.
///
/// `pinned` takes effect immediately. `failover` takes effect when the node has bound the VM to its lease.
/// `availability_in_force` shows the setting that is in effect.
#[documented(patch, path = "/v1/vms/{vm}", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = PatchVm,
    responses((status = 200, body = Vm)))]
async fn patch(State(app): State<Shared>, name: Named, change: Change<PatchVm>) -> Result<Answer<Vm>> {
    let Change { body, intent } = change;
    let before = app.raft.state();
    if let Some(check) = &body.readiness {
        let current = intent.read(&app.raft).await?;
        readiness::check_can_pass(&current.state, intent.project.find_vm(&current.state, &name)?, check)?;
    }
    let admitted = settings::update(&app, &intent, &name, &body).await?;
    render(&app, &intent, StatusCode::OK, &before, admitted)
}

/// Evacuate a VM from a node that is down.
///
/// Use this only if you know that the machine is off. A VM that loses its root disk stays off and awaits its restore,
/// unless its `disk_loss` is `recreate`. Any other VM is placed again. The request is refused while the node is up.
#[documented(post, path = "/v1/vms/{vm}/evacuate", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = EvacuateVm,
    responses((status = 202, body = Vm)))]
async fn evacuate(State(app): State<Shared>, name: Named, change: Change<EvacuateVm>) -> Result<Answer<Vm>> {
    let Change { body, intent } = change;
    let before = app.raft.state();
    let admitted = settings::evacuate(&app, &intent, &name, &body).await?;
    render(&app, &intent, StatusCode::ACCEPTED, &before, admitted)
}

/// Give up the disks that a VM has lost, or the parts that it lacks after a restore.
///
/// The VM then no longer awaits its restore, and you can start it. No backup is deleted.
#[documented(post, path = "/v1/vms/{vm}/accept-loss", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    responses((status = 200, body = Vm)))]
async fn accept_loss(State(app): State<Shared>, name: Named, change: Change<NoBody>) -> Result<Answer<Vm>> {
    let accepted = lost::accept(&app, &change.intent, &name).await?;
    changed::<Vm>(&app, &change.intent, StatusCode::OK, &accepted)
}

/// Reset the task state of a VM that is stuck.
///
/// The next report of its node restores the VM's status.
#[documented(post, path = "/v1/vms/{vm}/reset-state", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    responses((status = 202, body = Vm)))]
async fn reset_state(
    State(app): State<Shared>,
    name: Named,
    Change { intent, .. }: Change<NoBody>,
) -> Result<Answer<Vm>> {
    let before = app.raft.state();
    let admitted = settings::reset_state(&app, &intent, &name).await?;
    render(&app, &intent, StatusCode::ACCEPTED, &before, admitted)
}

pub(super) fn render(
    app: &App,
    intent: &Intent,
    status: StatusCode,
    before: &Published,
    admitted: Admitted,
) -> Result<Answer<Vm>> {
    let Admitted { accepted, warnings } = admitted;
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
