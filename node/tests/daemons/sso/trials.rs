//! Trial sign-ins, providers that differ from the usual one, and the warning about sign-ins that keep failing.

use serde_json::{Value, json};

use super::provider::{SECRET, with};
use super::site::{GROUP, Site, assert_refused};
use crate::daemon::HttpResponse;

async fn try_with(site: &Site, changes: Value) -> HttpResponse {
    let node = &site.nodes[0];
    let settings = with(json!({"issuer": site.provider.issuer, "client_id": "holm"}), &changes);
    let begun = node.post("/v1/sso/trial", json!({"settings": settings})).await.expect(200).json;
    let (code, state) = site.provider.authorize(begun["url"].as_str().unwrap());
    let response = format!("code={code}&state={state}");
    let callback = node.get(&format!("/v1/sso/callback?{response}")).await.expect(303);
    assert_eq!(callback.header("location"), format!("/ui/#sso-trial={response}"));
    let body = json!({"attempt": begun["attempt"], "response": response});
    assert!(node.post("/v1/sso/finish", body.clone()).await.status.is_client_error());
    node.post("/v1/sso/trial/result", with(body, &json!({"settings": settings}))).await
}

async fn has_warning(site: &Site) -> bool {
    site.nodes[0].get("/v1/problems").await.json.to_string().contains("sign-ins-failing")
}

#[tokio::test]
async fn trial_shows_claims_and_rights_and_saves_nothing() {
    let site = Site::new().await;
    let node = &site.nodes[0];
    node.delete("/v1/sso").await.expect(200);
    let north =
        json!({"role": "operator", "cells": [{"key": "region", "operator": "In", "values": ["nroth"]}]});
    let group = node.put("/v1/sso/groups/staff", north).await.expect(200).json;
    assert!(group["warnings"].to_string().contains("matches no cell"), "{group}");

    let trial = try_with(&site, json!({"client_secret": SECRET})).await.expect(200).json;
    let roles: Vec<_> = trial["grants"].as_array().unwrap().iter().map(|it| &it["role"]).collect();
    assert_eq!(
        json!([trial["name"], roles, trial["refusal"]]),
        json!(["anna@example.com", ["operator", "support"], null])
    );
    assert_eq!(trial["user_info"]["groups"], json!(["staff", "/help desk"]));
    assert!(trial["warnings"].to_string().contains("matches no cell"), "{trial}");

    let trial =
        try_with(&site, json!({"client_secret": SECRET, "groups_claim": "grups"})).await.expect(200).json;
    assert!(trial["warnings"].to_string().contains("`--groups-claim`: groups"), "{trial}");
    assert!(trial["refusal"].to_string().contains("none of their groups"), "{trial}");
    assert_refused(&try_with(&site, json!({"client_secret": "wrong"})).await, 409, "invalid_client");
    assert_eq!(node.get("/v1/sso").await.json["sso"], Value::Null);
    assert_eq!(node.get("/v1/people").await.json["items"], json!([]));
}

#[tokio::test]
async fn mistyped_groups_claim_signs_no_person_out() {
    let site = Site::new().await;
    let login = site.login().await;
    let set = site.set(json!({"groups_claim": "grups"})).await.expect(200).json;
    assert!(set["warnings"].to_string().contains("holm access sso try"), "{set}");
    assert_refused(&site.login().await, 403, "sent no group in the claim `grups`");
    site.whoami(&login).await.expect(200);
}

#[tokio::test]
async fn user_info_is_needed_only_for_missing_groups() {
    let site = Site::new().await;
    site.provider.script().user_info = Value::Null;
    assert_refused(&site.login().await, 502, "unusable response");
    site.provider.script().claims = json!({"groups": "/help desk", "upn": "tom@shops.example"});
    assert_eq!(site.login().await.expect(200).json["name"], "tom-shops.example");
}

#[tokio::test]
async fn claim_of_a_forbidden_type_is_named() {
    let site = Site::new().await;
    site.provider.script().claims = json!({"email_verified": 0});
    let trial = try_with(&site, json!({})).await;
    assert_refused(&trial, 409, "email_verified: invalid type");
    assert_refused(&trial, 409, "Correct that claim");
}

#[tokio::test]
async fn mistyped_groups_claim_is_a_warning_also_with_only_new_accounts() {
    let site = Site::new().await;
    site.login().await.expect(200);
    site.set(json!({"groups_claim": "grups"})).await.expect(200);
    site.provider.script().claims = json!({"sub": "2"});
    site.provider.script().user_info["sub"] = json!("2");
    for _ in 0..3 {
        site.login().await.expect(403);
    }
    site.nodes[0].until("the warning is raised", async |_| has_warning(&site).await.then_some(())).await;
}

#[tokio::test]
async fn hmac_signature_needs_the_secret_of_the_client() {
    let site = Site::new().await;
    site.provider.script().algorithm = "HS512";
    site.login().await.expect(200);
    site.provider.script().hmac_key = site.provider.issuer.clone();
    assert_refused(&site.login().await, 401, "no valid signature");
    site.provider.script().checks_secret = false;
    site.set(json!({"client_secret": ""})).await.expect(200);
    site.provider.script().hmac_key = String::new();
    assert_refused(&site.login().await, 401, "but Holm has none");
}

#[tokio::test]
async fn unusual_refusal_of_the_test_code_does_not_stop_the_settings() {
    let site = Site::new().await;
    for (word, is_clear) in [("invalid_code", true), ("no_idea", false)] {
        site.provider.script().unknown_code = word;
        let warnings = site.set(json!({})).await.expect(200).json["warnings"].clone();
        assert_eq!(warnings == json!([]), is_clear, "{warnings}");
    }
}

#[tokio::test]
async fn sign_ins_that_keep_failing_are_a_warning_until_one_succeeds() {
    let site = Site::new().await;
    let node = &site.nodes[0];
    site.provider.script().secret = "renewed";
    for _ in 0..3 {
        assert_refused(&site.login().await, 401, "client secret");
    }
    node.until("the warning is raised", async |_| has_warning(&site).await.then_some(())).await;
    assert!(
        node.get("/v1/sso").await.json["warnings"]
            .to_string()
            .contains("refused the client id or the client secret")
    );
    site.provider.script().secret = SECRET;
    site.login().await.expect(200);
    assert!(!has_warning(&site).await);

    // These failures are not the provider's.
    node.delete(GROUP).await.expect(200);
    for _ in 0..3 {
        let begun = site.begin(None).await;
        assert_refused(
            &super::site::Return { code: "wrong".into(), ..begun }.finish(node).await,
            401,
            "refused the code",
        );
        assert_refused(&site.login().await, 403, "none of your groups");
    }
    assert!(!has_warning(&site).await);
}
