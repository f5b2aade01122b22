//! The audit log and the idempotency window outlast a power cut and a client in a loop.

use hyper::Method;
use serde_json::{Value, json};

use crate::daemon::Daemon;
use crate::disk::{self, Disk};

/// The records of one kind of request, and the gaps.
async fn audited(daemon: &Daemon, what: &str) -> (Vec<Value>, Vec<Value>) {
    let log = daemon.get("/v1/audit?limit=1000").await.expect(200).json;
    let [mut records, gaps] = ["items", "gaps"].map(|field| log[field].as_array().expect("a list").clone());
    records.retain(|record| record["what"] == what);
    (records, gaps)
}

#[tokio::test]
async fn confirmed_deletion_is_audited_after_a_power_cut() {
    if disk::skipped("confirmed_deletion_is_audited_after_a_power_cut") {
        return;
    }
    disk::enter_namespace();
    let mut disk = None;
    let mut daemon = Daemon::first_on(|data_dir| disk = Some(Disk::with_journal(data_dir, 256))).await;
    let mut disk = disk.expect("it is mounted");
    daemon.post("/v1/projects", json!({"name": "shop"})).await.expect(201);
    daemon.delete("/v1/projects/shop").await.expect(202);
    daemon.kill();
    disk.cut_power();
    let mut daemon = daemon.again().await;
    assert_eq!(audited(&daemon, "DELETE /v1/projects/shop").await.0.len(), 1);
    daemon.kill();
    drop(disk);
}

#[tokio::test]
async fn only_an_unclean_end_is_a_gap() {
    let mut daemon = Daemon::first().await;
    daemon.stop();
    let mut daemon = daemon.again().await;
    assert_eq!(audited(&daemon, "").await.1, [Value::Null; 0]);
    daemon.kill();
    let mut daemon = daemon.again().await;
    let (_, gaps) = audited(&daemon, "").await;
    assert_eq!(gaps.iter().map(|gap| &gap["node"]).collect::<Vec<_>>(), ["n1"]);
    assert!(gaps[0]["message"].to_string().contains("did not stop cleanly"), "{gaps:?}");
    daemon.stop();
    assert_eq!(audited(&daemon.again().await, "").await.1, gaps);
}

#[tokio::test]
async fn loop_with_one_key_fills_neither_log() {
    const REPEATS: u64 = 100;
    let daemon = Daemon::first().await;
    daemon.make_guest().await;
    daemon.post("/v1/vms", json!({"name": "till", "flavor": "tiny", "image": "guest"})).await.expect(202);
    daemon.until_status("till", "ACTIVE").await;
    let revision = async || {
        let projects = daemon.get("/v1/projects").await.expect(200);
        projects.header("holm-revision").parse::<u64>().expect("a revision")
    };
    // Any node builds the first command from its own state, the leader the second, and apply refuses the third.
    for (method, path, body, status) in [
        (Method::POST, "/v1/projects", json!({"name": "shop"}), 201),
        (Method::POST, "/v1/vms/till/stop", json!({}), 202),
        (Method::POST, "/v1/flavors", json!({"name": "tiny", "vcpus": 1, "memory_mib": 64}), 409),
    ] {
        let before = revision().await;
        let headers = [("content-type", "application/json"), ("idempotency-key", path)];
        for _ in 0..REPEATS {
            daemon.send(method.clone(), path, &headers, body.to_string().into()).await.expect(status);
        }
        // The node also writes its own reports.
        let entries = revision().await - before;
        assert!(entries < REPEATS / 4, "{path}: {entries} log entries");
        let (mut records, gaps) = audited(&daemon, &format!("{method} {path}")).await;
        records.retain(|record| record["status"] == status);
        let requests: u64 = records.iter().map(|it| it["left_out"].as_u64().expect("a number") + 1).sum();
        assert!(records.len() < 15 && requests == REPEATS && gaps.is_empty(), "{records:#?} {gaps:?}");
    }
}
