//! Rolling reboots of three nodes. No client waits for them, and the tests play the part of the hosts.

use holm_testing::skip;
use serde_json::{Value, json};

use crate::daemon::Daemon;

const REBOOT: &str = "/v1/cluster/reboot";
const ALL: &[&str] = &["n1", "n2", "n3"];

pub fn skipped(test: &str) -> bool {
    let is_root = nix::unistd::geteuid().is_root();
    if !is_root {
        skip(test, "needs root to give a host its boot id");
    }
    !is_root
}

async fn until_ended(daemon: &Daemon) -> Value {
    let ended =
        async |daemon: &Daemon| Some(daemon.get(REBOOT).await.json).filter(|run| run["state"] != "running");
    daemon.until("the rolling reboot has ended", ended).await
}

/// Waits until the reboot command of a node that is not in `rebooted` has run, and returns that node's index.
async fn next_reboot(nodes: &[Daemon], rebooted: &[usize]) -> usize {
    let has_run = async |daemon: &Daemon| {
        let run = daemon.get(REBOOT).await.json;
        assert_eq!(run["state"], "running", "{run}");
        (0..nodes.len()).find(|at| !rebooted.contains(at) && nodes[*at].reboots() > 0)
    };
    nodes[(rebooted.last().unwrap_or(&0) + 1) % 3].until("a node reboots", has_run).await
}

async fn leader(daemon: &Daemon) -> Value {
    daemon.get("/v1/cluster").await.json["leader"]["name"].clone()
}

