//! Requests that would take a port, a subnet or an interface away from the nodes are refused.

use std::process::Command;

use holm_testing::{skip, skips_without};
use hyper::Method;
use nix::sched::{CloneFlags, unshare};
use serde_json::{Value, json};

use crate::conditions::ip;
use crate::daemon::{Daemon, HttpResponse};
use crate::disk;

/// The `Authorization` of an operator of the project `default`.
async fn operator(daemon: &Daemon) -> String {
    let token = json!({"name": "ops", "role": "operator", "project": "default"});
    let token = daemon.post("/v1/access-tokens", token).await.expect(201).json["token"].clone();
    format!("Bearer {}", token.as_str().expect("a token"))
}

async fn ask(daemon: &Daemon, token: &str, method: Method, path: &str, body: Value) -> HttpResponse {
    let headers = [("authorization", token), ("content-type", "application/json")];
    daemon.send(method, path, &headers, body.to_string().into()).await
}

fn vm(port: &str) -> Value {
    json!({"name": "web", "flavor": "tiny", "image": "guest", "publish": [port]})
}

fn with(mut body: Value, field: &str, value: impl Into<Value>) -> Value {
    body[field] = value.into();
    body
}

/// The first node of a cluster, with the peer port 7999 instead of the usual one.
async fn node_on_port_7999() -> Daemon {
    let mut daemon = Daemon::first().await;
    let peer = format!("{}:7999", daemon.peer.rsplit_once(':').expect("a port").0);
    daemon.stop();
    daemon.say(&["set-address", "--peer-listen", &peer]).expect("the address can be changed");
    daemon.restart().await;
    let is_recorded =
        async |daemon: &Daemon| (daemon.get("/v1/nodes/n1").await.json["peer_addr"] == peer).then_some(());
    daemon.until("the new address is recorded", is_recorded).await;
    daemon
}

#[tokio::test(flavor = "multi_thread")]
async fn only_an_insisting_administrator_publishes_the_ports_of_the_nodes() {
    let daemon = node_on_port_7999().await;
    daemon.make_guest().await;
    let ops = operator(&daemon).await;
    for port in ["22", "7460:80", "7461", "4789/udp", "7999"] {
        for body in [vm(port), with(vm(port), "count", 2)] {
            let refused = daemon.post("/v1/vms", body).await.expect(422).json;
            assert_eq!(refused["field"], "publish", "{port}");
        }
    }
    let insisting = with(vm("22"), "allow_reserved_ports", true);
    ask(&daemon, &ops, Method::POST, "/v1/vms", insisting.clone()).await.expect(403);
    daemon.post("/v1/vms", insisting).await.expect(202);

    let path = "/v1/vms/web/networks";
    let set = |ports: Value| json!({"networks": [{"network": "default"}], "publish": ports});
    for (method, body) in
        [(Method::PUT, set(json!(["22", "7460"]))), (Method::PATCH, json!({"publish_add": ["7460"]}))]
    {
        ask(&daemon, &ops, method.clone(), path, body.clone()).await.expect(422);
        ask(&daemon, &ops, method, path, with(body, "allow_reserved_ports", true)).await.expect(403);
    }
    let added = json!({"publish_add": ["22/udp", "4789", "2222:22"]});
    ask(&daemon, &ops, Method::PATCH, path, added).await.expect(200);
    let changed = ask(&daemon, &ops, Method::PUT, path, set(json!(["22", "4789"]))).await.expect(200).json;
    assert_eq!(
        changed["ports"][0]["publish"],
        json!(["22:22", "4789:4789"]),
        "a published port stays accepted"
    );
    assert_eq!(changed["closed_ports"], json!(["22:22/udp", "2222:22"]));
}

#[tokio::test(flavor = "multi_thread")]
async fn ports_of_the_nodes_are_reserved_in_cells_too() {
    let (top, cell) = (Daemon::first().await, node_on_port_7999().await);
    top.make_guest().await;
    let token =
        top.post("/v1/join-tokens", json!({"for_cells": true})).await.expect(201).json["token"].clone();
    cell.put("/v1/top", json!({"token": token, "name": "shop"})).await.expect(200);
    let ops = operator(&top).await;
    ask(&top, &ops, Method::POST, "/v1/vms", vm("22")).await.expect(422);
    let insisting = with(vm("22"), "allow_reserved_ports", true);
    ask(&top, &ops, Method::POST, "/v1/vms", insisting.clone()).await.expect(403);
    top.post("/v1/vms", insisting).await.expect(202);
    assert_eq!(top.until_status("web", "ACTIVE").await["ports"][0]["publish"], json!(["22:22"]));
    let of_cell = json!({"publish_add": ["7999"]});
    ask(&top, &ops, Method::PATCH, "/v1/vms/web/networks", of_cell).await.expect(422);

    let other = with(with(vm("7999"), "name", "other"), "on_no_host", "fail");
    ask(&top, &ops, Method::POST, "/v1/vms", other).await.expect(202);
    let failed = top.until_status("other", "ERROR").await.to_string();
    assert!(failed.contains("is reserved for the daemon of node `n1`"), "{failed}");
}

