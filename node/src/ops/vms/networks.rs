//! Changes the networks and published ports of a VM.

use holm_api::{Code, PatchVmNetworks, SetVmNetworks};
use holm_model::access::AccessRole;
use holm_model::command::{NewPort, SetVmPorts};
use holm_model::port::{Port, Publish};
use holm_model::{Command, State as Model, vm};
use parking_lot::Mutex;

use super::{guest, publish};
use crate::app::App;
use crate::ops::{Accepted, Basis, Failure, Intent, Result, perform};

/// How often a change is computed again because another request changed the VM first.
const TRIES: usize = 128;

/// A change of ports that took effect.
pub struct PortsChanged {
    pub accepted: Accepted,
    /// The ports that are no longer published. It is empty for a repeated request.
    pub closed: Vec<String>,
}

/// Computes the new interfaces of a VM.
type NewPorts<'a> = dyn Fn(&Model, &vm::Vm) -> Result<Vec<NewPort>> + Sync + 'a;

/// Replaces the networks and the published ports.
pub async fn replace(app: &App, intent: &Intent, name: &str, body: &SetVmNetworks) -> Result<PortsChanged> {
    let ports =
        |state: &Model, vm: &vm::Vm| guest::ports(state, &vm.project, Some(&body.networks), &body.publish);
    replace_ports(app, intent.clone(), name, body.allow_reserved_ports, &ports).await
}

/// Publishes or closes single ports, and keeps the others.
pub async fn update(app: &App, intent: &Intent, name: &str, body: &PatchVmNetworks) -> Result<PortsChanged> {
    if body.publish_add.is_empty() && body.unpublish.is_empty() {
        return Err(Failure::missing("publish_add", "is required, unless the request closes a port"));
    }
    let ports = |state: &Model, vm: &vm::Vm| {
        let present = state.ports_of(vm.id);
        let kept = |port: &Port| NewPort { network: port.network, mac: None, ip: None, publish: Vec::new() };
        let published = publish::patched(published(present), body)?;
        guest::with_published(state, present.iter().map(kept).collect(), published)
    };
    replace_ports(app, intent.clone(), name, body.allow_reserved_ports, &ports).await
}

fn published(ports: &[Port]) -> Vec<Publish> {
    ports.iter().flat_map(|port| port.publish.iter().copied()).collect()
}

/// Gives the VM the ports that `ports` computes. The command names the revision that they were computed from, so a
/// concurrent change is never overwritten unseen.
async fn replace_ports(
    app: &App,
    mut intent: Intent,
    name: &str,
    allow_reserved_ports: bool,
    ports: &NewPorts<'_>,
) -> Result<PortsChanged> {
    intent.require(AccessRole::Operator)?;
    publish::check_override(&intent.caller, allow_reserved_ports)?;
    for _ in 0..TRIES {
        let closed = Mutex::new(Vec::new());
        let build = |state: &Model| {
            let vm = intent.project.find_vm(state, name)?;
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
        let performed = perform(&app.raft, &intent, Basis::Fresh, build).await;
        match performed {
            Err(failure) if failure.code == Code::RevisionMismatch && intent.expected.is_none() => {
                intent = intent.next_try();
            }
            accepted => {
                let accepted = accepted?;
                let closed = if accepted.duplicate { Vec::new() } else { closed.into_inner() };
                return Ok(PortsChanged { accepted, closed });
            }
        }
    }
    Err(Failure::new(
        Code::WrongState,
        "the ports were not changed, because other requests kept changing the VM",
    )
    .hint("try again"))
}
