//! Single sign-on against a scripted provider. The tests of the web page use a real one.

mod changes;
mod people;
pub mod provider;
mod site;
mod trials;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use serde_json::{Value, json};

use self::provider::{Provider, REDIRECT_URI, SECRET, new_key, now_s};
use self::site::{BEGIN, FINISH, GROUP, Return, Site, assert_refused};
use crate::daemon::Daemon;
use crate::web_sessions::{Browser, bearer};

#[tokio::test]
async fn wrong_or_expired_tokens_are_refused() {
    let site = Site::new().await;
    for (claims, words) in [
        (json!({"iss": format!("{}/other", site.provider.issuer)}), "wrong issuer"),
        (json!({"aud": "other"}), "wrong audience"),
        (json!({"aud": ["holm", "other"]}), "wrong audience"),
        (json!({"azp": "other"}), "wrong audience"),
        (json!({"nonce": "other"}), "wrong nonce"),
        (json!({"nonce": null}), "wrong nonce"),
        (json!({"exp": now_s() - 30}), "has expired"),
        (json!({"sub": "2"}), "wrong subject"),
    ] {
        site.provider.script().claims = claims;
        assert_refused(&site.login().await, 401, words);
    }
    site.provider.script().claims = json!({"aud": ["holm", "other"], "azp": "holm"});
    site.login().await.expect(200);
    site.provider.script().algorithm = "none";
    assert_refused(&site.login().await, 401, "no valid signature");
}

#[tokio::test]
async fn wrong_state_and_reused_code_are_refused() {
    let site = Site::new().await;
    let (node, own, other) = (&site.nodes[0], site.begin(None).await, site.begin(None).await);
    for (response, words) in [
        (other.query(), "wrong state"),
        (format!("code={}", own.code), "wrong state"),
        (format!("{}&iss=other", own.query()), "another issuer"),
        (format!("state={}&error=access_denied", own.state), "access_denied"),
    ] {
        assert_refused(
            &node.post(FINISH, json!({"attempt": own.attempt, "response": response})).await,
            401,
            words,
        );
    }
    let (first, second) = tokio::join!(own.finish(node), own.finish(node));
    assert_ne!(first.status.is_success(), second.status.is_success());
    assert_refused(&own.finish(node).await, 401, "already used");

    let in_other_attempt = Return { code: own.code, ..other };
    assert_refused(&in_other_attempt.finish(node).await, 401, "refused the code");
    site.provider.script().checks_pkce = false;
    assert_refused(&in_other_attempt.finish(node).await, 401, "wrong nonce");
}

#[tokio::test]
async fn provider_is_asked_to_reauthenticate_only_on_request() {
    let site = Site::new().await;
    for (body, is_asked) in [(json!({}), false), (json!({"reauthenticate": true}), true)] {
        let begun = site.nodes[0].post(BEGIN, body).await.expect(200).json;
        assert_eq!(begun["url"].as_str().unwrap().contains("&prompt=login"), is_asked);
    }
}

#[tokio::test]
async fn rotated_key_works_and_withdrawn_key_does_not() {
    let site = Site::new().await;
    site.login().await.expect(200);
    let (begun, key) = (site.begin(None).await, new_key());
    site.provider.script().published_key = key.clone();
    assert_refused(&site.login().await, 401, "no valid signature");
    site.provider.script().signing_key = key;
    begun.finish(&site.nodes[0]).await.expect(201);
}

#[tokio::test]
async fn person_can_return_to_another_node() {
    let first = Daemon::first().await;
    let second = Daemon::joined("n2", &first).await;
    let site = Site::of(vec![first, second]).await;
    let browser = site.browser.at(&site.nodes[1]);
    let (page, program) = (site.begin(None).await, site.begin(Some(4000)).await);
    for (query, destination) in [
        (page.query(), "/ui/#sso="),
        (program.query(), "http://127.0.0.1:4000/?"),
        (program.query().replace("=4000.", "=4001."), "/ui/#sso="),
    ] {
        let line = format!("GET /v1/sso/callback?{query}");
        let response = browser.send(&line, &[("sec-fetch-site", "cross-site")]).await.expect(303);
        assert_eq!(response.header("location"), format!("{destination}{query}"));
    }
    let session = page.finish(&site.nodes[1]).await.expect(201);
    let cookie = session.header("set-cookie").split_once(';').unwrap().0;
    let headers = [("cookie", cookie), ("holm-session", session.json["secret"].as_str().unwrap())];
    assert_eq!(browser.send("GET /v1/whoami", &headers).await.json["name"], "anna@example.com");
    assert_refused(&page.finish(&site.nodes[0]).await, 401, "already used");
    let login = program.finish(&site.nodes[1]).await.expect(200);
    assert_eq!(site.whoami(&login).await.json["effective_role"], "support");
}

