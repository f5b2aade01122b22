//! A real guest on a network, under a daemon that is killed repeatedly, in a network namespace of their own.

use std::process::Command;
use std::time::Duration;

use holm_testing::skip;
use holm_vmm::test_guest;
use hyper::Method;
use nix::sched::{CloneFlags, unshare};
use serde_json::json;

use crate::conditions::{ip, missing};
use crate::daemon::Daemon;
use crate::disk;

/// Names of interfaces on this host with this prefix, or all.
pub fn interfaces(prefix: &str) -> Vec<String> {
    let output = Command::new("ip").args(["-o", "link"]).output().expect("ip runs");
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    let names = text.lines().filter_map(|line| line.split([':', '@']).nth(1));
    names.map(str::trim).filter(|name| name.starts_with(prefix)).map(str::to_owned).collect()
}

#[tokio::test]
async fn every_guest_has_its_network_however_often_the_daemon_is_killed() {
    let name = "every_guest_has_its_network_however_often_the_daemon_is_killed";
    if let Some(why) = missing() {
        skip(name, why);
        return;
    }
    disk::enter_namespace();
    unshare(CloneFlags::CLONE_NEWNET).expect("root may have a network of its own");
    ip("link set lo up");
    let scratch = tempfile::tempdir().expect("temporary directory");
    let mut daemon = Daemon::first_real(&scratch.path().join("holmd"), |_| {}).await;
    let tiny = json!({"name": "tiny", "vcpus": 1, "memory_mib": 16, "disk_gib": 0});
    daemon.post("/v1/flavors", tiny).await.expect(201);
    let roomy = json!({"inventory": {"VCPU": {"total": 64, "allocation_ratio": 1}}});
    daemon.patch("/v1/nodes/n1", roomy).await.expect(200);
    let kernel = test_guest::elf(test_guest::Variant::Banner);
    daemon.send(Method::POST, "/v1/images?name=guest&kind=kernel", &[], kernel.into()).await.expect(201);

    let names: Vec<String> = (0..6).map(|n| format!("vm{n}")).collect();
    for (n, vm) in (0..).zip(&names) {
        let body = json!({"name": vm, "flavor": "tiny", "image": "guest"});
        daemon.post("/v1/vms", body).await.expect(202);
        // Each kill hits another step of the start.
        tokio::time::sleep(Duration::from_millis(n * 25)).await;
        daemon.kill();
        daemon = daemon.again().await;
        let record = daemon.until_status(vm, "ACTIVE").await;
        assert!(record["fault"].is_null(), "{record}");
        assert_eq!(record["ports"][0]["network"], "default", "{record}");
    }
    assert_eq!((interfaces("ht").len(), interfaces("holm").len()), (6, 1), "{:?}", interfaces(""));

    for vm in &names {
        daemon.delete(&format!("/v1/vms/{vm}")).await.expect(202);
    }
    daemon.kill();
    let daemon = daemon.again().await;
    let none = async |_: &Daemon| (interfaces("h").is_empty()).then_some(());
    daemon.until("no interface of Holm's is left", none).await;
}

/// Waits until the node names `cause` for a missing network, or until it misses none.
async fn until_cause(daemon: &Daemon, cause: Option<&str>) {
    let is_reported = async |daemon: &Daemon| {
        let conditions = daemon.get("/v1/nodes/n1").await.json["conditions"].to_string();
        cause.map_or(!conditions.contains("NetworkMissing"), |cause| conditions.contains(cause)).then_some(())
    };
    daemon.until(cause.unwrap_or("the LAN is back"), is_reported).await;
}

#[tokio::test]
#[ignore = "slow: waits for timers or retries"]
async fn node_reports_each_fault_of_its_lan_and_reconnects_the_guest() {
    if let Some(why) = missing() {
        return skip("node_reports_each_fault_of_its_lan_and_reconnects_the_guest", why);
    }
    disk::enter_namespace();
    unshare(CloneFlags::CLONE_NEWNET).expect("root may have a network of its own");
    ip("link set lo up");
    ip("link add br0 up type bridge");
    ip("link add lan0 up master br0 type veth peer name switch0");
    ip("link set switch0 up");
    let scratch = tempfile::tempdir().expect("temporary directory");
    let daemon = Daemon::first_real(&scratch.path().join("holmd"), |_| {}).await;
    daemon.make_guest().await;
    daemon.post("/v1/networks", json!({"name": "lan", "kind": "bridge", "device": "br0"})).await.expect(201);
    let vm = json!({"name": "till", "flavor": "tiny", "image": "guest", "networks": [{"network": "lan"}]});
    daemon.post("/v1/vms", vm).await.expect(202);
    daemon.until_status("till", "ACTIVE").await;

    ip("link delete br0");
    until_cause(&daemon, Some("no interface br0")).await;
    daemon.post("/v1/vms/till/stop", json!({"force": true})).await.expect(202);
    daemon.until_status("till", "SHUTOFF").await;
    let tap = interfaces("ht").remove(0);
    daemon.post("/v1/vms/till/start", json!({})).await.expect(202);
    let shown = daemon.until_status("till", "ACTIVE").await;
    for text in [&shown["warnings"][0], &shown["fault"]["message"]] {
        assert!(text.to_string().contains("VM till is not connected to network `lan`"), "{shown}");
    }
    for (event, cause) in [
        ("link add br0 type bridge", Some("br0 is down")),
        ("link set br0 up", Some("br0 has no uplink port")),
        ("link set lan0 master br0", None),
        ("link add container0 up master br0 type veth peer name inside0", Some("container0 has no carrier")),
        ("link set inside0 up", None),
        ("link set switch0 down", Some("lan0 has no carrier")),
        ("link set switch0 up", None),
    ] {
        ip(event);
        until_cause(&daemon, cause).await;
    }
    let shown = Command::new("ip").args(["link", "show", &tap]).output().expect("ip runs").stdout;
    let shown = String::from_utf8_lossy(&shown);
    assert!(shown.contains("master br0") && shown.contains("LOWER_UP"), "{shown}");

    ip(&format!("link delete {tap}"));
    until_cause(&daemon, Some("VM till has lost a network interface")).await;
    daemon.delete("/v1/vms/till").await.expect(202);
    daemon.until("the tap is gone", async |_: &Daemon| interfaces("ht").is_empty().then_some(())).await;
}
