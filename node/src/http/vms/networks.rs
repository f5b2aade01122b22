//! `/v1/vms/{vm}/networks`: changes the networks and published ports of a VM, and reports the ports that this closes.

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::{Code, PatchVmNetworks, SetVmNetworks, Vm};
use holm_model::command::{NewPort, SetVmPorts};
use holm_model::port::{Port, Publish};
use holm_model::{Command, State as Model, vm};
use parking_lot::Mutex;

use super::{guest, publish};
use crate::app::Shared;
use crate::http::server::{Answer, Change, MatchHeader, Named, Route, WriteHeaders, changed, route};
use crate::ops::{Basis, Failure, Intent, Result, perform};

/// How often a change is computed again because another request changed the VM first.
const TRIES: usize = 128;

pub fn routes() -> Vec<Route> {
    vec![route!(set_networks, Operator, Project), route!(patch_networks, Operator, Project)]
}

/// Connect a VM that is off to other networks, or replace the published ports of any VM. `closed_ports` in the answer
/// lists the ports that are no longer published.
#[utoipa::path(put, path = "/v1/vms/{vm}/networks", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = SetVmNetworks,
    responses((status = 200, body = Vm)))]
async fn set_networks(
    State(app): State<Shared>,
    name: Named,
    change: Change<SetVmNetworks>,
) -> Result<Answer<Vm>> {
    let Change { body, intent } = change;
    let ports =
        |state: &Model, vm: &vm::Vm| guest::ports(state, &vm.project, Some(&body.networks), &body.publish);
    replace_ports(&app, intent, &name, body.allow_reserved_ports, ports).await
}

/// Publish or close single ports of a VM. Its other ports stay, also those that a concurrent request publishes.
#[utoipa::path(patch, path = "/v1/vms/{vm}/networks", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = PatchVmNetworks,
    responses((status = 200, body = Vm)))]
async fn patch_networks(
    State(app): State<Shared>,
    name: Named,
    change: Change<PatchVmNetworks>,
) -> Result<Answer<Vm>> {
    let Change { body, intent } = change;
    if body.publish_add.is_empty() && body.unpublish.is_empty() {
        let failure = Failure::new(Code::MissingField, "the request needs `publish_add` or `unpublish`");
        return Err(failure.field("publish_add"));
    }
    let ports = |state: &Model, vm: &vm::Vm| {
        let present = state.ports_of(vm.id);
        let kept = |port: &Port| NewPort { network: port.network, mac: None, ip: None, publish: Vec::new() };
        let published = publish::patched(published(present), &body)?;
        guest::with_published(state, present.iter().map(kept).collect(), published)
    };
    replace_ports(&app, intent, &name, body.allow_reserved_ports, ports).await
}

fn published(ports: &[Port]) -> Vec<Publish> {
    ports.iter().flat_map(|port| port.publish.iter().copied()).collect()
}

/// Gives the VM the ports that `ports` computes. The command names the revision that they were computed from, so a
/// concurrent change is never overwritten unseen.
async fn replace_ports(
    app: &Shared,
    mut intent: Intent,
    name: &Named,
    allow_reserved_ports: bool,
    ports: impl Fn(&Model, &vm::Vm) -> Result<Vec<NewPort>> + Sync,
) -> Result<Answer<Vm>> {
    publish::check_override(&intent.caller, allow_reserved_ports)?;
    for _ in 0..TRIES {
        let closed = Mutex::new(Vec::new());
        let build = |state: &Model| {
            let vm = intent.project.find_vm(state, &name.0)?;
            let (before, ports) = (published(state.ports_of(vm.id)), ports(state, vm)?);
            let after = || ports.iter().flat_map(|port| &port.publish);
            if !allow_reserved_ports {
                let added = after().filter(|port| before.iter().all(|old| old.key() != port.key()));
                publish::refuse_reserved(state, added)?;
            }
            let gone = before.iter().filter(|old| after().all(|port| port != *old));
            *closed.lock() = gone.map(ToString::to_string).collect();
            let expected = intent.expected.or(Some(vm.revision));
            Ok(Command::SetVmPorts(SetVmPorts { vm: vm.id, ports, expected }))
        };
        match perform(&app.raft, &intent, Basis::Fresh, build).await {
            Err(failure) if failure.code == Code::RevisionMismatch && intent.expected.is_none() => {
                intent = intent.next_try();
            }
            accepted => {
                let accepted = accepted?;
                let mut answer: Answer<Vm> = changed(app, &intent, StatusCode::OK, &accepted)?;
                if !accepted.duplicate {
                    answer.body.closed_ports = closed.into_inner();
                }
                return Ok(answer);
            }
        }
    }
    Err(Failure::new(Code::WrongState, "other requests kept changing the VM, so its ports were not changed")
        .hint("try again"))
}
