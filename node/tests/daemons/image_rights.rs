//! Who may download the file of an image.

use hyper::Method;
use serde_json::{Value, json};

use crate::cell_links::authorization_of;
use crate::cells::top_with_cells;
use crate::daemon::Daemon;

pub async fn import(daemon: &Daemon, project: &str, query: &str) -> Value {
    let (path, disk) = (format!("/v1/images?kind=raw-disk&{query}"), vec![7_u8; 8192]);
    daemon.send(Method::POST, &path, &[("holm-project", project)], disk.into()).await.expect(201).json
}

pub async fn download(daemon: &Daemon, authorization: &str, image: &Value) -> u16 {
    let path = format!("/v1/images/{}/data", image.as_str().unwrap());
    daemon.send(Method::GET, &path, &[("authorization", authorization)], "".into()).await.status.as_u16()
}

#[tokio::test(flavor = "multi_thread")]
async fn imported_system_needs_an_operator_of_its_project() {
    let daemon = Daemon::first().await;
    daemon.post("/v1/projects", json!({"name": "shop"})).await.expect(201);
    let images = [
        import(&daemon, "default", "name=server").await,
        import(&daemon, "shop", "name=till").await,
        import(&daemon, "default", "name=debian-13&file_name=debian-13-genericcloud-amd64.qcow2").await,
        import(&daemon, "default", "name=template&property=holm:from_vm=false").await,
    ];
    assert_eq!(images.each_ref().map(|image| image["shared"] == true), [false, false, false, true]);

    for (name, role, project, expected) in [
        ("anna", "reader", None, [403, 403, 403, 200]),
        ("ben", "reader", Some("shop"), [404, 403, 404, 200]),
        ("carl", "operator", Some("shop"), [404, 200, 404, 200]),
        ("dora", "operator", Some("default"), [200, 404, 200, 200]),
        ("emil", "operator", None, [200, 200, 200, 200]),
    ] {
        let token = json!({"name": name, "role": role, "project": project});
        let token = daemon.post("/v1/access-tokens", token).await.expect(201).json;
        let authorization = format!("Bearer {}", token["token"].as_str().unwrap());
        for (image, status) in images.iter().zip(expected) {
            assert_eq!(
                download(&daemon, &authorization, &image["id"]).await,
                status,
                "{name}: {}",
                image["name"]
            );
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn operator_downloads_the_formerly_shared_image_of_their_vm() {
    let daemon = Daemon::first().await;
    daemon.post("/v1/projects", json!({"name": "shop"})).await.expect(201);
    let image = import(&daemon, "default", "name=base").await;
    let mut logins = Vec::new();
    for role in ["operator", "reader"] {
        let token = json!({"name": role, "role": role, "project": "shop"});
        let token = daemon.post("/v1/access-tokens", token).await.expect(201).json;
        logins.push(format!("Bearer {}", token["token"].as_str().unwrap()));
    }
    let vm = json!({"name": "till", "image": "base", "memory_mib": 64, "disk_gib": 1});
    let share = async |value: &str| {
        daemon.patch("/v1/images/base", json!({"properties": {"holm:shared": value}})).await.expect(200)
    };
    for (project, statuses) in [("default", [404, 404]), ("shop", [200, 403])] {
        share("true").await;
        let headers = [("holm-project", project), ("content-type", "application/json")];
        daemon.send(Method::POST, "/v1/vms", &headers, vm.to_string().into()).await.expect(202);
        share("false").await;
        for (login, status) in logins.iter().zip(statuses) {
            assert_eq!(download(&daemon, login, &image["id"]).await, status);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn cell_downloads_only_the_systems_that_it_was_given() {
    let (top, cells) = top_with_cells(&["berlin"]).await;
    let (server, secret) = (import(&top, "default", "name=server").await, authorization_of(&cells[0]).await);
    assert_eq!(download(&top, &secret, &json!("guest")).await, 200);
    assert_eq!(download(&top, &secret, &server["id"]).await, 403);

    assert!(top.post("/v1/images/server/pushes", json!({"cells": ["berlin"]})).await.status.is_success());
    assert_eq!(download(&top, &secret, &server["id"]).await, 200);
    assert_eq!(download(&top, &secret, &server["name"]).await, 403);
}