/// The second node sees the state file of a network manager, and the first node does not.
#[tokio::test]
async fn network_that_conflicts_with_any_host_is_refused() {
    let name = "network_that_conflicts_with_any_host_is_refused";
    if skips_without(name, &["ip"]) {
        return;
    }
    if !nix::unistd::geteuid().is_root() || unshare(CloneFlags::CLONE_NEWNET).is_err() {
        skip(name, "needs root and a network namespace");
        return;
    }
    let sh =
        |script: &str| assert!(Command::new("sh").args(["-ec", script]).status().expect("sh runs").success());
    ip("link set lo up");
    ip("link add lan0 index 77 type veth peer name lan1");
    ip("address add 10.87.3.4/24 dev lan0");
    disk::enter_namespace();
    sh("mount -t tmpfs none /run");
    let first = Daemon::first().await;
    disk::enter_namespace();
    sh("mount -t tmpfs none /run; mkdir -p /run/systemd/netif/links
        echo ADMIN_STATE=configured > /run/systemd/netif/links/77");
    let _second = Daemon::joined("n2", &first).await;
    let is_up = async |first: &Daemon| (first.get("/v1/nodes/n2").await.json["up"] == true).then_some(());
    first.until("the second node is up", is_up).await;

    let lan = json!({"name": "lan", "kind": "bridge", "device": "lan0"});
    let refused = first.post("/v1/networks", lan.clone()).await.expect(422).json;
    let detail = refused["detail"].as_str().expect("a detail");
    assert!(detail.starts_with("device: lan0 is managed by systemd-networkd on node `n2`. "), "{detail}");
    let interfaces = first.get("/v1/nodes/n2/interfaces").await.expect(200).json["items"].clone();
    let config = interfaces.as_array().into_iter().flatten().find_map(|item| item["bridge_config"].as_str());
    assert!(refused["hint"].as_str().expect("a hint").ends_with(config.expect("a configuration")));
    first.post("/v1/networks", with(with(lan.clone(), "name", "office"), "vlan", 5)).await.expect(201);
    first.post("/v1/networks", with(lan, "force", true)).await.expect(201);
    let absent = json!({"name": "absent", "kind": "bridge", "device": "none0"});
    let warnings = first.post("/v1/networks", absent).await.expect(201).json["warnings"].to_string();
    assert!(warnings.contains("node `n2` has no interface none0"), "{warnings}");
    let range = json!({"name": "r", "kind": "bridge", "device": "lan1", "subnet": "10.87.3.0/24", "range": "10.87.3.2-10.87.3.9"});
    assert_eq!(first.post("/v1/networks", range).await.expect(422).json["field"], "range");

    let ops = operator(&first).await;
    let managed = json!({"device": "lan0"});
    ask(&first, &ops, Method::PATCH, "/v1/networks/absent", managed.clone()).await.expect(403);
    let refused = first.patch("/v1/networks/absent", managed).await.expect(422).json;
    assert!(refused["detail"].to_string().contains("lan0 is managed"), "{refused}");
    let range = json!({"subnet": "10.87.3.0/24", "range": "10.87.3.2-10.87.3.9"});
    assert_eq!(first.patch("/v1/networks/absent", range).await.expect(422).json["field"], "range");
    let own = json!({"name": "own", "subnet": "10.87.3.128/25"});
    let refused = ask(&first, &ops, Method::POST, "/v1/networks", own.clone()).await.expect(422).json;
    assert_eq!(
        refused["detail"],
        "subnet: 10.87.3.128/25 overlaps 10.87.3.0/24, a subnet that node `n1` uses itself"
    );
    ask(&first, &ops, Method::POST, "/v1/networks", with(own.clone(), "force", true)).await.expect(403);
    let chosen =
        ask(&first, &ops, Method::POST, "/v1/networks", json!({"name": "any"})).await.expect(201).json;
    assert_eq!(chosen["subnet"], "10.88.0.0/16");
    first.post("/v1/networks", with(own, "force", true)).await.expect(201);
}
