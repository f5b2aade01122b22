//! Connects to a TCP port of a guest from the node that holds the VM. A user who can reach any node's API can then
//! reach the guest without a route to it.

use std::io;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::Duration;

use holm_api::Code;
use holm_model::access::AccessRole;
use holm_model::actions::{self, VmAction};
use holm_model::network::NetworkKind;
use holm_model::reachability::{self, Endpoint, Question, Stage, Verdict};
use holm_model::security_group::{Family, TCP};
use holm_model::vm::{Vm, VmStatus};
use holm_model::{State as Model, VmId};
use holm_node_base::app::App;
use tokio::net::{TcpSocket, TcpStream};

use crate::{Caller, Failure, Result};

/// A guest of this node answers within milliseconds; a guest that is silent for so long is off, or drops packets.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// Connects to `port` of a VM that this node holds.
pub async fn connect(app: &App, caller: &Caller, vm: VmId, port: u16) -> Result<TcpStream> {
    caller.require(AccessRole::Operator, "a connection to a guest")?;
    let published = app.raft.state();
    let vm =
        published.state.vms.get(&vm).ok_or_else(|| Failure::new(Code::NotFound, "the VM was deleted"))?;
    check_status(&published.state, vm)?;
    let GuestAddress { address, network } = guest_address(&published.state, vm)?;
    check_security_groups(&published.state, vm, address, port)?;
    let device =
        network.map(|number| app.networks.bridge(number).ok_or_else(|| no_network(vm))).transpose()?;
    connect_to(&vm.name, address, port, device.as_deref()).await
}

/// The caller has verified that the address belongs to the VM `name`.
pub(super) async fn connect_to(
    name: &str,
    address: Ipv4Addr,
    port: u16,
    device: Option<&str>,
) -> Result<TcpStream> {
    let target = SocketAddrV4::new(address, port);
    let connecting = tokio::time::timeout(CONNECT_TIMEOUT, dial(target, device));
    let connected = connecting.await.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()));
    connected.map_err(|error| unreachable(name, target, &error))
}

fn check_status(state: &Model, vm: &Vm) -> Result<()> {
    let name = &vm.name;
    if vm.status != VmStatus::Shutoff || vm.operation.is_some() {
        actions::check(state, VmAction::Tunnel, vm)?;
    }
    match vm.status {
        VmStatus::Active | VmStatus::Migrating => Ok(()),
        VmStatus::Build => {
            Err(Failure::new(Code::GuestUnreachable, format!("VM `{name}` is still being started")))
        }
        VmStatus::Shutoff => Err(Failure::new(Code::WrongState, format!("VM `{name}` is off"))
            .hint(format!("to start it, run `holm vm start {name}`"))),
        VmStatus::Paused | VmStatus::Error | VmStatus::Deleting => {
            Err(Failure::new(Code::WrongState, format!("VM `{name}` is not running"))
                .hint(format!("run `holm vm show {name}` for details")))
        }
    }
}

/// The address of a guest, and the network by which this host reaches it.
#[derive(Debug, PartialEq, Eq)]
struct GuestAddress {
    address: Ipv4Addr,
    /// The number of the guest's network, if that is of the kind `nat`. Only the bridge of that network leads to the
    /// guest: another machine elsewhere may have the same address, and so may another daemon's guest on this host.
    network: Option<u16>,
}

/// Uses the first interface of the VM whose address is known.
fn guest_address(state: &Model, vm: &Vm) -> Result<GuestAddress> {
    let ports = state.ports_of(vm.id);
    let Some((port, address)) = ports.iter().find_map(|port| Some((port, port.ip?))) else {
        let name = &vm.name;
        let (why, hint) = match ports {
            [] => (
                "has no network interface",
                format!("use `holm vm console {name}`, which works without a network"),
            ),
            _ => (
                "gets its address from the site's DHCP server, so Holm has no record of the address",
                "connect to the VM directly on the site's network".to_owned(),
            ),
        };
        return Err(Failure::new(Code::WrongState, format!("VM `{name}` {why}")).hint(hint));
    };
    let network = state.networks.get(&port.network);
    let nat = network.filter(|network| matches!(network.kind, NetworkKind::Nat { .. }));
    Ok(GuestAddress { address, network: nat.map(|network| network.number) })
}

