//! People with two and three grants, who sign in to the top.

use serde_json::{Value, json};

use super::client::Client;
use super::fleet::{CELL, Fleet, text};
use super::holders::{Holder, OTHER_PROJECT, OTHER_REGION, PROJECT, REGION};
use crate::sso::provider::{Provider, SECRET};

const fn grant(role: &'static str, project: Option<&'static str>, region: Option<&'static str>) -> Holder {
    Holder { role, project, region }
}

/// In most of them, a mixture of two grants would allow more than both together.
const GRANTS: [&[Holder]; 9] = [
    &[grant("reader", None, None), grant("operator", None, Some(REGION))],
    &[grant("reader", None, None), grant("administrator", None, Some(OTHER_REGION))],
    &[grant("support", None, Some(REGION)), grant("administrator", None, Some(OTHER_REGION))],
    &[grant("reader", Some(PROJECT), None), grant("operator", Some(OTHER_PROJECT), None)],
    &[grant("operator", Some(PROJECT), None), grant("administrator", None, Some(REGION))],
    &[
        grant("reader", None, Some(REGION)),
        grant("operator", Some(OTHER_PROJECT), Some(REGION)),
        grant("operator", Some(PROJECT), Some(OTHER_REGION)),
    ],
    &[
        grant("reader", None, None),
        grant("support", Some(PROJECT), Some(REGION)),
        grant("operator", None, Some(OTHER_REGION)),
    ],
    &[grant("reader", None, None), grant("operator", Some(OTHER_PROJECT), None)],
    &[grant("reader", Some(PROJECT), None), grant("operator", Some(PROJECT), Some(REGION))],
];

pub struct Person {
    pub name: String,
    pub grants: &'static [Holder],
    pub secret: String,
}

impl Person {
    pub async fn sign_in_all(fleet: &Fleet) -> Vec<Self> {
        let (top, provider, mut people) = (&fleet.top.daemon, Provider::start().await, Vec::new());
        let web = json!({"name": "holm.example.com", "port": 18_445, "trusted_proxies": ["192.0.2.1"]});
        top.put("/v1/web", web).await.expect(200);
        top.put("/v1/sso", json!({"issuer": provider.issuer, "client_id": "holm", "client_secret": SECRET}))
            .await
            .expect(200);
        for (index, grants) in GRANTS.into_iter().enumerate() {
            for grant in grants {
                top.put(&format!("/v1/sso/groups/{}", grant.name()), grant.grant()).await.expect(200);
            }
            let (name, groups) =
                (format!("person{index}"), Vec::from_iter(grants.iter().map(|it| it.name())));
            provider.script().claims = json!({"sub": name, "preferred_username": name, "groups": groups});
            let begun = top.post("/v1/sso/begin", json!({"loopback_port": 4000})).await.expect(200).json;
            let (code, state) = provider.authorize(begun["url"].as_str().unwrap());
            let finish =
                json!({"attempt": begun["attempt"], "response": format!("code={code}&state={state}")});
            let secret = text(&top.post("/v1/sso/finish", finish).await.expect(200).json["token"]);
            people.push(Self { name, grants, secret });
        }
        people
    }

    pub fn client(&self, fleet: &Fleet) -> Client {
        fleet.top.client(Some(self.secret.clone()))
    }
}

async fn names(client: &mut Client, path: &str) -> Vec<String> {
    let list = client.send("GET", path, "").await.expect(200).json;
    let mut names: Vec<_> = list["items"].as_array().unwrap().iter().map(|it| text(&it["name"])).collect();
    names.sort();
    names
}

/// The requests whose cell is not in their path.
pub async fn check_lists_and_tokens(fleet: &Fleet, people: &[Person]) {
    assert_eq!(names(&mut people[0].client(fleet), "/v1/vms").await, ["office", "till"]);
    assert_eq!(names(&mut people[2].client(fleet), "/v1/cells").await, [CELL]);
    let mut client = people[7].client(fleet);
    assert!(
        client
            .send("GET", "/v1/events?follow=false&limit=1000", "")
            .await
            .json
            .to_string()
            .contains("office")
    );
    for path in ["/v1/vms/default%2Ftill", "/v1/cells/berlin/api/v1/vms/default%2Ftill"] {
        client.send("GET", path, "").await.expect(200);
    }
    let by_id = format!("/v1/cells/berlin/api/v1/vms/{}", fleet.cell.vm_id);
    people[3].client(fleet).send("GET", &by_id, "").await.expect(200);
    let cells = people[8].client(fleet).send("GET", "/v1/cells", "").await.json;
    assert_eq!(cells["items"][0]["labels"], json!({"region": REGION}));
    for person in people {
        let mut client = person.client(fleet);
        let who = client.send("GET", "/v1/whoami", "").await.expect(200).json;
        let old = json!({"role": who["effective_role"], "project": who["project"], "cells": who.get("cells").unwrap_or(&json!([]))});
        let held: Vec<Value> = person.grants.iter().map(|it| it.grant()).collect();
        assert!(held.contains(&old) && who["grants"].as_array().unwrap().len() == held.len(), "{who}");
        for wanted in [
            grant("reader", None, None),
            grant("reader", None, Some(REGION)),
            grant("reader", None, Some(OTHER_REGION)),
        ] {
            let may =
                person.grants.iter().any(|it| it.has_role("administrator") && it.region == wanted.region);
            let token = wanted.token(&format!("{}-{}", person.name, wanted.name())).to_string();
            client.send("POST", "/v1/access-tokens", &token).await.expect(if may { 201 } else { 403 });
        }
    }
    let pushed = fleet.top.daemon.post("/v1/images/office/pushes", json!({"cells": [CELL]})).await;
    assert!(pushed.status.is_success(), "{}", pushed.json);
    // Only an administrator can use reserved ports, and this one only in the north.
    let mut client = people[4].client(fleet);
    for (name, is_allowed) in [("new", false), ("new@berlin", true)] {
        let vm = json!({"name": name, "image": "office", "memory_mib": 64, "disk_gib": 1, "allow_reserved_ports": true});
        let response = client.send("POST", "/v1/vms?dry_run=true", &vm.to_string()).await;
        assert_eq!(response.status != 403, is_allowed, "{name}: {}", response.json);
    }
}
