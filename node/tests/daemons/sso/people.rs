//! The names of people, and the access that remains after their removal.

use serde_json::{Value, json};

use super::site::{Site, assert_refused};
use crate::daemon::Daemon;

async fn sign_in_as(site: &Site, subject: &str, mut info: Value) -> crate::daemon::HttpResponse {
    (info["sub"], info["groups"]) = (json!(subject), json!(["/help desk"]));
    site.provider.script().claims = json!({"sub": subject});
    site.provider.script().user_info = info;
    site.login().await.expect(200)
}

#[tokio::test]
async fn name_in_any_script_is_shown_and_stays_recognisable() {
    let site = Site::new().await;
    for (subject, info, name, shown) in [
        ("1", json!({"preferred_username": "özlem.çelik"}), "ozlem.celik", "özlem.çelik"),
        ("2", json!({"name": "张伟"}), "Zhang-Wei", "张伟"),
        ("3", json!({"email": "eve@example.com", "name": "Eve\u{1b}\u{202e}X"}), "eve@example.com", "Eve  X"),
    ] {
        let who = site.whoami(&sign_in_as(&site, subject, info).await).await.json;
        assert_eq!((&who["name"], &who["display_name"]), (&json!(name), &json!(shown)));
    }
}

#[tokio::test]
async fn removal_names_the_account_that_resembles_a_token() {
    let site = Site::new().await;
    let node = &site.nodes[0];
    for (subject, token, info, account) in [
        ("1", "tom@shops.example", json!({"preferred_username": "tom@shops.example"}), "tom-shops.example"),
        ("2", "anna", json!({"email": "anna@shops.example"}), "anna@shops.example"),
        ("3", "ben", json!({"preferred_username": "ben"}), "ben-2"),
    ] {
        node.post("/v1/access-tokens", json!({"name": token, "role": "administrator"})).await.expect(201);
        let login = sign_in_as(&site, subject, info).await;
        let removed = node.delete(&format!("/v1/people/{token}")).await.expect(202).json;
        assert_eq!(removed["ended"], json!([format!("the token {token}")]));
        let advice = format!("`holm access person remove {account}`");
        assert!(removed["remaining"].to_string().contains(&advice), "{removed}");

        let removed = node.delete(&format!("/v1/people/{account}")).await.expect(202).json;
        assert_eq!((&removed["ended"], &removed["remaining"]), (&json!(["1 sign-in"]), &Value::Null));
        site.whoami(&login).await.expect(401);
    }
}

#[tokio::test]
async fn removal_names_tokens_in_other_spellings() {
    let site = Site::new().await;
    let node = &site.nodes[0];
    sign_in_as(&site, "1", json!({"preferred_username": "jürgen.müller", "name": "王伟"})).await;
    for name in ["juergen.mueller", "jurgen.muller-laptop", "jurgen"] {
        node.post("/v1/access-tokens", json!({"name": name, "role": "reader"})).await.expect(201);
    }
    let unknown = node.delete("/v1/people/%E7%8E%8B%E4%BC%9F").await.expect(404).json;
    assert!(unknown["hint"].to_string().contains("may be jurgen.muller"), "{unknown}");
    let removed = node.delete("/v1/people/jurgen.muller").await.expect(202).json;
    assert_eq!(removed["remaining"].as_array().unwrap().len(), 2, "{removed}");
}

#[tokio::test]
async fn explicit_owner_settles_a_similar_name() {
    let site = Site::new().await;
    let node = &site.nodes[0];
    sign_in_as(&site, "1", json!({"email": "anna@shops.example"})).await;
    node.post("/v1/access-tokens", json!({"name": "anna", "role": "reader"})).await.expect(201);
    let laptop = json!({"name": "laptop", "role": "reader", "person": "anna@shops.example"});
    let laptop = node.post("/v1/access-tokens", laptop).await.expect(201);
    assert_eq!(site.whoami(&laptop).await.json["effective_role"], "reader");

    let removed = node.delete("/v1/people/anna@shops.example").await.expect(202).json;
    assert_eq!(removed["ended"], json!(["1 sign-in", "the token laptop"]));
    assert!(removed["remaining"].to_string().contains("`holm access token delete anna`"), "{removed}");
    node.put("/v1/people/a.berg", json!({"display_name": "Anna Berg"})).await.expect(200);
    node.patch("/v1/access-tokens/anna", json!({"person": "a.berg"})).await.expect(200);
    assert_eq!(node.delete("/v1/people/anna@shops.example").await.expect(202).json["remaining"], Value::Null);
}

