//! One attempt at a readiness check, on the VM's node. The agent, updates and rollouts all use it.

mod neighbour;

use std::net::Ipv4Addr;
use std::time::Duration;

use holm_api::Code;
use holm_model::network::NetworkKind;
use holm_model::port::Port;
use holm_model::readiness::{Attempt, Readiness};
use holm_model::vm::{Vm, WantPower};
use holm_model::{State, VmId};
use holm_node_base::app::{App, chain};
use holm_vmm::hypervisor::Error;
use holm_vmm::task::may_block;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use self::neighbour::Neighbour;
use super::tunnel;
use crate::{Caller, Failure};

pub const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);

/// Why `check` can never pass with the VM's present interfaces.
pub fn obstacle(state: &State, vm: VmId, check: &Readiness) -> Option<&'static str> {
    let ports = state.ports_of(vm);
    match check.address {
        Some(_) => (!ports.iter().any(|port| is_on_lan(state, port)))
            .then_some("a readiness check with `address` needs an interface on a LAN"),
        None => (!check.agent && ports.iter().all(|port| port.ip.is_none())).then_some(
            "the readiness check needs an interface whose address Holm assigns, or `address` or `agent`",
        ),
    }
}

/// Refuses a new check that has an [`obstacle`], unless the VM is off. An empty one removes the check.
pub fn check_can_pass(state: &State, vm: &Vm, check: &Readiness) -> crate::Result<()> {
    let is_used =
        vm.power.want == WantPower::On && *check != Readiness::default() && check.validate().is_ok();
    obstacle(state, vm.id, check).filter(|_| is_used).map_or(Ok(()), |why| {
        Err(Failure::new(Code::WrongState, why)
            .field("readiness")
            .hint("attach such an interface first, or change the check"))
    })
}

/// A VM that is off or restored can still get its interface.
pub fn warning(state: &State, vm: &Vm) -> Option<String> {
    obstacle(state, vm.id, vm.spec.readiness.as_ref()?).map(str::to_owned)
}

fn is_on_lan(state: &State, port: &Port) -> bool {
    state.networks.get(&port.network).is_some_and(|it| matches!(it.kind, NetworkKind::Bridge(_)))
}

pub async fn attempt(app: &App, vm: VmId, check: &Readiness) -> Attempt {
    let published = app.raft.state();
    if let Some(why) = obstacle(&published.state, vm, check) {
        return Attempt::Obstructed(why.to_owned());
    }
    let Some(port) = check.port else { return ping(app, vm).await };
    let stream = match check.address {
        Some(address) => connect_to_own(&published.state, vm, address, port).await,
        None => connect_to_assigned(app, &published.state, vm, port).await,
    };
    let (stream, path) = match (stream, &check.path) {
        (Err(failed), _) => return failed,
        (Ok(_), None) => return Attempt::Passed,
        (Ok(stream), Some(path)) => (stream, path),
    };
    let request = format!("GET {path} on port {port}");
    Attempt::Failed(match tokio::time::timeout(RESPONSE_TIMEOUT, status(stream, path)).await {
        Ok(Ok(Some(200..400))) => return Attempt::Passed,
        Ok(Ok(Some(status))) => format!("{request} has the status {status}"),
        Ok(Ok(None)) => format!("the response to {request} is not HTTP"),
        Ok(Err(error)) => format!("{request} failed: {error}"),
        Err(_) => format!("{request} got no response"),
    })
}

async fn ping(app: &App, vm: VmId) -> Attempt {
    match may_block(app.hypervisor.ping_guest(vm)).await {
        Ok(Some(())) => Attempt::Passed,
        Ok(None) => Attempt::Obstructed(
            "the guest gets the device for its agent only after `holm vm reboot`".to_owned(),
        ),
        Err(Error::Refused(why)) => Attempt::Failed(why),
        Err(error) => Attempt::Obstructed(chain(&error)),
    }
}

async fn connect_to_assigned(app: &App, state: &State, vm: VmId, port: u16) -> Result<TcpStream, Attempt> {
    let interface = state.ports_of(vm).iter().find(|it| it.ip.is_some());
    let on_lan = interface.filter(|it| is_on_lan(state, it)).and_then(|it| it.ip);
    tunnel::connect(app, &Caller::root(), vm, port).await.map_err(|Failure { code, detail, .. }| {
        // A router between the node and the guest may be the cause.
        let is_direct =
            on_lan.is_none_or(|it| neighbour::find(it, &[]).is_ok_and(|it| it != Neighbour::Absent));
        if code == Code::GuestUnreachable && is_direct {
            Attempt::Failed(detail)
        } else {
            Attempt::Obstructed(detail)
        }
    })
}

/// A user chooses the address, so the node connects only if it belongs to one of the VM's interfaces.
async fn connect_to_own(state: &State, vm: VmId, address: Ipv4Addr, port: u16) -> Result<TcpStream, Attempt> {
    let macs = Vec::from_iter(state.ports_of(vm).iter().filter(|it| is_on_lan(state, it)).map(|it| it.mac));
    Err(match neighbour::resolve(address, &macs).await {
        Ok(Neighbour::Guest { device }) => {
            let name = crate::vm_name(state, vm);
            return tunnel::connect_to(&name, address, port, Some(&device))
                .await
                .map_err(|it| Attempt::Failed(it.detail));
        }
        Ok(Neighbour::Silent) => Attempt::Failed(format!("the guest does not respond at {address}")),
        Ok(Neighbour::Other) => Attempt::Obstructed(format!("another machine has the address {address}")),
        Ok(Neighbour::Absent) => Attempt::Obstructed(format!(
            "the node has no address in the subnet of {address}, so the check needs `agent`"
        )),
        Err(error) => Attempt::Obstructed(format!("the node cannot reach {address}: {error}")),
    })
}

/// Reads only the status, because the guest's response is not trusted.
async fn status(mut stream: TcpStream, path: &str) -> std::io::Result<Option<u16>> {
    let host = stream.peer_addr()?;
    stream
        .write_all(
            format!("GET {path} HTTP/1.1\r\nHost: {host}\r\nUser-Agent: holm\r\nConnection: close\r\n\r\n")
                .as_bytes(),
        )
        .await?;
    let mut head = [0; b"HTTP/1.1 200".len()];
    stream.read_exact(&mut head).await?;
    Ok(str::from_utf8(&head[9..])
        .ok()
        .filter(|_| head.starts_with(b"HTTP/1."))
        .and_then(|status| status.parse().ok()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_an_http_response_has_a_status() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        for (response, expected) in [
            ("HTTP/1.0 204 No Content\r\n", Some(204)),
            ("HTTP/1.1 503 Busy\r\n", Some(503)),
            ("SSH-2.0-OpenSSH_9.2\r\n", None),
        ] {
            let client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
            let mut server = listener.accept().await.unwrap().0;
            server.write_all(response.as_bytes()).await.unwrap();
            assert_eq!(status(client, "/health").await.unwrap(), expected);
        }
    }
}
