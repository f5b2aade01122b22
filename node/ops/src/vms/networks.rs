//! Changes the networks and published ports of a VM.

use holm_api::{Code, InterfaceOptions, PatchVmNetworks, SetVmNetworks};
use holm_model::access::AccessRole;
use holm_model::command::{NewPort, SetVmPorts};
use holm_model::port::{Port, Publish};
use holm_model::{Command, State as Model, vm};
use holm_node_base::app::App;
use parking_lot::Mutex;

use super::{guest, port_options, publish};
use crate::{Accepted, Failure, Intent, Result, perform_until_current};

/// The way in which a request changes the ports.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    /// It gives the whole list. The interfaces of a running VM must stay the same.
    List { allow_reserved_ports: bool },
    /// It attaches or detaches one interface, which a running guest can follow.
    OneInterface,
}

/// A change of ports that took effect.
pub struct PortsChanged {
    pub accepted: Accepted,
    /// The ports that are no longer published. It is empty for a repeated request.
    pub closed: Vec<String>,
    pub warnings: Vec<String>,
}

/// Computes the new interfaces of a VM.
pub(super) type NewPorts<'a> = dyn Fn(&Model, &vm::Vm) -> Result<Vec<NewPort>> + Sync + 'a;

/// Replaces the networks and the published ports.
pub async fn replace(app: &App, intent: &Intent, name: &str, body: &SetVmNetworks) -> Result<PortsChanged> {
    let ports = |state: &Model, vm: &vm::Vm| {
        guest::ports(state, &vm.project, state.ports_of(vm.id), Some(&body.networks), &body.publish)
    };
    replace_ports(app, intent, name, Mode::List { allow_reserved_ports: body.allow_reserved_ports }, &ports)
        .await
}

/// Publishes or closes single ports, and keeps the others. Can also set the security groups of all interfaces.
pub async fn update(app: &App, intent: &Intent, name: &str, body: &PatchVmNetworks) -> Result<PortsChanged> {
    if body.publish_add.is_empty() && body.unpublish.is_empty() && body.security_groups.is_none() {
        return Err(Failure::missing(
            "publish_add",
            "is required, unless the request closes a port or sets the security groups",
        ));
    }
    let ports = |state: &Model, vm: &vm::Vm| {
        let present = state.ports_of(vm.id);
        if present.is_empty() && body.security_groups.as_ref().is_some_and(|groups| !groups.is_empty()) {
            let detail =
                format!("VM `{}` has no network interface that could be in a security group", vm.name);
            let hint = format!("run `holm vm interface attach {} NETWORK --security-group GROUP`", vm.name);
            return Err(Failure::new(Code::WrongState, detail).hint(hint));
        }
        let wanted = InterfaceOptions { security_groups: body.security_groups.clone(), ..Default::default() };
        let kept = |port: &Port| {
            let options = port_options::read(state, &vm.project, present, port.network, &wanted)?;
            Ok(NewPort { options, ..NewPort::on(port.network) })
        };
        let published = publish::patched(published(present), body)?;
        guest::with_published(state, present.iter().map(kept).collect::<Result<_>>()?, published)
    };
    replace_ports(app, intent, name, Mode::List { allow_reserved_ports: body.allow_reserved_ports }, &ports)
        .await
}

/// Gives each interface the security groups that `groups` computes from the interface, by their names or ids.
pub async fn regroup(
    app: &App,
    intent: &Intent,
    name: &str,
    groups: &(dyn Fn(&Port) -> Vec<String> + Sync),
) -> Result<PortsChanged> {
    let ports = |state: &Model, vm: &vm::Vm| {
        let present = state.ports_of(vm.id);
        let port = |port: &Port| {
            let wanted = InterfaceOptions { security_groups: Some(groups(port)), ..Default::default() };
            let options = port_options::read(state, &vm.project, present, port.network, &wanted)?;
            Ok(NewPort { options, publish: port.publish.clone(), ..NewPort::on(port.network) })
        };
        present.iter().map(port).collect()
    };
    replace_ports(app, intent, name, Mode::List { allow_reserved_ports: false }, &ports).await
}

fn published(ports: &[Port]) -> Vec<Publish> {
    ports.iter().flat_map(|port| port.publish.iter().copied()).collect()
}

/// Gives the VM the ports that `ports` computes. The command names the revision that they were computed from, so a
/// concurrent change is never overwritten unseen.
pub(super) async fn replace_ports(
    app: &App,
    intent: &Intent,
    name: &str,
    mode: Mode,
    ports: &NewPorts<'_>,
) -> Result<PortsChanged> {
    intent.require(AccessRole::Operator)?;
    let allow_reserved_ports = mode == Mode::List { allow_reserved_ports: true };
    publish::check_override(&intent.caller, allow_reserved_ports)?;
    let (closed, warnings) = (Mutex::new(Vec::new()), Mutex::new(Vec::new()));
    let build = |state: &Model| {
        let vm = intent.project.find_vm(state, name)?;
        let (before, ports) = (published(state.ports_of(vm.id)), ports(state, vm)?);
        port_options::check_rights(&intent.caller, state.ports_of(vm.id), &ports)?;
        let after = || ports.iter().flat_map(|port| &port.publish);
        if !allow_reserved_ports {
            let added = after().filter(|port| before.iter().all(|old| old.key() != port.key()));
            publish::refuse_reserved(state, added)?;
        }
        let gone = before.iter().filter(|old| after().all(|port| port != *old));
        *closed.lock() = gone.map(ToString::to_string).collect();
        *warnings.lock() = Vec::from_iter(lost_groups(state, vm, &ports));
        let (is_live, expected) = (mode == Mode::OneInterface, intent.expected.or(Some(vm.revision)));
        Ok(Command::SetVmPorts(SetVmPorts { vm: vm.id, ports, is_live, expected }))
    };
    let accepted = perform_until_current(&app.raft, intent, &build).await?;
    let closed = if accepted.duplicate { Vec::new() } else { closed.into_inner() };
    Ok(PortsChanged { accepted, closed, warnings: warnings.into_inner() })
}

/// A warning if the VM loses all its interfaces with security groups, so that a later one has no groups to take over.
fn lost_groups(state: &Model, vm: &vm::Vm, after: &[NewPort]) -> Option<String> {
    let present = state.ports_of(vm.id);
    let is_kept = |old: &Port| after.iter().any(|port| port.network == old.network);
    let gains_one = after.iter().any(|port| present.iter().all(|old| old.network != port.network));
    let mut filtered = present.iter().filter(|port| port.is_filtered()).peekable();
    let groups =
        filtered.peek().copied()?.options.groups.iter().filter_map(|id| state.security_groups.get(id));
    let names: Vec<&str> = groups.map(|group| group.name.as_str()).collect();
    (!gains_one && !filtered.any(is_kept)).then(|| {
        format!(
            "VM `{}` is no longer in any security group. To protect an interface that you attach later, add \
             `--security-group {}`",
            vm.name,
            names.join(",")
        )
    })
}
