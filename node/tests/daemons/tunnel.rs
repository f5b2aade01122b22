//! Connections to ports of guests, through the node that holds them and through another. In a network namespace of the
//! test's own, a listener at the guest's address stands in for the guest.

use bytes::Bytes;
use holm_testing::{skip, skips_without};
use http_body_util::BodyExt;
use hyper::Method;
use hyper_util::rt::TokioIo;
use nix::sched::{CloneFlags, unshare};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

use crate::conditions::ip;
use crate::daemon::Daemon;

const GUEST: &str = "10.178.1.10";
const UPGRADE: [(&str, &str); 2] = [("connection", "upgrade"), ("upgrade", "holm-tunnel")];

/// The code and detail of the refusal to open a tunnel.
async fn refused(daemon: &Daemon, target: &str) -> (Value, String) {
    let response = daemon.open(Method::GET, target, &UPGRADE, Bytes::new()).await.expect("an answer");
    let body = response.into_body().collect().await.expect("a problem").to_bytes();
    let problem: Value = serde_json::from_slice(&body).expect("a problem is JSON");
    (problem["code"].clone(), problem["detail"].as_str().unwrap_or_default().to_owned())
}

#[tokio::test]
async fn a_tunnel_leads_to_the_guest_through_any_node_or_says_why_not() {
    let name = "a_tunnel_leads_to_the_guest_through_any_node_or_says_why_not";
    if skips_without(name, &["ip"]) {
        return;
    }
    if let Err(why) = unshare(CloneFlags::CLONE_NEWNET) {
        skip(name, format!("no network namespace of its own: {why}"));
        return;
    }
    ip("link set lo up");
    ip(&format!("addr add {GUEST}/32 dev lo"));
    let first = Daemon::first().await;
    let second = Daemon::joined("n2", &first).await;
    let tiny = json!({"name": "tiny", "vcpus": 1, "memory_mib": 16});
    first.post("/v1/flavors", tiny).await.expect(201);
    let kernel = holm_vmm::test_guest::elf(holm_vmm::test_guest::Variant::Banner);
    first.send(Method::POST, "/v1/images?name=guest&kind=kernel", &[], kernel.into()).await.expect(201);
    let lan = json!({
        "name": "lan", "kind": "bridge", "device": "br0", "subnet": "10.178.1.0/24", "range": "10.178.1.10-10.178.1.20",
    });
    first.post("/v1/networks", lan).await.expect(201);
    let vm = |name: &str, networks: Value| json!({"name": name, "flavor": "tiny", "image": "guest", "node": "n1", "networks": networks});
    first.post("/v1/vms", vm("web", json!([{"network": "lan", "ip": GUEST}]))).await.expect(202);
    first.post("/v1/vms", vm("alone", json!([]))).await.expect(202);
    for name in ["web", "alone"] {
        first.until_status(name, "ACTIVE").await;
    }

    let guest = TcpListener::bind((GUEST, 80)).await.expect("the guest listens");
    for daemon in [&first, &second] {
        let target = "/v1/vms/web/tunnel?port=80";
        let mut response = daemon.open(Method::GET, target, &UPGRADE, Bytes::new()).await.expect("an answer");
        assert_eq!(response.status(), 101, "through {}", daemon.name);
        let mut client =
            TokioIo::new(hyper::upgrade::on(&mut response).await.expect("the connection is ours"));
        let (mut served, _) = guest.accept().await.expect("a connection");
        client.write_all(b"ping").await.expect("sent");
        client.shutdown().await.expect("the end is sent");
        let mut asked = String::new();
        served.read_to_string(&mut asked).await.expect("the guest reads to the end");
        served.write_all(b"pong").await.expect("answered");
        drop(served);
        let mut answer = String::new();
        client.read_to_string(&mut answer).await.expect("the answer comes after the end of the question");
        assert_eq!((asked.as_str(), answer.as_str()), ("ping", "pong"), "through {}", daemon.name);
    }

    let (code, why) = refused(&second, "/v1/vms/web/tunnel?port=81").await;
    assert_eq!(
        (code, why.as_str()),
        (json!("guest_unreachable"), "no process listens on port 81 of `web` (10.178.1.10)")
    );
    let (code, why) = refused(&second, "/v1/vms/alone/tunnel?port=80").await;
    assert_eq!((code, why.as_str()), (json!("wrong_state"), "VM `alone` has no network interface"));
    assert_eq!(refused(&first, "/v1/vms/web/tunnel?port=0").await.0, "invalid_query");
    first.post("/v1/vms/web/stop", json!({"force": true})).await.expect(202);
    first.until_status("web", "SHUTOFF").await;
    let (code, why) = refused(&second, "/v1/vms/web/tunnel?port=80").await;
    assert_eq!((code, why.as_str()), (json!("wrong_state"), "VM `web` is off"));
}