#[tokio::test]
async fn removal_compares_the_names_that_people_see() {
    let site = Site::new().await;
    let node = &site.nodes[0];
    sign_in_as(&site, "1", json!({"email": "u1@shops.example", "name": "Mia Roth"})).await;
    sign_in_as(&site, "2", json!({"email": "jd@shops.example", "name": "John Doe"})).await;
    for name in ["mia.roth", "doe.john", "laptop-jd", "jd2"] {
        node.post("/v1/access-tokens", json!({"name": name, "role": "reader"})).await.expect(201);
    }
    let removed = node.delete("/v1/people/mia.roth").await.expect(202).json;
    assert!(removed["remaining"].to_string().contains("person remove u1@shops.example"), "{removed}");
    let removed = node.delete("/v1/people/jd@shops.example").await.expect(202).json;
    assert_eq!(removed["remaining"].as_array().unwrap().len(), 3, "{removed}");
}

#[tokio::test]
async fn removal_names_the_other_owner_of_the_token_with_that_name() {
    let site = Site::new().await;
    let node = &site.nodes[0];
    for name in ["sam", "sue"] {
        node.put(&format!("/v1/people/{name}"), json!({})).await.expect(200);
    }
    node.post("/v1/access-tokens", json!({"name": "sam", "role": "reader", "person": "sue"}))
        .await
        .expect(201);
    let removed = node.delete("/v1/people/sam").await.expect(202).json;
    assert_eq!(removed["ended"], json!(["the token sam, which had this name but belonged to sue"]));
}

#[tokio::test]
async fn removal_names_the_accounts_that_match_a_display_name() {
    let site = Site::new().await;
    sign_in_as(&site, "1", json!({"email": "e5@shops.example", "name": "Karl Otto"})).await;
    sign_in_as(&site, "2", json!({"email": "karl.otto@plant.example"})).await;
    sign_in_as(&site, "3", json!({"preferred_username": "u5", "name": "Otto, Karl"})).await;
    let removed = site.nodes[0].delete("/v1/people/e5@shops.example").await.expect(202).json;
    assert_eq!(removed["remaining"].as_array().unwrap().len(), 1, "{removed}");
    assert!(removed["remaining"].to_string().contains("person remove karl.otto@plant.example"), "{removed}");
    assert!(removed["warnings"].to_string().contains("u5 has the same display name"), "{removed}");
}

#[tokio::test]
async fn name_of_a_token_does_not_remove_its_owner() {
    let site = Site::new().await;
    let node = &site.nodes[0];
    let login = sign_in_as(&site, "1", json!({"email": "carl@shops.example"})).await;
    let token = json!({"name": "carl", "role": "reader", "person": "carl@shops.example"});
    node.post("/v1/access-tokens", token).await.expect(201);
    let refused = node.delete("/v1/people/carl").await;
    assert!(refused.json["hint"].to_string().contains("`holm access token delete carl`"), "{}", refused.json);
    site.whoami(&login).await.expect(200);
}

#[tokio::test]
async fn removed_person_stays_out_while_the_user_info_fails() {
    let site = Site::new().await;
    let node = &site.nodes[0];
    node.put("/v1/people/bob@shops.example", json!({})).await;
    node.delete("/v1/people/bob@shops.example").await.expect(202);
    site.provider.script().claims = json!({"sub": "b", "groups": ["/help desk"]});
    site.provider.script().user_info = Value::Null;
    site.login().await.expect(502);
}

#[tokio::test]
async fn removal_names_the_account_at_the_provider_of_a_cell() {
    let (cell, top) = (Site::new().await, Site::new().await);
    top.login().await.expect(200);
    top.provider.script().user_info["email"] = json!("married@example.com");
    top.login().await.expect(200);
    crate::cells::join(&cell.nodes[0], &top.nodes[0], "berlin").await;
    let is_warned = async |top: &Daemon| {
        let removed = top.delete("/v1/people/anna@example.com").await.json;
        removed["warnings"].to_string().contains("may still admit married@example.com").then_some(())
    };
    top.nodes[0].until("the removal names the cell", is_warned).await;
    cell.login().await.expect(200);
    let advice = "`holm --in-cell berlin access person remove anna@example.com`";
    let is_named = async |top: &Daemon| {
        let removed = top.delete("/v1/people/anna@example.com").await.json;
        removed["remaining"].to_string().contains(advice).then_some(())
    };
    top.nodes[0].until("the removal names the account", is_named).await;
}

#[tokio::test]
async fn further_group_takes_no_download_away() {
    let site = Site::new().await;
    let node = &site.nodes[0];
    let image = crate::image_rights::import(node, "default", "name=server").await;
    let north = json!([{"key": "region", "operator": "In", "values": ["north"]}]);
    node.put(super::site::GROUP, json!({"role": "operator"})).await.expect(200);
    node.put("/v1/sso/groups/staff", json!({"role": "administrator", "cells": north})).await.expect(200);
    let bearer = format!("Bearer {}", site.login().await.json["token"].as_str().unwrap());
    let request = format!("GET /v1/images/{}/data", image["id"].as_str().unwrap());
    site.browser.send(&request, &[("authorization", &bearer)]).await.expect(200);
}