/// Refuses at once if the VM's security groups would drop the connection, which otherwise looks like a guest that boots.
fn check_security_groups(state: &Model, vm: &Vm, address: Ipv4Addr, port: u16) -> Result<()> {
    let interface = state.ports_of(vm.id).iter().find(|interface| interface.ip == Some(address));
    let Some(interface) = interface.filter(|interface| interface.is_filtered()) else { return Ok(()) };
    let Some(network) = state.networks.get(&interface.network) else { return Ok(()) };
    // The host's address on a LAN is not recorded.
    let Some(gateway) = network.gateway().filter(|_| matches!(network.kind, NetworkKind::Nat { .. })) else {
        return Ok(());
    };
    let question = Question {
        from: Endpoint::Address(gateway.into()),
        to: Endpoint::Vm(vm.id),
        protocol: TCP,
        port,
        family: Family::Ipv4,
        network: Some(network.id),
        project: None,
    };
    let steps = reachability::explain(state, &question).steps;
    if !steps.iter().any(|step| step.stage == Stage::Ingress && step.verdict == Verdict::Blocked) {
        return Ok(());
    }
    let group = interface.options.groups.iter().find_map(|id| state.security_groups.get(id));
    let (name, group) = (&vm.name, group.map_or("GROUP", |group| &group.name));
    let detail =
        format!("the security groups of VM `{name}` do not allow connections from its node to port {port}");
    Err(Failure::new(Code::WrongState, detail).hint(format!(
        "to allow them, run `holm security-group allow {group} --from {gateway} --port {port}`"
    )))
}

fn no_network(vm: &Vm) -> Failure {
    let name = &vm.name;
    Failure::new(
        Code::WrongState,
        format!("VM `{name}` runs without a network, because its node cannot create networks"),
    )
    .hint(format!(
        "run `holm vm show {name}` to see the reason. `holm vm console {name}` works without a network"
    ))
}

async fn dial(target: SocketAddrV4, device: Option<&str>) -> io::Result<TcpStream> {
    let socket = TcpSocket::new_v4()?;
    if let Some(device) = device {
        socket.bind_device(Some(device.as_bytes()))?;
    }
    let stream = socket.connect(target.into()).await?;
    // Keystrokes should not wait for each other's acknowledgements.
    stream.set_nodelay(true)?;
    Ok(stream)
}

fn unreachable(name: &str, target: SocketAddrV4, error: &io::Error) -> Failure {
    let (address, port) = (target.ip(), target.port());
    let why = match error.kind() {
        io::ErrorKind::ConnectionRefused => {
            format!("no process listens on port {port} of `{name}` ({address})")
        }
        io::ErrorKind::TimedOut | io::ErrorKind::HostUnreachable => {
            format!("`{name}` ({address}) does not respond on port {port}")
        }
        _ => format!("cannot connect to port {port} of `{name}` ({address}): {error}"),
    };
    Failure::new(Code::GuestUnreachable, why)
        .hint(format!("the guest may still be booting. Check `holm vm log {name}`"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn closed_port_and_silent_guest_have_different_refusals() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let std::net::SocketAddr::V4(target) = listener.local_addr().unwrap() else { panic!("IPv4") };
        dial(target, None).await.expect("it listens");
        drop(listener);
        let error = dial(target, None).await.expect_err("closed");
        let refused = unreachable("web", target, &error).detail;
        assert_eq!(refused, format!("no process listens on port {} of `web` (127.0.0.1)", target.port()));
        let silent = unreachable("web", target, &io::ErrorKind::TimedOut.into()).detail;
        assert!(silent.contains("`web` (127.0.0.1) does not respond"), "{silent}");
    }
}
