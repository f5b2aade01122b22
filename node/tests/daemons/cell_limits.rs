//! Callers on a top that are limited to cells by their labels.

use http_body_util::BodyExt;
use hyper::Method;
use serde_json::{Value, json};
use tokio::io::AsyncReadExt;

use crate::access::Person;
use crate::cells::{top_with_cells, vm};
use crate::daemon::{Daemon, PATIENCE};
use crate::image_rights::{download, import};

fn token(name: &str, role: &str, region: &str) -> Value {
    json!({"name": name, "role": role, "cells": [{"key": "region", "operator": "In", "values": [region]}]})
}

async fn label(top: &Daemon, cell: &str, region: &str) {
    top.patch(&format!("/v1/cells/{cell}/labels"), json!({"labels": {"region": region}})).await.expect(200);
}

/// A top with `berlin` in the north and `munich` in the south, and an administrator of the north.
async fn regions() -> (Daemon, Vec<Daemon>, Person) {
    let (top, cells) = top_with_cells(&["berlin", "munich"]).await;
    label(&top, "berlin", "north").await;
    label(&top, "munich", "south").await;
    let nora = Person::new(&top, token("nora", "administrator", "north")).await;
    (top, cells, nora)
}

fn column<'a>(items: &'a Value, field: &str) -> Vec<&'a str> {
    items.as_array().unwrap().iter().map(|item| item[field].as_str().unwrap()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn caller_sees_and_changes_only_its_cells() {
    let (top, _cells, nora) = regions().await;
    let mut hidden = vec!["munich".to_owned()];
    for name in ["office@test", "safe@munich"] {
        let created = top.post("/v1/vms", vm(name)).await.expect(202);
        let id = created.json["id"].as_str().unwrap().to_owned();
        let waited = nora.get(&top, created.header("holm-wait")).await.expect(200).json;
        assert!(waited.to_string().contains("no record of the result"), "{waited}");
        for path in [format!("/v1/vms/{name}"), format!("/v1/vms/{id}"), format!("/v1/vms/{id}/log")] {
            nora.get(&top, &path).await.expect(404);
        }
        nora.ask(&top, Method::DELETE, &format!("/v1/vms/{id}"), Value::Null).await.expect(404);
        hidden.push(id);
    }
    for name in ["new@munich", "new@test"] {
        assert_eq!(nora.ask(&top, Method::POST, "/v1/vms", vm(name)).await.json["code"], "unknown_reference");
    }
    let plan = nora.ask(&top, Method::POST, "/v1/vms?dry_run=true", vm("safe")).await.expect(200).json;
    assert_eq!(column(&plan["cells"], "cell"), ["berlin"]);
    let own = nora.ask(&top, Method::POST, "/v1/vms", vm("safe")).await.expect(202).json["id"].clone();
    top.until_status("safe@berlin", "ACTIVE").await;
    assert_eq!(nora.get(&top, "/v1/vms/safe").await.expect(200).json["id"], own, "the name is not ambiguous");
    let moved = nora.ask(&top, Method::POST, "/v1/vms/safe/move", json!({"cell": "munich"})).await;
    assert_eq!(moved.json["code"], "unknown_reference");
    assert_eq!(nora.get(&top, "/v1/operations?cell=munich").await.json["code"], "invalid_query");
    assert!(nora.get(&top, "/v1/cells/munich/api/v1/vms").await.status.is_client_error());

    let events = "events?follow=false&limit=1000";
    for list in
        ["vms?all_projects=true", "usage/vms", "risks", "cells", "operations", "problems", "check", events]
    {
        let text = nora.get(&top, &format!("/v1/{list}")).await.expect(200).json.to_string();
        assert!(!hidden.iter().any(|word| text.contains(word)), "{list}: {text}");
    }
    let mut desk = token("desk", "support", "north");
    desk["project"] = json!("default");
    let cells = Person::new(&top, desk).await.get(&top, "/v1/cells").await.expect(200).json;
    assert_eq!(column(&cells["items"], "name"), ["berlin"]);

    nora.ask(&top, Method::DELETE, "/v1/vms/safe", Value::Null).await.expect(202);
    top.until("the event of the deleted VM is visible", async |top| {
        let listed = nora.get(top, &format!("/v1/{events}")).await.json;
        listed["items"].as_array()?.iter().any(|it| it["id"] == own && it["what"] == "deleted").then_some(())
    })
    .await;

    let headers = [("authorization", nora.0.as_str())];
    let stream = top.open(Method::GET, "/v1/events", &headers, "".into()).await.expect("an answer");
    assert_eq!(stream.status(), 200);
    label(&top, "berlin", "east").await;
    assert!(tokio::time::timeout(PATIENCE, stream.into_body().collect()).await.is_ok(), "the stream ends");
    nora.get(&top, "/v1/cells/berlin").await.expect(404);
}

#[tokio::test(flavor = "multi_thread")]
async fn rollouts_and_waiting_vms_stay_within_the_limit() {
    let (top, _cells, nora) = regions().await;
    let file =
        |name: &str| json!({"source": {"text": format!("version: 1\nname: {name}\n")}, "soak_s": 3600});
    top.post("/v1/rollouts", file("chain")).await.expect(201);
    assert_eq!(column(&nora.get(&top, "/v1/rollouts/1").await.expect(200).json["cells"], "cell"), ["berlin"]);
    for action in ["pause", "resume", "cancel", "undo", "undo-plan"] {
        nora.ask(&top, Method::POST, &format!("/v1/rollouts/1/{action}"), json!({})).await.expect(403);
    }
    top.post("/v1/rollouts/1/pause", json!({})).await.expect(200);
    nora.ask(&top, Method::POST, "/v1/rollouts", file("chain")).await.expect(403);
    for (field, value, code) in
        [("follow", json!(true), "forbidden"), ("cells", json!([{"cell": "munich"}]), "unknown_reference")]
    {
        let mut body = file("north");
        body[field] = value;
        assert_eq!(nora.ask(&top, Method::POST, "/v1/rollouts", body).await.json["code"], code);
    }
    nora.ask(&top, Method::POST, "/v1/rollouts", file("north")).await.expect(201);
    assert_eq!(column(&top.get("/v1/rollouts/2").await.json["cells"], "cell"), ["berlin"]);
    let sven = Person::new(&top, token("sven", "reader", "south")).await;
    assert_eq!(column(&sven.get(&top, "/v1/rollouts").await.json["items"], "id"), ["1"]);

    let plan = nora.ask(&top, Method::POST, "/v1/host-rollout-plan", json!({"reboot": "pending"})).await;
    assert_eq!(column(&plan.expect(200).json["cells"], "cell"), ["berlin"]);
    let foreign = json!({"reboot": "pending", "cells": [{"cell": "munich"}]});
    assert_eq!(
        nora.ask(&top, Method::POST, "/v1/host-rollouts", foreign).await.json["code"],
        "unknown_reference"
    );

    let huge = json!({"name": "huge", "image": "guest", "vcpus": 1, "memory_mib": 1 << 20, "disk_gib": 1});
    nora.ask(&top, Method::POST, "/v1/vms", huge).await.expect(202);
    top.delete("/v1/cells/berlin?confirm_cell_gone=true").await.expect(202);
    top.get("/v1/vms/huge").await.expect(404);
}

#[tokio::test(flavor = "multi_thread")]
async fn limited_administrator_cannot_reach_the_top_or_wider_tokens() {
    let top = Daemon::first().await;
    top.make_guest().await;
    top.post("/v1/vms", vm("office")).await.expect(202);
    let nora = Person::new(&top, token("nora", "administrator", "north")).await;
    for path in ["/v1/nodes", "/v1/volumes", "/v1/cluster/backup", "/v1/join-tokens"] {
        nora.get(&top, path).await.expect(403);
    }
    nora.ask(&top, Method::PATCH, "/v1/cells/berlin/labels", json!({"labels": {}})).await.expect(403);
    nora.ask(&top, Method::DELETE, "/v1/flavors/tiny", Value::Null).await.expect(403);
    nora.ask(&top, Method::POST, "/v1/vms/office/stop", json!({})).await.expect(404);
    assert_eq!(nora.ask(&top, Method::POST, "/v1/vms", vm("till")).await.json["field"], "cell");

    let headers = [("authorization", nora.0.as_str())];
    let metrics = top.open(Method::GET, "/metrics", &headers, "".into()).await.expect("an answer");
    let metrics = metrics.into_body().collect().await.unwrap().to_bytes();
    let metrics = String::from_utf8_lossy(&metrics);
    assert!(metrics.contains("holm_problems") && !metrics.contains("holm_node_up"), "{metrics}");

    for wider in [token("sven", "reader", "south"), json!({"name": "anna", "role": "reader"})] {
        let path = format!("/v1/access-tokens/{}", wider["name"].as_str().unwrap());
        nora.ask(&top, Method::POST, "/v1/access-tokens", wider.clone()).await.expect(403);
        top.post("/v1/access-tokens", wider).await.expect(201);
        nora.get(&top, &path).await.expect(404);
        nora.ask(&top, Method::DELETE, &path, Value::Null).await.expect(404);
    }
    nora.ask(&top, Method::POST, "/v1/access-tokens", token("desk", "support", "north")).await.expect(201);
    assert_eq!(column(&nora.get(&top, "/v1/access-tokens").await.json["items"], "name"), ["desk", "nora"]);
    nora.ask(&top, Method::DELETE, "/v1/access-tokens/desk", Value::Null).await.expect(202);
}

#[tokio::test(flavor = "multi_thread")]
async fn private_image_stays_on_the_top_until_it_is_pushed() {
    let (top, _cells, nora) = regions().await;
    let image = import(&top, "default", "name=server").await;
    let id = image["id"].as_str().unwrap();
    let push = async |cell: &str| {
        assert!(top.post("/v1/images/server/pushes", json!({"cells": [cell]})).await.status.is_success());
    };
    let copy = |image: &str| json!({"name": "copy", "image": image, "memory_mib": 64, "disk_gib": 1});
    push("munich").await;
    for reference in ["server", id] {
        nora.ask(&top, Method::POST, "/v1/vms", copy(reference)).await.expect(403);
        assert_eq!(download(&top, &nora.0, &json!(reference)).await, 404);
    }
    let file = json!({"source": {"text": "version: 1\nname: north\nimages:\n  - name: server\n    source: server.raw\n"}});
    nora.ask(&top, Method::POST, "/v1/rollouts", file).await.expect(403);
    for list in ["/v1/images?all_projects=true", "/v1/events?follow=false&limit=1000"] {
        assert!(!nora.get(&top, list).await.expect(200).json.to_string().contains(id), "{list}");
    }
    push("berlin").await;
    nora.ask(&top, Method::POST, "/v1/vms", copy("server")).await.expect(202);
    assert_eq!(download(&top, &nora.0, &image["id"]).await, 200, "the VM's backup needs it");
}

#[tokio::test(flavor = "multi_thread")]
async fn own_vm_reveals_nothing_of_the_top_and_its_consoles_end_with_the_label() {
    let (top, _cells, nora) = regions().await;
    for name in ["office@test", "till@berlin"] {
        top.post("/v1/vms", vm(name)).await.expect(202);
        top.until_status(name, "ACTIVE").await;
    }
    assert!(top.post("/v1/volumes", json!({"name": "payroll", "size_gib": 1})).await.status.is_success());
    let attached = nora.ask(&top, Method::POST, "/v1/vms/till/attach", json!({"volume": "payroll"})).await;
    assert_eq!(attached.json["code"], "unknown_reference");

    let headers =
        [("authorization", nora.0.as_str()), ("connection", "upgrade"), ("upgrade", "holm-console")];
    for path in ["/v1/vms/till/console", "/v1/cells/berlin/api/v1/vms/till/console"] {
        let mut response = top.open(Method::GET, path, &headers, "".into()).await.expect("an answer");
        assert_eq!(response.status(), 101, "{path}");
        let mut console = hyper_util::rt::TokioIo::new(hyper::upgrade::on(&mut response).await.unwrap());
        label(&top, "berlin", "east").await;
        let read = async { while console.read(&mut [0; 1024]).await.is_ok_and(|length| length > 0) {} };
        tokio::time::timeout(PATIENCE, read).await.expect("the console ends");
        label(&top, "berlin", "north").await;
    }
    let renamed = nora.ask(&top, Method::POST, "/v1/vms/till/rename", json!({"name": "office"})).await;
    assert!(renamed.status.is_success(), "{}", renamed.json);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: waits for timers or retries"]
async fn alerts_and_problems_name_only_the_own_cells() {
    let (top, mut cells, nora) = regions().await;
    let receiver = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/", receiver.local_addr().unwrap());
    top.post("/v1/alert-targets", json!({"name": "ops", "url": url})).await.expect(201);
    top.patch("/v1/alert-policy", json!({"delay_s": 0})).await.expect(200);
    cells.iter_mut().for_each(Daemon::kill);
    top.until("both cells have an alert", async |top| {
        let text = top.get("/v1/alerts").await.json.to_string();
        (text.contains("berlin") && text.contains("munich")).then_some(())
    })
    .await;
    for path in ["/v1/alerts", "/v1/problems", "/v1/check"] {
        let text = nora.get(&top, path).await.expect(200).json.to_string();
        assert!(text.contains("berlin") && !text.contains("munich"), "{path}: {text}");
    }
}
