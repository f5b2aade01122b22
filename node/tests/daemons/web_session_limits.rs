//! The limits of sessions, and sessions on other nodes than their own.

use std::time::{Duration, Instant};

use serde_json::json;
use tokio_tungstenite::tungstenite::Message;

use crate::daemon::Daemon;
use crate::web_console::{assert_echo, next, start_vm};
use crate::web_sessions::{Browser, bearer};

const LIMITS: &str = "/v1/session-limits";

/// Repeats a read until it is refused, and returns the reason.
async fn until_refused(node: &Daemon, browser: &Browser, headers: &[(&str, &str)]) -> String {
    let reason = async |_: &Daemon| {
        let response = browser.send("GET /v1/whoami", headers).await;
        response.json["detail"].as_str().filter(|_| response.status == 401).map(str::to_owned)
    };
    node.until("the session ends", reason).await
}

#[tokio::test]
async fn idle_limit_ends_a_polling_session_and_its_console_on_any_node() {
    let first = Daemon::first().await;
    let second = Daemon::joined("n2", &first).await;
    start_vm(&first, "n1").await;
    let mut nodes = [first, second];
    let home = Browser::after_closing(&mut nodes).await;
    let other = home.at(&nodes[1]);
    let token = bearer(&nodes[0], "anna", "operator").await;
    let (busy, idle) = (home.sign_in(&token).await, home.sign_in(&token).await);
    let mut console = other.console(&idle).await.unwrap();
    assert_echo(&mut console, Message::text("#")).await;

    let [cookie, secret] = busy.headers();
    let active = [cookie, secret, ("holm-active", "1")];
    other.send("GET /v1/whoami", &active).await.expect(200);
    nodes[0].put(LIMITS, json!({"idle_s": 5})).await.expect(200);
    let has_ended = async |_: &Daemon| {
        other.send("GET /v1/whoami", &active).await.expect(200);
        (home.send("GET /v1/whoami", &idle.headers()).await.status == 401).then_some(())
    };
    nodes[0].until("the idle session ends", has_ended).await;
    nodes[0].put(LIMITS, json!({})).await.expect(200);
    while next(&mut console).await.is_some() {}
    let reason = until_refused(&nodes[1], &other, &idle.headers()).await;
    assert_eq!(reason, "this session has ended after 5 seconds without activity");
    home.send("GET /v1/whoami", &busy.headers()).await.expect(200);
}

#[tokio::test]
async fn total_limit_holds_despite_activity_renewal_and_a_restart() {
    let mut nodes = [Daemon::first().await];
    let browser = Browser::after_closing(&mut nodes).await;
    let token = bearer(&nodes[0], "anna", "operator").await;
    for wrong in [json!({"idle_s": 0}), json!({"total_s": u64::MAX}), json!({"idle": 60_000})] {
        assert!(nodes[0].put(LIMITS, wrong).await.status.is_client_error());
    }
    nodes[0].put(LIMITS, json!({"total_s": 5})).await.expect(200);
    assert_eq!(nodes[0].get(LIMITS).await.json, json!({"idle_s": null, "total_s": 5}));
    let before = Instant::now();
    let session = browser.sign_in(&token).await;
    for renewal in ["POST /v1/sessions", "POST /v1/sign-in-links"] {
        browser.send(renewal, &session.headers()).await.expect(403);
    }

    nodes[0].kill();
    nodes[0].restart().await;
    let [cookie, secret] = session.headers();
    let reason = until_refused(&nodes[0], &browser, &[cookie, secret, ("holm-active", "1")]).await;
    assert_eq!(reason, "this session has reached the total limit of 5 seconds");
    assert!(before.elapsed() >= Duration::from_secs(5));
    browser.send("GET /v1/whoami", &[("authorization", &token)]).await.expect(200);
}

#[tokio::test]
async fn links_sessions_and_sign_out_work_on_another_node() {
    let first = Daemon::first().await;
    let second = Daemon::joined("n2", &first).await;
    let mut nodes = [first, second];
    let one = Browser::after_closing(&mut nodes).await;
    let two = one.at(&nodes[1]);
    let token = bearer(&nodes[0], "anna", "administrator").await;
    one.send("POST /v1/from-nodes/1/sessions", &[("authorization", &token)]).await.expect(403);
    let link = one.send("POST /v1/sign-in-links", &[("authorization", &token)]).await.expect(201).json;
    let link = format!("Link {}", link["url"].as_str().unwrap().split_once("#link=").unwrap().1);
    let session = two.sign_in(&link).await;
    one.send("POST /v1/sessions", &[("authorization", &link)]).await.expect(401);
    let [cookie, secret] = session.headers();
    assert_eq!(one.send("GET /v1/whoami", &[cookie, secret]).await.json["name"], "anna");
    one.send("GET /v1/whoami", &[secret]).await.expect(401);

    nodes[1].kill();
    one.send("DELETE /v1/sessions/current", &[cookie, secret]).await.expect(503);
    nodes[1].restart().await;
    one.send("DELETE /v1/sessions/current", &[cookie, secret]).await.expect(204);
    for browser in [one, two] {
        browser.send("GET /v1/whoami", &[cookie, secret]).await.expect(401);
    }
}