#[tokio::test]
async fn rewritten_name_does_not_count_as_a_bar_in_a_cell() {
    let (cell, top) = (Site::new().await, Site::new().await);
    sign_in_as(&top, "1", json!({"upn": "uli@shops.example"})).await;
    crate::cells::join(&cell.nodes[0], &top.nodes[0], "berlin").await;
    let path = "/v1/people/uli-shops.example";
    assert!(cell.nodes[0].put(path, json!({})).await.status.is_success());
    cell.nodes[0].delete(path).await.expect(202);
    let is_warned = async |top: &Daemon| {
        top.delete(path).await.json["warnings"].to_string().contains("no address to bar").then_some(())
    };
    top.nodes[0].until("the removal names the cell", is_warned).await;
}

#[tokio::test]
async fn removed_address_is_barred_in_any_spelling() {
    let site = Site::new().await;
    for (n, (removed, again)) in [
        ("o'hara@shops.example", "o'hara@shops.example"),
        ("özlem@shops.example", "ÖZLEM@shops.example"),
        ("zoë@shops.example", "zoe\u{308}@shops.example"),
        ("strauss@shops.example", "Strauß@shops.example"),
    ]
    .into_iter()
    .enumerate()
    {
        let info = json!({"email": removed, "upn": format!("u{n}@directory.example")});
        let login = sign_in_as(&site, &format!("first{n}"), info).await;
        site.nodes[0]
            .delete(&format!("/v1/people/{}", login.json["name"].as_str().unwrap()))
            .await
            .expect(202);
        site.provider.script().claims = json!({"sub": "again"});
        site.provider.script().user_info = json!({"sub": "again", "email": again, "groups": ["/help desk"]});
        assert_refused(&site.login().await, 403, "was removed");
    }
}

#[tokio::test]
async fn text_claim_is_split_only_at_the_configured_separator() {
    let site = Site::new().await;
    site.provider.script().user_info["groups"] = json!("former,/help desk");
    assert_refused(&site.login().await, 403, "`--groups-separator`");
    site.set(json!({"groups_separator": "; "})).await.expect(200);
    site.login().await.expect(403);
    site.set(json!({"groups_separator": ","})).await.expect(200);
    assert_eq!(site.set(json!({})).await.json["sso"]["groups_separator"], ",");
    site.login().await.expect(200);
    site.set(json!({"groups_separator": ""})).await.expect(200);
    site.login().await.expect(403);
}

#[tokio::test]
async fn cell_does_not_leave_with_its_only_logins() {
    let (cell, top) = (Site::new().await, Daemon::first().await);
    let admin = |name: &str| json!({"name": name, "role": "administrator"});
    let token = top.post("/v1/access-tokens", admin("anna")).await.expect(201).json;
    crate::cells::join(&cell.nodes[0], &top, "berlin").await;
    let is_copied =
        async |it: &Daemon| it.get("/v1/access-tokens/anna").await.status.is_success().then_some(());
    cell.nodes[0].until("the token is copied", is_copied).await;
    let bearer = format!("Bearer {}", token["token"].as_str().unwrap());
    let headers = [("authorization", bearer.as_str())];
    assert_refused(&cell.browser.send("DELETE /v1/top", &headers).await, 409, "holm access token create");
    cell.nodes[0].post("/v1/access-tokens", admin("own")).await.expect(201);
    cell.browser.send("DELETE /v1/top", &headers).await.expect(202);
    cell.browser.send("GET /v1/whoami", &headers).await.expect(401);
}

#[tokio::test]
async fn removal_names_the_token_that_a_colleague_made_with_theirs() {
    let daemon = Daemon::first().await;
    let create = async |name: &str, login: Option<&str>| {
        let body = json!({"name": name, "role": "administrator"}).to_string();
        let mut headers = vec![("content-type", "application/json")];
        headers.extend(login.map(|login| ("authorization", login)));
        let made =
            daemon.send(hyper::Method::POST, "/v1/access-tokens", &headers, body.into()).await.expect(201);
        format!("Bearer {}", made.json["token"].as_str().unwrap())
    };
    assert!(daemon.put("/v1/people/anna", json!({})).await.status.is_success());
    let ben = create("ben", Some(&create("anna", None).await)).await;
    create("laptop", Some(&ben)).await;
    let deleted = daemon.delete("/v1/access-tokens/ben").await.expect(202).json;
    assert!(deleted.to_string().contains("holm access token delete laptop"), "{deleted}");
}
