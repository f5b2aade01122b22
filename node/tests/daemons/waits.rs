//! `Holm-Wait`, and workflows as operations.

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use hyper::Method;
use serde_json::{Value, json};

use crate::cells::{import_guest, listed, top_with_cells, until_listed};
use crate::daemon::{Daemon, HttpResponse};

pub fn path(response: HttpResponse) -> String {
    response.expect(202).header("holm-wait").to_owned()
}

pub async fn end(daemon: &Daemon, path: &str) -> Value {
    let ended = async |daemon: &Daemon| {
        let status = daemon.get(path).await.expect(200).json;
        (status["state"] != "running").then_some(status)
    };
    daemon.until("the work has ended", ended).await
}

async fn result(daemon: &Daemon, response: HttpResponse) -> Value {
    end(daemon, &path(response)).await["result"]["message"].clone()
}

fn web() -> Value {
    json!({"name": "web", "image": "guest", "memory_mib": 64})
}

#[tokio::test(flavor = "multi_thread")]
async fn workflows_keep_their_results_and_are_hidden_from_projects() {
    let daemon = Daemon::first().await;
    daemon.make_guest().await;
    let created = path(daemon.post("/v1/vms", web()).await);
    assert_eq!(end(&daemon, &created).await["result"]["message"], "The VM is ACTIVE");

    // The only node has no destination for its VM.
    let blocked = path(daemon.post("/v1/nodes/n1/drain", json!({"migrate": true})).await);
    assert_eq!(path(daemon.post("/v1/nodes/n1/drain", json!({})).await), blocked);
    assert_eq!(
        daemon.post(&format!("{blocked}/cancel"), json!({})).await.expect(200).json["state"],
        "cancelled"
    );
    daemon.get("/v1/nodes/n1/drain").await.expect(404);

    let headers = [("idempotency-key", "once"), ("content-type", "application/json")];
    let begin =
        || daemon.send(Method::PUT, "/v1/nodes/n1/maintenance", &headers, r#"{"pinned": "keep"}"#.into());
    let drain = path(begin().await);
    assert_eq!(end(&daemon, &drain).await["result"]["code"], "must_stay_on");
    let back = path(daemon.post("/v1/nodes/n1/return-vms", json!({})).await);
    assert_eq!(daemon.get("/v1/nodes/n1").await.json["enabled"], true);
    assert_eq!(path(begin().await), drain);
    for (operation, state) in [(&blocked, "cancelled"), (&drain, "failed"), (&back, "succeeded")] {
        assert_eq!(end(&daemon, operation).await["state"], state);
        daemon.post(&format!("{operation}/cancel"), json!({})).await.expect(409);
    }

    daemon.post("/v1/projects", json!({"name": "shop"})).await.expect(201);
    for (project, code) in [("default", "succeeded"), ("shop", "vm_deleted")] {
        let token = json!({"name": format!("of-{project}"), "role": "operator", "project": project});
        let token = daemon.post("/v1/access-tokens", token).await.expect(201).json;
        let bearer = format!("Bearer {}", token["token"].as_str().unwrap());
        let read = async |path: &str| {
            daemon.send(Method::GET, path, &[("authorization", &bearer)], Default::default()).await
        };
        assert_eq!(read("/v1/operations").await.json["items"], json!([]));
        read(&drain).await.expect(404);
        assert_eq!(read(&created).await.json["result"]["code"], code);
    }
    daemon.get("/v1/waits/nonsense").await.expect(404);

    let id = daemon.get("/v1/vms/web").await.json["id"].clone();
    let both = json!({"vms": ["00000000-0000-0000-0000-000000000001", id], "confirm_node_off": true});
    let refused = daemon.post("/v1/evacuations", both).await.expect(200).json["refused"].clone();
    assert_eq!(json!([refused[0]["code"], refused[1]["code"]]), json!(["not_found", "wrong_state"]));
}

#[tokio::test(flavor = "multi_thread")]
async fn top_waits_for_the_vm_of_a_cell() {
    let (top, cells) = top_with_cells(&["berlin"]).await;
    import_guest(&cells[0]).await;
    cells[0].post("/v1/vms", web()).await.expect(202);
    until_listed(&top, &[listed("web", "berlin", "ACTIVE")]).await;
    let stopped = top.post("/v1/vms/web/stop", json!({"force": true})).await;
    assert_eq!(result(&top, stopped).await, "The VM is SHUTOFF");
    let undone = top.post("/v1/vms/web/resize", json!({"memory_mib": 128})).await;
    let kept = top.post("/v1/vms/web/resize", json!({"memory_mib": 64})).await;
    assert_eq!(result(&top, undone).await, "A later request replaced this change");
    assert_eq!(result(&top, kept).await, "The VM is SHUTOFF");
    assert_eq!(result(&top, top.delete("/v1/vms/web").await).await, "The VM is deleted");
    top.get("/v1/vms/web").await.expect(404);
}

#[tokio::test(flavor = "multi_thread")]
async fn push_waits_for_its_own_cells_until_it_is_cancelled() {
    let (top, mut cells) = top_with_cells(&["berlin", "hamburg"]).await;
    cells[1].kill();
    let push = async |cell: &str, cancel: bool| {
        top.post("/v1/images/guest/pushes", json!({"cells": [cell], "cancel": cancel})).await
    };
    let away = path(push("hamburg", false).await);
    for cancel in [false, true] {
        assert_eq!(end(&top, &path(push("berlin", cancel).await)).await["state"], "succeeded");
    }
    assert_eq!(top.get(&away).await.json["state"], "running");
    push("hamburg", true).await.expect(202);
    assert_eq!(end(&top, &away).await["state"], "cancelled");
}

#[tokio::test(flavor = "multi_thread")]
async fn change_that_needs_a_restart_keeps_running_at_its_own_step() {
    let daemon = Daemon::first().await;
    daemon.make_guest().await;
    result(
        &daemon,
        daemon.post("/v1/vms", json!({"name": "web", "image": "guest", "memory_mib": 128})).await,
    )
    .await;
    let resize = path(daemon.post("/v1/vms/web/resize", json!({"memory_mib": 64})).await);
    let is_reported = async |daemon: &Daemon| {
        (daemon.get("/v1/vms/web").await.json["pending"]["needs_restart"] == true).then_some(())
    };
    daemon.until("the node needs a restart", is_reported).await;
    let status = daemon.get(&resize).await.json;
    assert_eq!(json!([status["state"], status["progress"]["step"]]), json!(["running", "needs_restart"]));

    daemon.post("/v1/vms/web/reboot", json!({"hard": true})).await.expect(202);
    let status = end(&daemon, &resize).await;
    assert_eq!(json!([status["state"], status["confirms"]]), json!(["succeeded", "effect"]));
}

#[tokio::test(flavor = "multi_thread")]
async fn wait_that_confirms_only_the_record_says_so() {
    let daemon = Daemon::first().await;
    daemon.make_guest().await;
    let status = end(&daemon, &path(daemon.delete("/v1/images/guest").await)).await;
    assert_eq!(json!([status["state"], status["confirms"]]), json!(["succeeded", "record"]));
}

#[tokio::test(flavor = "multi_thread")]
async fn read_names_the_wait_for_a_goal_and_tokens_of_released_clis_still_work() {
    let daemon = Daemon::first().await;
    daemon.make_guest().await;
    let id = daemon.post("/v1/vms", web()).await.expect(202).json["id"].as_str().unwrap().to_owned();
    let read = async |vm: &str, goal: &str| {
        daemon.send(Method::GET, &format!("/v1/vms/{vm}"), &[("holm-goal", goal)], Default::default()).await
    };
    for (goal, state) in [("running", "succeeded"), ("paused", "failed")] {
        assert_eq!(end(&daemon, read(&id, goal).await.expect(200).header("holm-wait")).await["state"], state);
    }
    read(&id, "flying").await.expect(400);
    read(&id, "protected").await.expect(400);
    daemon.send(Method::GET, "/v1/access", &[("holm-goal", "rotated")], Default::default()).await.expect(400);
    read("web", "running").await.expect(400);
    let token = BASE64_URL_SAFE_NO_PAD.encode(format!(r#"[0,{{"Vm":["{id}","Running"]}}]"#));
    let response = daemon.get(&format!("/v1/waits/{token}")).await.expect(200);
    assert_eq!(
        (&response.json["state"], response.header("holm-last-step")),
        (&json!("succeeded"), "included")
    );
}
