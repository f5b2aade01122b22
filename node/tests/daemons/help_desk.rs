//! The role support restores from a cell's trash through the top.

use hyper::Method;
use serde_json::{Value, json};

use crate::access::Person;
use crate::cells::{join, listed, top_with_cells, until_listed};
use crate::daemon::Daemon;
use crate::snapshots::{assert_succeeded, perform};

const BERLIN: &str = "/v1/cells/berlin/api/v1";
const RESTORE: &str = "/v1/cells/berlin/api/v1/trash/till/restore";

async fn create(top: &Daemon, name: &str) {
    top.post("/v1/vms", json!({"name": name, "image": "guest", "memory_mib": 64, "disk_gib": 1}))
        .await
        .expect(202);
    until_listed(top, &[listed(name, "berlin", "ACTIVE")]).await;
}

async fn delete(top: &Daemon, name: &str) {
    top.delete(&format!("/v1/vms/{name}")).await.expect(202);
    until_listed(top, &[]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn vm_of_the_top_returns_within_the_quota_of_the_top() {
    let (top, cells) = top_with_cells(&["berlin"]).await;
    top.put("/v1/quotas/default", json!({"limits": {"VMS": 1}})).await.expect(200);
    let desk = Person::new(&top, json!({"name": "desk", "role": "support", "project": "default"})).await;
    let restore = async |body: Value| desk.ask(&top, Method::POST, RESTORE, body).await;
    create(&top, "till").await;
    assert_succeeded(&perform(&cells[0], "/v1/vms/till/snapshots", json!({})).await);
    delete(&top, "till").await;

    // Only the top can claim a reservation.
    let items = cells[0].get("/v1/trash").await.expect(200).json;
    let claim = [
        ("holm-reserved-item", items["items"][0]["id"].as_str().unwrap()),
        ("content-type", "application/json"),
    ];
    let refused = cells[0].send(Method::POST, "/v1/trash/till/restore", &claim, "{}".into()).await.json;
    assert!(refused.to_string().contains("quota lend"), "{refused}");

    // A refused restore leaves the quota to another VM.
    assert!(restore(json!({"name": "no name"})).await.status.is_client_error());
    create(&top, "other").await;
    assert_eq!(restore(json!({})).await.json["code"], "quota_exceeded");
    delete(&top, "other").await;

    for _ in 0..2 {
        restore(json!({})).await.expect(202);
        until_listed(&top, &[listed("till", "berlin", "ACTIVE")]).await;
        cells[0].get("/v1/vms/till/snapshots/snap-1").await.expect(200);
        delete(&top, "till").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn top_checks_the_rights_that_a_released_cell_does_not_know() {
    let Some(released) = holm_testing::released::folder_of("0.5.0", "a cell of 0.5.0") else { return };
    let (top, _) = top_with_cells(&[]).await;
    let nodes = Daemon::three_of(&released.join("holmd")).await;
    join(&nodes[0], &top, "berlin").await;
    let desk = Person::new(&top, json!({"name": "desk", "role": "support"})).await;
    assert_eq!(desk.get(&top, &format!("{BERLIN}/whoami")).await.json["effective_role"], "support");

    create(&top, "till").await;
    desk.ask(&top, Method::POST, "/v1/vms/till/snapshots", json!({})).await.expect(403);
    delete(&top, "till").await;
    for body in [json!({"replace_disk": true}), json!({"image": "guest"}), json!({"name": "copy"})] {
        desk.ask(&top, Method::POST, RESTORE, body).await.expect(403);
    }
    desk.ask(&top, Method::POST, RESTORE, json!({})).await.expect(202);
    until_listed(&top, &[listed("till", "berlin", "ACTIVE")]).await;
    for start in ["/v1/vms/till/start", &format!("{BERLIN}/vms/till/start")] {
        desk.ask(&top, Method::POST, "/v1/vms/till/stop", json!({"force": true})).await.expect(202);
        until_listed(&top, &[listed("till", "berlin", "SHUTOFF")]).await;
        desk.ask(&top, Method::POST, start, json!({})).await.expect(202);
        until_listed(&top, &[listed("till", "berlin", "ACTIVE")]).await;
    }
    desk.ask(&top, Method::POST, "/v1/vms/till/reboot", json!({"hard": true})).await.expect(202);

    let import = format!("{BERLIN}/images?kind=raw-disk&name=server");
    top.send(Method::POST, &import, &[], vec![7_u8; 8192].into()).await.expect(201);
    let data = |image: &str| format!("{BERLIN}/images/{image}/data");
    desk.get(&top, &data("guest")).await.expect(200);
    desk.get(&top, &data("server")).await.expect(403);
    top.get(&data("server")).await.expect(200);
}
