//! `holm cluster reboot` against test servers, and against a development cluster.

use serde_json::{Value, json};

use crate::dev::Dev;
use crate::program::test_server::Act;
use crate::program::{cluster, cluster_that_counts, outcome};

const TIME: &str = "2026-11-30T12:00:00.000Z";

fn record(state: &str, message: &str) -> Value {
    json!({
        "id": 40, "state": state, "dry_run": false, "message": message, "message_code": null,
        "nodes": [{"name": "n1", "done": false, "step": "rebooting", "vms": 0}],
        "next_step": (state == "failed").then_some("run `holm cluster reboot --resume`"),
        "return_vms": false, "node_timeout_s": 60, "settle_s": 15, "actor": "admin", "started_at": TIME, "ended_at": null,
        "max_pause_ms": 2000, "revision": 41,
    })
}

/// A cluster with a member at `address`.
fn members(address: &str) -> Value {
    json!({
        "id": "00000000-0000-0000-0000-000000000001", "name": "test", "created_at": TIME, "version": 6, "leader": null,
        "term": 1, "node": {"id": 1, "name": "n1"}, "applied_index": 9, "last_log_index": 9, "snapshot_index": 0, "revision": 7,
        "members": [{
            "id": 2, "name": "n2", "role": "voter", "up": true, "peer_addr": address, "api_addr": address, "silent_ms": null,
            "matched_index": null,
        }],
    })
}

#[tokio::test]
async fn the_wait_continues_on_another_node_and_ends_with_the_result() {
    for (state, code, stdout, last_lines) in [
        ("succeeded", 0, "the end\n", ""),
        ("failed", 1, "", "error: the end\n  hint: run `holm cluster reboot --resume`\n"),
    ] {
        let (_second, other) = cluster(move |_| Act::json(200, &record(state, "the end"))).await;
        let (_first, endpoint) = cluster_that_counts(move |before, got| match before {
            0 => Act::json(200, &members(&other)),
            1 if got.body == r#"{"nodes":["n1"],"node_timeout_s":60}"# => {
                Act::json(202, &record("running", "n1: rebooting"))
            }
            _ => Act::Close,
        })
        .await;
        let shown =
            outcome(&["--endpoint", &endpoint, "cluster", "reboot", "n1", "--node-timeout", "1m"]).await;
        assert_eq!(shown, (code, stdout.to_owned(), format!("[1/1] n1: rebooting\n{last_lines}")));
    }
}

#[tokio::test]
async fn options_of_a_resumed_run_are_sent() {
    let (_second, other) = cluster(|_| Act::Close).await;
    let (_first, endpoint) = cluster_that_counts(move |before, got| match before {
        0 => Act::json(200, &members(&other)),
        1 if got.body == r#"{"resume":true,"return_vms":false,"max_pause_ms":30000}"# => {
            Act::json(202, &record("succeeded", "the end"))
        }
        _ => Act::Close,
    })
    .await;
    let line =
        ["--endpoint", &endpoint, "cluster", "reboot", "--resume", "--no-return-vms", "--max-pause", "30s"];
    assert_eq!(outcome(&line).await, (0, "the end\n".to_owned(), String::new()));
}

#[test]
fn a_development_cluster_refuses_whatever_its_settings_say() {
    let Some(dev) = Dev::new() else { return };
    let up = ["dev", "up", "--nodes", "1", "--hypervisor", "simulated"];
    dev.good(&up);
    dev.good(&["dev", "down", "--keep"]);
    let file = std::path::Path::new(dev.nodes()[0]["data_dir"].as_str().expect("a node has a directory"))
        .join("holmd.toml");
    let settings = std::fs::read_to_string(&file).expect("the node has settings");
    std::fs::write(&file, settings + "\n[reboot]\nenabled = true\ncommand = ['true']\n")
        .expect("they can be written");
    assert!(dev.holm_with(&up, &[("HOLMD_DEVELOPMENT", "false")]).status.success());
    let errors = dev.bad(&["cluster", "reboot"]);
    assert!(errors.starts_with("error: a development cluster never reboots its host\n"), "{errors}");
}
