//! Renames, tags, descriptions, protection and the search by address, in one cluster and through a top.

use hyper::Method;
use serde_json::{Value, json};

use crate::cells::{list, listed, top_with_cells, until_cell, until_listed, vm};
use crate::daemon::Daemon;

async fn alone() -> Daemon {
    let daemon = Daemon::first().await;
    daemon.make_guest().await;
    daemon
}

/// Creates a VM with the fields `more`, and waits until it runs.
async fn create(daemon: &Daemon, name: &str, more: Value) -> Value {
    let mut body = vm(name);
    body.as_object_mut().expect("an object").extend(more.as_object().expect("an object").clone());
    daemon.post("/v1/vms", body).await.expect(202);
    daemon.until_status(name, "ACTIVE").await
}

async fn names(daemon: &Daemon, query: &str) -> Vec<String> {
    list(daemon, query).await.into_iter().map(|(name, ..)| name).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn rename_frees_the_old_name_and_keeps_the_guest() {
    let daemon = alone().await;
    let before = create(&daemon, "web", json!({})).await;
    create(&daemon, "db", json!({})).await;
    assert_eq!(
        daemon.post("/v1/vms/web/rename", json!({"name": "db"})).await.expect(409).json["code"],
        "name_taken"
    );
    assert_eq!(
        daemon.post("/v1/vms/web/rename", json!({"name": "a b"})).await.expect(422).json["field"],
        "name"
    );

    let headers = [("content-type", "application/json"), ("idempotency-key", "rename")];
    for _ in 0..2 {
        let body = json!({"name": "Shop_1"}).to_string().into();
        let after = daemon.send(Method::POST, "/v1/vms/web/rename", &headers, body).await.expect(200).json;
        for field in ["id", "run", "ports", "origin", "status"] {
            assert_eq!(after[field], before[field], "{field}");
        }
        assert_eq!(
            after["warnings"][0],
            "`Shop_1` cannot be a host name: the guest gets the host name `shop-1`"
        );
    }
    daemon.get("/v1/vms/web").await.expect(404);
    create(&daemon, "web", json!({})).await;
    assert_eq!(names(&daemon, "").await, ["Shop_1", "db", "web"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn list_finds_vms_by_tags_and_addresses() {
    let daemon = alone().await;
    let web =
        create(&daemon, "web", json!({"tags": ["site=köln", "prod", "prod"], "description": "<b>Shop</b>"}))
            .await;
    assert_eq!((&web["tags"], &web["description"]), (&json!(["prod", "site=köln"]), &json!("<b>Shop</b>")));
    create(&daemon, "db", json!({"tags": ["prod"]})).await;
    assert_eq!(names(&daemon, "?tag=prod").await, ["web", "db"]);
    assert_eq!(names(&daemon, "?tag=prod&tag=site%3Dk%C3%B6ln").await, ["web"]);

    let change =
        json!({"add_tags": ["test"], "remove_tags": ["prod"], "description": "", "restart_policy": "always"});
    let changed = daemon.patch("/v1/vms/web", change).await.expect(200).json;
    assert_eq!((&changed["tags"], &changed["description"]), (&json!(["site=köln", "test"]), &json!("")));
    assert_eq!(daemon.patch("/v1/vms/db", json!({"tags": []})).await.expect(200).json["tags"], json!([]));

    let address = |field: &str| web["ports"][0][field].as_str().expect("the VM has an address").to_owned();
    for address in [address("ip"), address("mac"), address("mac").to_uppercase().replace(':', "-")] {
        assert_eq!(names(&daemon, &format!("?address={address}")).await, ["web"], "{address}");
    }
    assert!(names(&daemon, "?address=192.0.2.1").await.is_empty());
    for (query, field) in [("address=web", "address"), ("tag=", "tag"), ("tag=a%20b", "tag")] {
        let refused = daemon.get(&format!("/v1/vms?{query}")).await.json;
        assert_eq!(
            (&refused["code"], &refused["field"]),
            (&json!("invalid_query"), &json!(field)),
            "{query}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn bad_metadata_changes_nothing() {
    let daemon = alone().await;
    create(&daemon, "web", json!({})).await;
    let many: Vec<_> = (0..33).map(|n| format!("t{n}")).collect();
    for (field, value) in [
        ("description", json!("two\nlines")),
        ("description", json!("\u{1b}[2J")),
        ("description", json!("a\u{202e}b")),
        ("description", json!("x".repeat(1025))),
        ("tags", json!([""])),
        ("tags", json!(["a,b"])),
        ("tags", json!(["x".repeat(64)])),
        ("tags", json!(many)),
    ] {
        let change = json!({field: value, "restart_policy": "always"});
        assert_eq!(daemon.patch("/v1/vms/web", change).await.expect(422).json["field"], field, "{value}");
        let mut new = vm("new");
        new[field] = value;
        assert_eq!(daemon.post("/v1/vms", new).await.expect(422).json["field"], field);
    }
    daemon.patch("/v1/vms/web", json!({"add_tags": ["a"], "remove_tags": ["a"]})).await.expect(422);
    let web = daemon.get("/v1/vms/web").await.json;
    assert_eq!((&web["tags"], &web["restart_policy"]), (&json!([]), &json!("on-failure")));
    assert_eq!(names(&daemon, "").await, ["web"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn protected_vm_keeps_its_record_and_its_disk() {
    let daemon = alone().await;
    create(&daemon, "web", json!({"protected": true, "disk_gib": 1})).await;
    daemon.post("/v1/vms/web/stop", json!({})).await.expect(202);
    let web = daemon.until_status("web", "SHUTOFF").await;
    assert!(!web["allowed_actions"].as_array().expect("a list").contains(&json!("delete")));
    let restore = json!({"source": web["id"], "taken_at": web["created_at"], "disk_sha256": "none"});
    for refused in [
        daemon.delete("/v1/vms/web").await,
        daemon.put("/v1/vms/web/restore", restore.clone()).await,
        daemon.send(Method::PUT, "/v1/vms/web/disk", &[("holm-sha256", "none")], "".into()).await,
    ] {
        assert_eq!(refused.expect(409).json["message_code"], "vm_protected");
    }
    daemon.patch("/v1/vms/web", json!({"protected": false})).await.expect(200);
    daemon.delete("/v1/vms/web").await.expect(202);

    // A VM that waits for the disk of its backup has no data to protect.
    let mut restored = vm("restored");
    (restored["protected"], restored["restore"]) = (json!(true), restore);
    daemon.post("/v1/vms", restored).await.expect(202);
    daemon.delete("/v1/vms/restored").await.expect(202);
}

#[tokio::test(flavor = "multi_thread")]
async fn top_follows_a_rename_and_moves_a_protected_vm_with_its_tags() {
    let (top, cells) = top_with_cells(&["berlin", "hamburg"]).await;
    let web = create(&top, "web", json!({"cell": "berlin", "tags": ["prod"], "description": "Shop"})).await;
    create(&top, "db", json!({"cell": "hamburg"})).await;
    let taken = top.post("/v1/vms/web/rename", json!({"name": "db"})).await.expect(409).json;
    assert_eq!(taken["code"], "name_taken");
    assert_eq!(names(&top, "?name=web@berlin").await, ["web"]);
    top.post("/v1/vms/default%2Fweb@berlin/rename", json!({"name": "shop"})).await.expect(200);
    until_listed(&top, &[listed("shop", "berlin", "ACTIVE"), listed("db", "hamburg", "ACTIVE")]).await;
    assert_eq!(names(&top, "?tag=prod").await, ["shop"]);
    let mac = web["ports"][0]["mac"].as_str().expect("the VM has an interface");
    assert_eq!(names(&top, &format!("?address={mac}")).await, ["shop"]);

    top.patch("/v1/vms/shop", json!({"protected": true})).await.expect(200);
    assert_eq!(top.delete("/v1/vms/shop").await.expect(409).json["message_code"], "vm_protected");
    top.post("/v1/vms/shop/move", json!({"cell": "hamburg"})).await.expect(202);
    until_listed(&top, &[listed("shop", "hamburg", "ACTIVE"), listed("db", "hamburg", "ACTIVE")]).await;
    let moved = cells[1].get("/v1/vms/shop").await.expect(200).json;
    assert_eq!(
        json!([moved["protected"], moved["tags"], moved["description"]]),
        json!([true, ["prod"], "Shop"])
    );
    cells[0].until("the original is gone", async |cell| names(cell, "").await.is_empty().then_some(())).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: waits for timers or retries"]
async fn protection_in_a_cell_cancels_a_deletion_that_the_top_has_queued() {
    let (mut top, mut cells) = top_with_cells(&["berlin"]).await;
    create(&top, "web", json!({})).await;
    until_listed(&top, &[listed("web", "berlin", "ACTIVE")]).await;
    cells[0].kill();
    until_cell(&top, "berlin", false).await;
    top.delete("/v1/vms/web?when_back=true").await.expect(202);
    top.kill();
    cells[0].restart().await;
    cells[0].patch("/v1/vms/web", json!({"protected": true})).await.expect(200);
    top.restart().await;
    until_listed(&top, &[listed("web", "berlin", "ACTIVE")]).await;

    cells[0].kill();
    until_cell(&top, "berlin", false).await;
    let refused = top.delete("/v1/vms/web?when_back=true").await.expect(409).json;
    assert_eq!(refused["message_code"], "vm_protected");
}
