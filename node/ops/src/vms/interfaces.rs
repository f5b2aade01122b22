//! Attaches, changes and detaches single network interfaces of a VM, also while it runs.

use holm_api::{Code, InterfaceOptions, PortRequest};
use holm_model::command::NewPort;
use holm_model::port::Port;
use holm_model::vm::Vm;
use holm_model::{NetworkId, State as Model};
use holm_node_base::app::App;

use super::networks::{Mode, PortsChanged, replace_ports};
use super::{guest, port_options};
use crate::{Failure, Intent, Result};

pub async fn attach(app: &App, intent: &Intent, name: &str, body: &PortRequest) -> Result<PortsChanged> {
    let ports = |state: &Model, vm: &Vm| {
        let present = state.ports_of(vm.id);
        let port = guest::port(state, &vm.project, present, body)?;
        if present.iter().any(|other| other.network == port.network) {
            let (vm, network) = (&vm.name, &body.network);
            let detail = format!("VM `{vm}` already has an interface on network `{network}`");
            return Err(Failure::new(Code::WrongState, detail)
                .hint(format!("to change it, run `holm vm interface set {vm} {network}`")));
        }
        Ok(present.iter().map(kept).chain([port]).collect())
    };
    replace_ports(app, intent, name, Mode::OneInterface, &ports).await
}

/// Detaches the interface on `network`, which closes its published ports.
pub async fn detach(app: &App, intent: &Intent, name: &str, network: &str) -> Result<PortsChanged> {
    let ports = |state: &Model, vm: &Vm| {
        let network = find(state, vm, network)?;
        Ok(state.ports_of(vm.id).iter().filter(|port| port.network != network).map(kept).collect())
    };
    replace_ports(app, intent, name, Mode::OneInterface, &ports).await
}

pub async fn update(
    app: &App,
    intent: &Intent,
    name: &str,
    network: &str,
    body: &InterfaceOptions,
) -> Result<PortsChanged> {
    if *body == InterfaceOptions::default() {
        let message = "is required, unless the request changes a limit or the extra addresses";
        return Err(Failure::missing("security_groups", message));
    }
    let ports = |state: &Model, vm: &Vm| {
        let (network, present) = (find(state, vm, network)?, state.ports_of(vm.id));
        let options = port_options::read(state, &vm.project, present, network, body)?;
        let port = |port: &Port| NewPort {
            options: options.clone().filter(|_| port.network == network),
            ..kept(port)
        };
        Ok(present.iter().map(port).collect())
    };
    replace_ports(app, intent, name, Mode::List { allow_reserved_ports: false }, &ports).await
}

fn kept(port: &Port) -> NewPort {
    NewPort { publish: port.publish.clone(), ..NewPort::on(port.network) }
}

/// The network that `name` means among those of the VM.
fn find(state: &Model, vm: &Vm, name: &str) -> Result<NetworkId> {
    let networks = || state.ports_of(vm.id).iter().filter_map(|port| state.networks.get(&port.network));
    let usual = state.find_usable_network(&vm.project, name).map(|network| network.id);
    // The project may have created a network with the name of a shared one that the VM is on.
    let found = networks().find(|it| Some(it.id) == usual).or_else(|| networks().find(|it| it.name == name));
    found.map(|network| network.id).ok_or_else(|| {
        Failure::new(Code::NotFound, format!("VM `{}` has no interface on network `{name}`", vm.name))
            .hint(format!("`holm vm show {}` lists its networks", vm.name))
    })
}
