//! The history of a VM, in its cell and on its top.

use hyper::Method;
use serde_json::{Value, json};

use crate::cells::{top_with_cells, until_cell};
use crate::web_sessions::bearer;

fn actors(history: &Value) -> Vec<(&str, &str)> {
    let events = history["items"].as_array().unwrap().iter();
    events.map(|it| (it["what"].as_str().unwrap(), it["actor"].as_str().unwrap())).collect()
}

#[tokio::test]
async fn top_shows_the_history_of_the_cell_or_names_what_is_missing() {
    let (top, mut cells) = top_with_cells(&["berlin"]).await;
    let anna = bearer(&top, "anna", "operator").await;
    let as_anna = async |path: &str, body: Value| {
        let headers = [("authorization", anna.as_str()), ("content-type", "application/json")];
        top.send(Method::POST, path, &headers, body.to_string().into()).await.expect(202)
    };
    top.send(Method::POST, "/v1/images?kind=raw-disk&name=disk", &[], "disk".repeat(4096).into())
        .await
        .expect(201);
    let disk = json!({"total": 100, "reserved": 0, "allocation_ratio": 1});
    cells[0].patch("/v1/nodes/n1", json!({"inventory": {"DISK_GB": disk}})).await.expect(200);
    as_anna("/v1/vms", json!({"name": "till", "image": "disk", "memory_mib": 64, "disk_gib": 1})).await;
    top.until_status("till", "ACTIVE").await;
    as_anna("/v1/vms/till/stop", json!({"force": true})).await;
    top.until_status("till", "SHUTOFF").await;
    as_anna("/v1/vms/till/snapshots", json!({"name": "before"})).await;
    top.until("the snapshot has ended", async |top| {
        let history = top.get("/v1/vms/till/history").await.json;
        actors(&history)
            .iter()
            .any(|(what, _)| ["operation succeeded", "operation failed"].contains(what))
            .then_some(())
    })
    .await;
    let seen = async |top: &crate::daemon::Daemon| {
        top.get("/v1/events?follow=false&limit=1000").await.json.to_string().contains("shutoff").then_some(())
    };
    top.until("the top has the report", seen).await;

    let history = top.get("/v1/vms/till/history").await.expect(200).json;
    assert_eq!(history, cells[0].get("/v1/vms/till/history").await.expect(200).json);
    assert!(
        [("created", "anna"), ("stopping", "anna"), ("operation started", "anna")]
            .iter()
            .all(|it| actors(&history).contains(it)),
        "{history}"
    );
    assert_eq!(history["gaps"], json!([]));

    cells[0].kill();
    until_cell(&top, "berlin", false).await;
    let history = top.get("/v1/vms/till/history").await.expect(200).json;
    assert!(actors(&history).contains(&("shutoff", "(unknown)")), "{history}");
    assert!(history["gaps"][0].as_str().unwrap().starts_with("cell berlin is unreachable"), "{history}");
}
