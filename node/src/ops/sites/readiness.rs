//! Tests whether a guest accepts a connection, or responds to an HTTP request. Only the VM's node can reach the guest.

use std::time::Duration;

use futures::future::join_all;
use holm_api::header as holm;
use holm_model::site::{Readiness, Site};
use holm_model::vm::Vm;
use holm_model::{State, VmId};
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::evidence;
use crate::app::App;
use crate::cells::exchange::Evidence;
use crate::ops::Caller;
use crate::ops::vms::tunnel;
use crate::peer;

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);
const DEFAULT_TIMEOUT_S: u32 = 300;
/// The checks at the end of a soak must end before the top's call times out.
const NODE_TIMEOUT: Duration = Duration::from_secs(12);
/// One lost connection must not stop a rollout.
const ATTEMPTS: u32 = 3;
const ATTEMPT_PAUSE: Duration = Duration::from_secs(1);

/// The result of a check at the end of a soak.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    Ready,
    NotReady(String),
    Untested(String),
}

/// The time that a guest has to become ready after its start.
pub fn time_limit(test: Option<&Readiness>) -> Duration {
    Duration::from_secs(test.and_then(|it| it.timeout_s).unwrap_or(DEFAULT_TIMEOUT_S).into())
}

/// Repeats the checks of the VMs that a rollout has changed. The error is the message with which the cell fails.
pub async fn confirm(app: &App, state: &State, site: &Site) -> Result<Evidence, String> {
    let (probes, mut checks) = (evidence::probes(state, site), Vec::new());
    for (vm, ..) in &probes {
        checks.push(check_on_node(app, state, vm));
    }
    let (verdicts, mut found) = (join_all(checks).await, Evidence::Proved);
    for ((vm, test, baseline), verdict) in probes.into_iter().zip(verdicts) {
        let age_ms = vm.observed.as_ref().map_or(0, |it| app.raft.now().since_ms(it.at));
        let is_booting =
            vm.power.run != baseline.run && Duration::from_millis(age_ms) < time_limit(Some(test));
        match verdict {
            Verdict::Ready => {}
            Verdict::NotReady(why) if !is_booting => {
                return Err(format!("VM {} is no longer ready: {why}", vm.name));
            }
            Verdict::NotReady(why) | Verdict::Untested(why) => {
                found =
                    Evidence::Pending(format!("VM {} has yet to pass its readiness check: {why}", vm.name))
            }
        }
    }
    Ok(found)
}

async fn check_on_node(app: &App, state: &State, vm: &Vm) -> Verdict {
    let Some(node) = vm.claim.as_ref().and_then(|claim| state.nodes.get(&claim.node)) else {
        return Verdict::Untested("the VM has no node".to_owned());
    };
    if node.id == app.raft.node_id() {
        return check_here(app, vm.id).await;
    }
    let path = format!("/v1/from-nodes/{}/readiness/{}", node.id, vm.id);
    let headers = [
        (holm::FORWARDED_BY, app.raft.node_id().0.into()),
        (holm::CALLER, Caller::root().encode().parse().expect("the name of root is ASCII")),
    ];
    let response = peer::read_json::<Verdict>(app.raft.trust(), node.id, &node.api_addr, &path, headers);
    match tokio::time::timeout(NODE_TIMEOUT, response).await {
        Ok(Ok(verdict)) => verdict,
        Ok(Err(error)) => Verdict::Untested(format!("node {} cannot be reached ({error})", node.name)),
        Err(_) => Verdict::Untested(format!("node {} did not respond in time", node.name)),
    }
}

/// Repeats the recorded check of a VM that this node holds.
pub async fn check_here(app: &App, vm: VmId) -> Verdict {
    let Some(test) = recorded_test(app, vm) else {
        return Verdict::Untested("the VM has just moved or changed".to_owned());
    };
    let deadline = tokio::time::Instant::now() + RESPONSE_TIMEOUT;
    let mut why = format!("port {} did not respond in time", test.port);
    for attempt in 1..=ATTEMPTS {
        match tokio::time::timeout_at(deadline, probe(app, vm, &test)).await {
            Ok(Ok(())) => return Verdict::Ready,
            Ok(Err(cause)) => why = cause,
            Err(_) => break,
        }
        if attempt < ATTEMPTS {
            tokio::time::sleep(ATTEMPT_PAUSE).await;
        }
    }
    Verdict::NotReady(why)
}

fn recorded_test(app: &App, id: VmId) -> Option<Readiness> {
    let published = app.raft.state();
    let state = &published.state;
    state.vms.get(&id)?.claim.as_ref().filter(|claim| claim.node == app.raft.node_id())?;
    let mut probes = state.fleet.sites.values().flat_map(|site| evidence::probes(state, site));
    probes.find(|(vm, ..)| vm.id == id).map(|(_, test, _)| test.clone())
}

/// One attempt on this node. The error is the reason why the guest is not ready.
pub async fn probe(app: &App, vm: VmId, test: &Readiness) -> Result<(), String> {
    let stream =
        tunnel::connect(app, &Caller::root(), vm, test.port).await.map_err(|failure| failure.detail)?;
    let Some(path) = &test.path else { return Ok(()) };
    let request = format!("GET {path} on port {}", test.port);
    match tokio::time::timeout(RESPONSE_TIMEOUT, status(stream, path)).await {
        Ok(Ok(Some(200..400))) => Ok(()),
        Ok(Ok(Some(status))) => Err(format!("{request} has the status {status}")),
        Ok(Ok(None)) => Err(format!("the response to {request} is not HTTP")),
        Ok(Err(error)) => Err(format!("{request} failed: {error}")),
        Err(_) => Err(format!("{request} got no response")),
    }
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
