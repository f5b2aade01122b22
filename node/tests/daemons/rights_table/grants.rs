//! No caller can grant more than it has.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::client::Client;
use super::fleet::{CELL, Fleet, LABELS, RELAY, Site, text};
use super::holders::{Holder, OTHER_PROJECT, OTHER_REGION, PROJECT, REGION};
use super::tally::Tally;

const TOKENS: &str = "/v1/access-tokens";

struct Giver<'a> {
    holder: Holder,
    client: Client,
    tally: &'a mut Tally,
}

impl Giver<'_> {
    /// Sends a valid request, and returns the body of a success.
    async fn give(
        &mut self,
        kind: &str,
        (method, path): (&str, &str),
        body: &Value,
        may: bool,
    ) -> Option<Value> {
        let response = self.client.send(method, path, &body.to_string()).await;
        let is_right = if may { response.status.is_success() } else { response.status == 403 };
        let class = format!("{kind} {}", if may { "granted" } else { "refused" });
        self.tally.add(class, method, &format!("{} with {body}", self.holder.name()), &response, is_right);
        response.status.is_success().then_some(response.json)
    }

    /// Returns the names of the tokens that must now exist.
    async fn tokens(&mut self) -> Vec<String> {
        let (holder, mut names) = (self.holder, Vec::new());
        let is_administrator = holder.has_role("administrator");
        let mut wanted = Vec::new();
        for other in Holder::all() {
            wanted.push((other.grant(), holder.region.is_none() || holder.region == other.region));
        }
        // Each selects the cell today, but could select more than one region.
        for wider in [
            json!({"key": "region", "operator": "In", "values": [REGION, OTHER_REGION]}),
            json!({"key": "region", "operator": "NotIn", "values": [OTHER_REGION]}),
            json!({"key": "region", "operator": "Exists", "values": []}),
            json!({"key": "size", "operator": "DoesNotExist", "values": []}),
        ] {
            wanted.push((json!({"role": "reader", "cells": [wider]}), holder.region.is_none()));
        }
        for (index, (mut token, is_within)) in wanted.into_iter().enumerate() {
            let (name, may) = (format!("{}-{index}", holder.name()), is_administrator && is_within);
            token["name"] = json!(name);
            self.give("token", ("POST", TOKENS), &token, may).await;
            names.extend(may.then_some(name));
        }
        names
    }

    /// A cell's own token administers that cell, and must give no access to the top.
    async fn token_of_cell(&mut self, fleet: &Fleet) {
        let may = self.holder.has_role("administrator") && self.holder.has_cell();
        let name = format!("own-{}", self.holder.name());
        let path = format!("{RELAY}{TOKENS}");
        if let Some(token) =
            self.give("cell's token", ("POST", path.as_str()), &Holder::UNLIMITED.token(&name), may).await
        {
            fleet.top.client(Some(text(&token["token"]))).send("GET", "/v1/whoami", "").await.expect(401);
        }
        assert_eq!(fleet.cell.token_names().await.contains(&name), may, "{name}");
    }

    /// Groups and labels decide the rights of others, so they need an administrator without limits.
    async fn group_and_label(&mut self) {
        let (name, may) = (self.holder.name(), self.holder == Holder::UNLIMITED);
        let path = format!("/v1/sso/groups/{name}");
        self.give("group", ("PUT", path.as_str()), &Holder::UNLIMITED.grant(), may).await;
        self.give("label", ("PATCH", LABELS), &json!({"labels": {name: "set"}}), may).await;
    }

    /// Returns the number of credentials that must now exist.
    async fn credentials(&mut self, site: &Site, may_use_api: bool) -> usize {
        let (holder, mut count) = (self.holder, 0);
        self.client.log_in(&holder.name()).await.expect(201);
        let path = format!("/identity/v3/users/{}/application_credentials", holder.name());
        for (keystone, role) in [("reader", "reader"), ("member", "operator"), ("admin", "administrator")] {
            let may = may_use_api && holder.has_role("operator") && holder.has_role(role);
            count += usize::from(may);
            let body = json!({"application_credential": {"name": role, "roles": [{"name": keystone}]}});
            let Some(created) = self.give("credential", ("POST", path.as_str()), &body, may).await else {
                continue;
            };
            let created = &created["application_credential"];
            let proof = json!({"id": created["id"], "secret": created["secret"]});
            let mut auth =
                json!({"identity": {"methods": ["application_credential"], "application_credential": proof}});
            let mut program = site.client(None);
            let login = program.log_in_by(&auth).await.expect(201).json;
            assert_eq!(login["token"]["roles"][0]["name"], keystone, "the highest role is first");
            program.send("POST", &path, &body.to_string()).await.expect(403);
            let foreign = if holder.has_project() { OTHER_PROJECT } else { PROJECT };
            auth["scope"] = json!({"project": {"name": foreign}});
            program.log_in_by(&auth).await.expect(401);
        }
        count
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn tokens_groups_and_labels_give_no_wider_rights() {
    let (fleet, mut tally) = (Fleet::start(None).await, Tally::default());
    let mut tokens = fleet.top.token_names().await;
    for holder in Holder::all() {
        let mut giver = Giver { holder, client: fleet.client(&fleet.top, Some(holder)), tally: &mut tally };
        tokens.extend(giver.tokens().await);
        giver.token_of_cell(&fleet).await;
        giver.group_and_label().await;
    }
    let found = fleet.top.token_names().await;
    tally.finish(&tokens.symmetric_difference(&found).collect::<Vec<_>>());
    assert_eq!(fleet.top.names("/v1/sso/groups").await, BTreeSet::from([Holder::UNLIMITED.name()]));
    let cell = fleet.top.daemon.get(&format!("/v1/cells/{CELL}")).await.expect(200).json;
    assert_eq!(cell["labels"], json!({"region": "north", "administrator-all-all": "set"}));
}

#[tokio::test(flavor = "multi_thread")]
async fn application_credentials_give_no_wider_rights() {
    let (fleet, mut tally) = (Fleet::start(None).await, Tally::default());
    let mut changes = Vec::new();
    for (site, is_top) in [(&fleet.top, true), (&fleet.cell, false)] {
        let mut expected = site.token_names().await.len();
        for holder in Holder::all().into_iter().filter(|it| is_top || it.has_cell()) {
            let mut giver = Giver { holder, client: fleet.client(site, Some(holder)), tally: &mut tally };
            expected += giver.credentials(site, !is_top || holder.region.is_none()).await;
        }
        let found = site.token_names().await;
        changes.extend((found.len() != expected).then(|| format!("expected {expected} tokens: {found:?}")));
    }
    tally.finish(&changes.iter().collect::<Vec<_>>());
}
