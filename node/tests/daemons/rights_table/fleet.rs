//! A closed top and a closed cell, each with one VM, and the top's tokens for all holders.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use holm_model::secret::Digest;
use hyper::Method;
use serde_json::{Value, json};

use super::client::Client;
use super::holders::{Holder, OTHER_PROJECT, REGION};
use crate::cells::join;
use crate::closed::close;
use crate::daemon::Daemon;

pub const CELL: &str = "berlin";
pub const RELAY: &str = "/v1/cells/berlin/api";
pub const LABELS: &str = "/v1/cells/berlin/labels";

pub struct Site {
    /// Its requests have the rights of root.
    pub daemon: Daemon,
    pub vm_id: String,
    fingerprint: Digest,
}

impl Site {
    /// The VM and its private image both get `name`.
    async fn prepare(mut daemon: Daemon, name: &str) -> Self {
        let fingerprint = close(std::slice::from_mut(&mut daemon)).await.parse().expect("a fingerprint");
        let disk = json!({"total": 100, "reserved": 0, "allocation_ratio": 1});
        daemon.patch("/v1/nodes/n1", json!({"inventory": {"DISK_GB": disk}})).await.expect(200);
        daemon.put("/v1/openstack", json!({"enabled": true})).await.expect(200);
        let import = format!("/v1/images?kind=raw-disk&name={name}");
        daemon.send(Method::POST, &import, &[], name.repeat(4096).into()).await.expect(201);
        daemon
            .post("/v1/vms", json!({"name": name, "image": name, "memory_mib": 64, "disk_gib": 1}))
            .await
            .expect(202);
        let vm_id = text(&daemon.until_status(name, "ACTIVE").await["id"]);
        Self { daemon, vm_id, fingerprint }
    }

    pub fn client(&self, secret: Option<String>) -> Client {
        Client::new(&self.daemon.api, self.fingerprint, secret)
    }

    pub async fn list(&self, path: &str) -> Vec<Value> {
        let list = self.daemon.get(path).await.expect(200).json;
        list["items"].as_array().expect("a list").clone()
    }

    pub async fn names(&self, path: &str) -> BTreeSet<String> {
        self.list(path).await.iter().map(|it| text(&it["name"])).collect()
    }

    pub async fn has_corrected_clock(&self) -> bool {
        self.list("/v1/events?follow=false&limit=1000").await.iter().any(|it| it["what"] == "clock-moved")
    }

    pub async fn token_names(&self) -> BTreeSet<String> {
        self.names("/v1/access-tokens?limit=1000").await
    }
}

pub struct Fleet {
    pub top: Site,
    pub cell: Site,
    pub is_old: bool,
    secrets: BTreeMap<String, String>,
}

impl Fleet {
    /// The cell runs the programs in the folder `released`, if there is one.
    pub async fn start(released: Option<&Path>) -> Self {
        let top = Box::pin(Site::prepare(Daemon::first().await, "office")).await;
        let cell = match released {
            Some(folder) => Daemon::first_of(&folder.join("holmd")).await,
            None => Daemon::first().await,
        };
        let cell = Box::pin(Site::prepare(cell, "till")).await;
        top.daemon.post("/v1/projects", json!({"name": OTHER_PROJECT})).await.expect(201);
        join(&cell.daemon, &top.daemon, CELL).await;
        top.daemon.patch(LABELS, json!({"labels": {"region": REGION}})).await.expect(200);
        top.daemon.until_status(&cell.vm_id, "ACTIVE").await;
        let mut secrets = BTreeMap::new();
        for holder in Holder::all() {
            let token = top.daemon.post("/v1/access-tokens", holder.token(&holder.name())).await.expect(201);
            secrets.insert(holder.name(), text(&token.json["token"]));
        }
        // Every cell gets the last token, so no copy is still on its way after this wait.
        let is_old = released.is_some();
        let due: BTreeSet<_> =
            Holder::all().into_iter().filter(|it| it.is_copied(is_old)).map(Holder::name).collect();
        let copied = async |_: &Daemon| cell.token_names().await.is_superset(&due).then_some(());
        cell.daemon.until("the tokens are copied", copied).await;
        Self { top, cell, is_old, secrets }
    }

    pub fn client(&self, site: &Site, holder: Option<Holder>) -> Client {
        site.client(holder.map(|it| self.secrets[&it.name()].clone()))
    }

    /// The main records of both clusters, and the events that holders have caused. Revisions cannot serve here, because the
    /// reports of nodes and cells raise them too.
    pub async fn contents(&self) -> BTreeSet<String> {
        let lists =
            ["vms", "snapshots", "trash", "volumes", "images", "projects", "access-tokens", "nodes", "cells"];
        let fields = ["id", "name", "status", "power", "run", "pause_requested", "labels", "role"];
        let mut lines = BTreeSet::new();
        for (name, site) in [("top", &self.top), ("cell", &self.cell)] {
            for list in lists {
                for item in site.list(&format!("/v1/{list}")).await {
                    lines.insert(format!(
                        "{name} {list} {}",
                        fields.map(|field| item[field].to_string()).join(" ")
                    ));
                }
            }
            for event in site.list("/v1/events?follow=false&limit=1000").await {
                if self.secrets.keys().any(|holder| event["actor"].to_string().contains(holder.as_str())) {
                    lines.insert(format!("{name} event {event}"));
                }
            }
        }
        lines
    }
}

pub fn text(value: &Value) -> String {
    value.as_str().expect("a string").to_owned()
}
