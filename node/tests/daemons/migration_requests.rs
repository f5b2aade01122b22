//! The REST side of migrations: plans, refusals, repeated requests, and requests through a top.

use hyper::Method;
use serde_json::{Value, json};

use crate::cells::top_with_cells;
use crate::daemon::Daemon;

const MIGRATE: &str = "/v1/vms/web/migrate";

async fn create(daemon: &Daemon, body: Value) {
    let name = body["name"].as_str().expect("a VM has a name").to_owned();
    daemon.post("/v1/vms", body).await.expect(202);
    daemon.until_status(&name, "ACTIVE").await;
}

async fn finished(daemon: &Daemon, begun: &Value) -> Value {
    let path = format!("/v1/operations/{}", begun["id"].as_str().expect("an operation has an id"));
    let has_finished = async |daemon: &Daemon| {
        Some(daemon.get(&path).await.json).filter(|found| found["result"].is_object())
    };
    daemon.until("the migration has finished", has_finished).await
}

/// Waits until `node` has reported its inventory, and can take VMs.
pub async fn until_usable(daemon: &Daemon, node: &str) {
    let path = format!("/v1/nodes/{node}");
    let is_usable = async |daemon: &Daemon| {
        let node = daemon.get(&path).await.json;
        (node["up"] == true && node["inventory"]["VCPU"].is_object()).then_some(())
    };
    daemon.until("the node has reported", is_usable).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn impossible_migration_is_refused_before_it_begins() {
    let nodes = Daemon::three().await;
    let n1 = &nodes[0];
    for node in ["n1", "n2", "n3"] {
        let vcpus = json!({"total": if node == "n1" { 2 } else { 1 }, "reserved": 0, "allocation_ratio": 1});
        n1.patch(&format!("/v1/nodes/{node}"), json!({"inventory": {"VCPU": vcpus}})).await.expect(200);
    }
    let vm = |name, node| json!({"name": name, "flavor": "tiny", "image": "guest", "node": node});
    create(n1, vm("web", "n1")).await;
    n1.patch("/v1/vms/web", json!({"any_node": true})).await.expect(200);
    n1.patch("/v1/nodes/n3", json!({"enabled": false})).await.expect(200);
    let plan = nodes[2].post(&format!("{MIGRATE}?dry_run=true"), json!({})).await.expect(200).json;
    assert_eq!(plan["summary"], "VM web can migrate live from n1 to n2", "{plan}");
    assert_eq!(
        (&plan["cost"]["memory_bytes"], &plan["simulated"]),
        (&json!(16 << 20), &json!(true)),
        "{plan}"
    );

    // The failover VM can survive the loss of n1 only on n2.
    n1.patch("/v1/nodes/n2", json!({"enabled": false})).await.expect(200);
    create(n1, json!({"name": "ha", "flavor": "tiny", "image": "guest", "availability": "failover"})).await;
    let refused = n1.post(MIGRATE, json!({})).await.expect(409).json;
    let detail = refused["detail"].as_str().expect("a problem has a detail");
    assert!(
        detail.starts_with("VM `web` cannot migrate: ") && detail.contains("n2: ") && detail.contains("n3: "),
        "{refused}"
    );
    let explained = n1.get("/v1/vms/web/explain").await.expect(200).json["migration"].take();
    assert_eq!(
        (&explained["to"], &explained["obstacles"][1]["node"]),
        (&Value::Null, &json!("n3")),
        "{explained}"
    );

    n1.patch("/v1/nodes/n2", json!({"enabled": true})).await.expect(200);
    n1.put("/v1/scheduler", json!({"n_plus_one": "refuse"})).await.expect(200);
    let refused = n1.post(MIGRATE, json!({"node": "n2"})).await.expect(409).json;
    assert_eq!(refused["code"], "n_plus_one", "{refused}");

    let unchanged = n1.post(MIGRATE, json!({"node": "n1"})).await.expect(200).json;
    assert_eq!(unchanged["summary"], "VM web is already on n1");
    assert_eq!(n1.get("/v1/operations").await.json["items"], json!([]));
}

#[tokio::test(flavor = "multi_thread")]
async fn repeated_request_through_a_top_migrates_once() {
    let (top, cells) = top_with_cells(&["berlin"]).await;
    create(&top, json!({"name": "web", "flavor": "tiny", "image": "guest", "cell": "berlin"})).await;
    let _n2 = Daemon::joined("n2", &cells[0]).await;
    until_usable(&cells[0], "n2").await;
    let headers = [("content-type", "application/json"), ("idempotency-key", "migrate-web")];
    let request = async || {
        top.send(Method::POST, MIGRATE, &headers, r#"{"max_pause_ms": 60000}"#.into()).await.expect(202)
    };

    let begun = request().await.json;
    assert_eq!((&begun["kind"], &begun["cell"]), (&json!("migration"), &json!("berlin")), "{begun}");
    assert_eq!(request().await.json["id"], begun["id"]);
    let done = finished(&top, &begun).await;
    assert_eq!(done["state"], "succeeded", "{done}");
    assert_eq!(done["description"], "Migrate VM web live from n1 to n2");
    let repeated = request().await;
    assert_eq!((repeated.header("holm-duplicate"), &repeated.json["id"]), ("true", &begun["id"]));
    assert_eq!(cells[0].get("/v1/operations").await.json["items"].as_array().map(Vec::len), Some(1));
    top.until("the top lists the new node", async |top| {
        (top.get("/v1/vms").await.json["items"][0]["node"] == "n2").then_some(())
    })
    .await;
}