async fn refusal(daemon: &Daemon, body: Value) -> Value {
    daemon.post(REBOOT, body).await.expect(409).json["message_code"].clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_reboot_in_turn_and_the_vm_returns() {
    if skipped("nodes_reboot_in_turn_and_the_vm_returns") {
        return;
    }
    let mut nodes = Daemon::three_rebootable(ALL).await;
    for node in ["n1", "n3"] {
        nodes[0].patch(&format!("/v1/nodes/{node}"), json!({"enabled": false})).await.expect(200);
    }
    nodes[0].post("/v1/vms", json!({"name": "web", "flavor": "tiny", "image": "guest"})).await.expect(202);
    let before = nodes[0].until_status("web", "ACTIVE").await;
    let body = json!({"return_vms": true, "settle_s": 0, "max_pause_ms": 60_000});
    assert_eq!(refusal(&nodes[0], body.clone()).await, "reboot_vm_blocked");
    nodes[0].patch("/v1/nodes/n1", json!({"enabled": true})).await.expect(200);

    let plan = nodes[0].post(&format!("{REBOOT}?dry_run=true"), body.clone()).await.expect(200).json;
    assert_eq!(plan["nodes"][2]["name"], leader(&nodes[0]).await);
    nodes[0].get(REBOOT).await.expect(404);
    nodes[0].post(REBOOT, body).await.expect(202);
    let mut order = Vec::new();
    while order.len() < 3 {
        let at = next_reboot(&nodes, &order).await;
        let (name, other) = (json!(nodes[at].name), &nodes[(at + 1) % 3]);
        assert_ne!(leader(other).await, name, "the leader reboots");
        assert_ne!(other.get("/v1/vms/web").await.json["node"], name, "the VM's node reboots");
        assert_eq!(other.get("/v1/cluster").await.json["reboot"]["node"], name);
        nodes[at].kill();
        nodes[at].boot();
        order.push(at);
    }

    let any = &nodes[order[0]];
    let run = until_ended(any).await;
    assert_eq!(run["state"], "succeeded", "{run}");
    assert_eq!(nodes.iter().map(Daemon::reboots).collect::<Vec<_>>(), [1, 1, 1]);
    let after = any.until_status("web", "ACTIVE").await;
    assert_eq!((&after["node"], &after["run"]), (&json!("n2"), &before["run"]));
    for (name, enabled) in [("n1", true), ("n2", true), ("n3", false)] {
        let node = any.get(&format!("/v1/nodes/{name}")).await.json;
        assert_eq!((&node["enabled"], &node["maintenance"]), (&json!(enabled), &Value::Null), "{name}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_stays_away_stops_the_run_until_it_is_resumed() {
    if skipped("a_node_that_stays_away_stops_the_run_until_it_is_resumed") {
        return;
    }
    let mut nodes = Daemon::three_rebootable(ALL).await;
    let body = json!({"nodes": ["n2", "n3"], "settle_s": 0});
    nodes[0].post(REBOOT, body).await.expect(202);
    let away = next_reboot(&nodes, &[]).await;
    // The short limit applies only to the reboot, because the earlier steps can be slow on a busy machine.
    nodes[0].delete(REBOOT).await.expect(200);
    nodes[0].post(REBOOT, json!({"resume": true, "node_timeout_s": 1})).await.expect(202);
    nodes[away].kill();
    let (name, other) = (nodes[away].name.clone(), 3 - away);

    let run = until_ended(&nodes[0]).await;
    assert_eq!(
        (&run["state"], &run["message_code"]),
        (&json!("failed"), &json!("reboot_timed_out")),
        "{run}"
    );
    let left = format!(
        "Node {name} accepted the request to reboot, has not reported a new boot, and is in maintenance"
    );
    assert!(run["message"].as_str().is_some_and(|message| message.ends_with(&left)), "{run}");
    let is_down = async |first: &Daemon| {
        (first.get(&format!("/v1/nodes/{name}")).await.json["up"] == false).then_some(())
    };
    nodes[0].until("the node is down", is_down).await;
    assert_eq!(refusal(&nodes[0], json!({"nodes": [nodes[other].name]})).await, "reboot_voter_down");
    assert_eq!(refusal(&nodes[0], json!({"resume": true})).await, "reboot_node_down");
    assert_eq!(nodes[other].reboots(), 0);

    nodes[away].boot();
    let resume = json!({"resume": true, "node_timeout_s": 600});
    let has_booted = async |first: &Daemon| {
        let message = first.get(REBOOT).await.json["message"].clone();
        message.as_str()?.contains("has rebooted").then_some(())
    };
    nodes[0].until("the node has reported its boot", has_booted).await;
    nodes[0].post(REBOOT, resume).await.expect(202);
    assert_eq!(next_reboot(&nodes, &[away]).await, other);
    assert_eq!(nodes[away].reboots(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_command_runs_once_per_request_and_its_failure_is_reported() {
    let mut nodes = Daemon::three_rebootable(&["n2"]).await;
    let all = nodes[0].post(REBOOT, json!({})).await.expect(409).json;
    assert!(
        all["detail"].as_str().is_some_and(|it| it.contains("`n1` does not") && it.contains("`n3` does not")),
        "{all}"
    );
    for (body, field) in [
        (json!({"nodes": []}), "nodes"),
        (json!({"nodes": ["n9"]}), "nodes"),
        (json!({"nodes": ["n2", "n2"]}), "nodes"),
        (json!({"nodes": ["n2"], "resume": true}), "nodes"),
        (json!({"nodes": ["n2"], "node_timeout_s": 0}), "node_timeout_s"),
        (json!({"nodes": ["n2"], "settle_s": 86_401}), "settle_s"),
        (json!({"nodes": ["n2"], "max_pause_ms": 0}), "max_pause_ms"),
    ] {
        assert_eq!(nodes[0].post(REBOOT, body.clone()).await.expect(422).json["field"], field, "{body}");
    }

    nodes[0].post(REBOOT, json!({"nodes": ["n2"]})).await.expect(202);
    next_reboot(&nodes, &[]).await;
    assert_eq!(refusal(&nodes[0], json!({"nodes": ["n2"]})).await, "reboot_running");
    // The daemon finds the same request in the same boot.
    nodes[1].kill();
    nodes[1].restart().await;
    let cancelled = nodes[1].delete(REBOOT).await.expect(200).json;
    assert_eq!(
        (&cancelled["state"], &cancelled["nodes"][0]["step"]),
        (&json!("cancelled"), &json!("rebooting"))
    );
    assert_eq!(nodes[1].reboots(), 1);
    assert_eq!(refusal(&nodes[0], json!({"nodes": ["n2"]})).await, "reboot_still_expected");
    assert!(cancelled["next_step"].as_str().is_some_and(|hint| hint.ends_with("--resume`")), "{cancelled}");

    let resumed = nodes[0].post(REBOOT, json!({"resume": true, "node_timeout_s": 1})).await.expect(202).json;
    assert_eq!(resumed["nodes"][0]["step"], "rebooting");
    assert_eq!(until_ended(&nodes[0]).await["message_code"], "reboot_timed_out");
    assert_eq!(refusal(&nodes[0], json!({"nodes": ["n2"]})).await, "reboot_left_maintenance");

    nodes[1].break_reboot_command();
    nodes[0].post(REBOOT, json!({"resume": true, "node_timeout_s": 600})).await.expect(202);
    let run = until_ended(&nodes[0]).await;
    let failure = "the reboot command of node `n2` failed: sh exited with status 4: Access denied";
    assert!(run["message"].as_str().is_some_and(|message| message.contains(failure)), "{run}");
    assert_eq!(nodes.iter().map(Daemon::reboots).collect::<Vec<_>>(), [0, 2, 0]);
}