#[tokio::test]
async fn unfinished_sign_ins_are_neither_logged_nor_stored() {
    let mut site = Site::new().await;
    let oldest = site.begin(None).await;
    let log_index = async |node: &Daemon| node.get("/v1/cluster/checkpoint").await.json["log_index"].as_u64();
    // The node's own reports can add entries during a round.
    let adds_no_entry = async |node: &Daemon| {
        let before = log_index(node).await?;
        for _ in 0..20 {
            let query = site.begin(None).await.query();
            node.get(&format!("/v1/sso/callback?{query}")).await.expect(303);
        }
        site.provider.script().fault = Some((503, Value::Null));
        assert_refused(&oldest.finish(node).await, 502, "Access tokens work without the provider");
        site.provider.script().fault = None;
        (log_index(node).await? == before).then_some(())
    };
    site.nodes[0].until("a round of unfinished sign-ins adds no entry", adds_no_entry).await;

    site.nodes[0].stop();
    site.nodes[0].restart().await;
    oldest.finish(&site.nodes[0]).await.expect(201);
    let recorded = async |node: &Daemon| {
        let log = node.get("/v1/audit").await.json.to_string();
        log.contains("anna@example.com").then_some(log)
    };
    let log = site.nodes[0].until("the sign-in is recorded", recorded).await;
    let texts = [FINISH, BEGIN, "/v1/sso/callback", SECRET, oldest.code.as_str()];
    assert_eq!(texts.map(|text| log.matches(text).count()), [1, 0, 0, 0, 0], "{log}");
}

#[tokio::test]
async fn silent_provider_holds_eight_threads_and_no_other_login() {
    let site = Site::new().await;
    let (login, begun) = (site.login().await, site.begin(None).await);
    site.provider.script().ignored = Some(0);
    let mut waiting: FuturesUnordered<_> = (0..20).map(|_| begun.finish(&site.nodes[0])).collect();
    assert_refused(&waiting.next().await.unwrap(), 429, "too many sign-ins");
    assert_eq!(site.provider.script().ignored, Some(8));
    site.whoami(&login).await.expect(200);
    site.browser.send("GET /v1/sign-in", &[]).await.expect(200);
    site.browser.sign_in(&bearer(&site.nodes[0], "ben", "operator").await).await;
}

#[tokio::test]
async fn rights_follow_the_groups_and_a_removed_person_stays_out() {
    let site = Site::new().await;
    let (node, login) = (&site.nodes[0], site.login().await);
    node.put(GROUP, json!({"role": "reader", "project": "default"})).await.expect(200);
    let group = json!({"name": "/help desk", "role": "reader", "project": "default", "cells": []});
    assert_eq!(node.get("/v1/sso/groups").await.json["items"], json!([group]));
    assert_eq!(site.whoami(&login).await.json["project"], "default");
    node.delete(GROUP).await.expect(200);
    node.delete(GROUP).await.expect(404);
    site.whoami(&login).await.expect(401);
    assert_refused(&site.login().await, 403, "these groups: /help desk, staff");

    node.put(GROUP, json!({"role": "support"})).await.expect(200);
    assert!(node.delete("/v1/people/anna@example.com").await.status.is_success());
    site.provider.script().user_info["email"] = json!("renamed@example.com");
    assert_refused(&site.login().await, 403, "was removed");
}

#[tokio::test]
async fn settings_are_tested_before_they_are_saved() {
    let site = Site::new().await;
    let (node, issuer, login) = (&site.nodes[0], &site.provider.issuer, site.login().await);
    let saved = json!({
        "issuer": issuer, "client_id": "holm", "has_client_secret": true, "ca_certificate": null,
        "scopes": ["openid", "email", "groups"], "groups_claim": "groups",
    });
    assert_eq!(site.set(json!({"issuer": format!("{issuer}/")})).await.json["sso"], saved);
    let other = Provider::start().await;
    for (changes, status, words) in [
        (json!({"client_secret": "wrong"}), 409, "invalid_client"),
        // It would accept the stored secret.
        (json!({"issuer": other.issuer}), 409, "invalid_client"),
        (json!({"issuer": format!("{issuer}/other")}), 409, "another issuer"),
        (json!({"issuer": issuer.replace("http", "ftp")}), 422, "must be an https URL"),
        (json!({"client_id": ""}), 422, "client_id"),
        (json!({"groups_claim": ""}), 422, "groups_claim"),
        (json!({"scopes": ["a\u{7}"]}), 422, "scopes"),
        (json!({"ca_certificate": "text"}), 422, "PEM"),
    ] {
        assert_refused(&site.set(changes).await, status, words);
    }
    other.script().fault = Some((200, json!("x".repeat(1 << 20))));
    assert_refused(&site.set(json!({"issuer": other.issuer})).await, 409, "too large");
    site.provider.script().checks_secret = false;
    let tried =
        site.set(json!({"groups_claim": "roles", "dry_run": true})).await.expect(200).json.to_string();
    assert!(
        tried.contains("did not confirm the client secret") && tried.contains("signs out all people"),
        "{tried}"
    );
    site.provider.script().redirect_uri = "";
    assert_refused(&site.set(json!({})).await, 409, REDIRECT_URI);
    assert_eq!(node.get("/v1/sso").await.json["sso"], saved);
    site.whoami(&login).await.expect(200);

    node.delete("/v1/sso").await.expect(200);
    site.whoami(&login).await.expect(401);
    assert_eq!(site.browser.send("GET /v1/sign-in", &[]).await.json, json!({"sso_origin": null}));
    assert_refused(&site.browser.send("POST /v1/sso/begin", &[]).await, 409, "no single sign-on");
}

#[tokio::test]
async fn cluster_must_be_closed_and_have_a_web_name() {
    let (mut nodes, provider) = ([Daemon::first().await], Provider::start().await);
    let body = json!({"issuer": provider.issuer, "client_id": "holm", "client_secret": SECRET});
    assert_refused(&nodes[0].put("/v1/sso", body.clone()).await, 409, "holm access close");
    Browser::after_closing(&mut nodes).await;
    assert_refused(&nodes[0].put("/v1/sso", body).await, 409, "holm access web set");
}
