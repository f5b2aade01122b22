//! Roles, projects and the audit log through REST. A token is its owner in an open cluster too, so none has to be closed
//! for these.

use http_body_util::BodyExt;
use hyper::Method;
use serde_json::{Value, json};
use tokio::io::AsyncReadExt;

use crate::daemon::{Daemon, HttpResponse, PATIENCE};

/// Somebody with an access token.
pub struct Person(pub String);

impl Person {
    pub async fn new(daemon: &Daemon, token: Value) -> Self {
        let token = daemon.post("/v1/access-tokens", token).await.expect(201).json["token"].clone();
        Self(format!("Bearer {}", token.as_str().expect("the secret is shown once")))
    }

    pub async fn ask(&self, daemon: &Daemon, method: Method, path: &str, body: Value) -> HttpResponse {
        let headers = [("authorization", self.0.as_str()), ("content-type", "application/json")];
        let body = if body.is_null() { String::new() } else { body.to_string() };
        daemon.send(method, path, &headers, body.into()).await
    }

    pub async fn get(&self, daemon: &Daemon, path: &str) -> HttpResponse {
        self.ask(daemon, Method::GET, path, Value::Null).await
    }
}

fn vm(name: &str) -> Value {
    json!({"name": name, "flavor": "tiny", "image": "guest"})
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_does_what_its_role_allows_until_it_is_deleted() {
    let daemon = Daemon::first().await;
    daemon.make_guest().await;
    let reader = Person::new(&daemon, json!({"name": "eve", "role": "reader"})).await;
    let who = reader.get(&daemon, "/v1/whoami").await.expect(200).json;
    assert_eq!(who, json!({"name": "eve", "role": "reader", "effective_role": "reader", "project": null}));
    reader.get(&daemon, "/v1/vms").await.expect(200);
    let refused = reader.ask(&daemon, Method::POST, "/v1/vms", vm("web")).await.expect(403).json;
    assert_eq!(refused["code"], "forbidden");
    assert_eq!(refused["detail"], "POST /v1/vms requires the role operator, but `eve` has the role reader");

    let operator = Person::new(&daemon, json!({"name": "ops", "role": "operator"})).await;
    operator.ask(&daemon, Method::POST, "/v1/vms", vm("web")).await.expect(202);
    let events = daemon.get("/v1/events?follow=false&limit=1000").await.expect(200).json;
    let created = events["items"].as_array().into_iter().flatten();
    let created = created.filter(|event| event["kind"] == "vm" && event["what"] == "created");
    assert_eq!(created.map(|event| event["actor"].clone()).collect::<Vec<_>>(), [json!("ops")]);
    let bridge = json!({"name": "lan", "kind": "bridge", "device": "none0"});
    operator.ask(&daemon, Method::POST, "/v1/networks", bridge).await.expect(403);
    operator.ask(&daemon, Method::POST, "/v1/flavors", json!({})).await.expect(403);
    operator.get(&daemon, "/v1/access-tokens").await.expect(403);

    let tokens = daemon.get("/v1/access-tokens").await.expect(200).json;
    assert_eq!((&tokens["items"][0]["name"], &tokens["items"][0]["token"]), (&json!("eve"), &Value::Null));
    daemon.delete("/v1/access-tokens/eve").await.expect(202);
    let refused = reader.get(&daemon, "/v1/whoami").await.expect(401);
    assert_eq!(
        (refused.header("www-authenticate"), &refused.json["code"]),
        ("Bearer", &json!("unauthenticated"))
    );
    assert_eq!(daemon.get("/v1/whoami").await.expect(200).json["name"], "admin", "without one, as ever");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_of_one_project_sees_and_changes_that_project_only() {
    let daemon = Daemon::first().await;
    daemon.make_guest().await;
    daemon.post("/v1/projects", json!({"name": "shop"})).await.expect(201);
    let token = json!({"name": "till", "role": "operator", "project": "shop"});
    let till = Person::new(&daemon, token).await;
    let mut vault = vm("vault");
    vault["publish"] = json!(["8080:80"]);
    let others = daemon.post("/v1/vms", vault).await.expect(202).json["id"].clone();
    let others = others.as_str().expect("an id");
    let group = json!({"name": "pair", "policy": "affinity"});
    let group = daemon.post("/v1/server-groups", group).await.expect(201).json["id"].clone();

    // The image is one of `default`, which all projects share.
    let own = till.ask(&daemon, Method::POST, "/v1/vms", vm("web")).await.expect(202).json;
    assert_eq!(own["project"], "shop");
    let seen = till.get(&daemon, "/v1/vms").await.expect(200).json;
    assert_eq!(seen["items"].as_array().map(Vec::len), Some(1));
    till.get(&daemon, "/v1/vms?all_projects=true").await.expect(403);
    for path in ["", "/explain", "/log"] {
        till.get(&daemon, &format!("/v1/vms/{others}{path}")).await.expect(404);
    }
    till.ask(&daemon, Method::DELETE, &format!("/v1/vms/{others}"), Value::Null).await.expect(404);
    till.ask(&daemon, Method::DELETE, "/v1/images/guest", Value::Null).await.expect(404);
    for (field, value) in [("group", group), ("different_host", json!([others]))] {
        let mut body = vm("next");
        body[field] = value;
        let refused = till.ask(&daemon, Method::POST, "/v1/vms", body).await.expect(422).json;
        assert_eq!((&refused["code"], &refused["field"]), (&json!("unknown_reference"), &json!(field)));
    }
    let mut taken = vm("next");
    taken["publish"] = json!(["8080:80"]);
    let refused = till.ask(&daemon, Method::POST, "/v1/vms", taken).await.expect(422).json;
    let detail = refused["detail"].as_str().expect("a sentence");
    assert!(detail.contains(others) && !detail.contains("vault"), "{detail}");

    // It learns what becomes of its own VM, also after that was deleted.
    daemon.until_status("vault", "ACTIVE").await;
    let own = own["id"].as_str().expect("an id");
    till.ask(&daemon, Method::DELETE, &format!("/v1/vms/{own}"), Value::Null).await.expect(202);
    let events = daemon
        .until("the VM is deleted", async |daemon| {
            let events = till.get(daemon, "/v1/events?follow=false&limit=1000").await.expect(200).json;
            let is_end = |event: &Value| event["id"] == *own && event["what"] == "deleted";
            events["items"].as_array()?.iter().any(is_end).then_some(events)
        })
        .await;
    let named = |event: &Value| event["id"] == *others || event["kind"] == "node";
    assert!(!events["items"].as_array().into_iter().flatten().any(named), "{events}");

    let headers = [("authorization", till.0.as_str()), ("holm-project", "default")];
    let refused = daemon.send(Method::GET, "/v1/vms", &headers, Default::default()).await.expect(403).json;
    assert_eq!(refused["detail"], "`till` is limited to the project `shop`, and cannot access `default`");
}

#[tokio::test(flavor = "multi_thread")]
async fn open_streams_end_with_their_token() {
    let daemon = Daemon::first().await;
    let other = Daemon::joined("n2", &daemon).await;
    daemon.make_guest().await;
    let mut web = vm("web");
    web["node"] = json!("n1");
    daemon.post("/v1/vms", web).await.expect(202);
    daemon.until_status("web", "ACTIVE").await;
    let ops = Person::new(&daemon, json!({"name": "ops", "role": "operator"})).await;
    let open = async |node: &Daemon, person: &Person, path: &str| {
        let headers =
            [("authorization", person.0.as_str()), ("connection", "upgrade"), ("upgrade", "holm-console")];
        node.open(Method::GET, path, &headers, Default::default()).await.expect("an answer")
    };
    let mut consoles = Vec::new();
    for node in [&daemon, &other] {
        let mut console = open(node, &ops, "/v1/vms/web/console").await;
        assert_eq!(console.status(), 101, "through {}", node.name);
        consoles.push(hyper::upgrade::on(&mut console).await.expect("the console"));
    }
    let log = open(&other, &ops, "/v1/vms/web/log?follow=true").await;
    let events = open(&daemon, &ops, "/v1/events").await;
    let short = Person::new(&daemon, json!({"name": "short", "role": "reader", "ttl_s": 20})).await;
    let expiring = open(&daemon, &short, "/v1/events").await;
    let statuses = [&log, &events, &expiring].map(|stream| stream.status().as_u16());
    assert_eq!(statuses, [200; 3], "the streams are open");
    // The stream of a token that expires ends by itself.
    tokio::time::timeout(PATIENCE, expiring.into_body().collect()).await.expect("it ends").expect("in order");
    daemon.delete("/v1/access-tokens/ops").await.expect(202);
    for console in consoles {
        let mut console = hyper_util::rt::TokioIo::new(console);
        let read = async { while console.read(&mut [0; 1024]).await.is_ok_and(|length| length > 0) {} };
        tokio::time::timeout(PATIENCE, read).await.expect("the console ends");
    }
    for stream in [log, events] {
        let ended = tokio::time::timeout(PATIENCE, stream.into_body().collect()).await;
        assert!(ended.is_ok(), "a stream goes on without its token");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn repeated_creation_of_a_token_makes_one_and_shows_its_secret_once() {
    let daemon = Daemon::first().await;
    let headers = [("idempotency-key", "one"), ("content-type", "application/json")];
    let body = json!({"name": "ci", "role": "reader", "ttl_s": 60}).to_string();
    let create = async || {
        let body = body.clone().into();
        daemon.send(Method::POST, "/v1/access-tokens", &headers, body).await.expect(201)
    };
    let (first, second) = (create().await, create().await);
    assert!(first.json["token"].as_str().is_some_and(|token| token.starts_with("holm_")));
    assert_eq!((second.header("holm-duplicate"), &second.json["token"]), ("true", &Value::Null));
    assert_eq!(first.json["expires_at"], second.json["expires_at"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_open_cluster_says_what_closing_it_waits_for() {
    let daemon = Daemon::first().await;
    let access = daemon.get("/v1/access").await.expect(200).json;
    assert_eq!((&access["mode"], &access["fingerprint"]), (&json!("open"), &Value::Null));
    assert_eq!(access["nodes"], json!([{"name": "n1", "has_key": false, "needs_new_key": false}]));
    let refused = daemon.put("/v1/access", json!({"mode": "closed"})).await.expect(409).json;
    assert!(refused["detail"].as_str().is_some_and(|detail| detail.contains("no key yet: n1.")), "{refused}");
    let refused = daemon.post("/v1/join-tokens", json!({})).await.expect(409).json;
    assert!(refused["detail"].as_str().is_some_and(|detail| detail.contains("no certificate authority")));
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_and_refusals_are_in_the_audit_log_without_secrets() {
    let daemon = Daemon::first().await;
    let eve = Person::new(&daemon, json!({"name": "eve", "role": "reader"})).await;
    eve.get(&daemon, "/v1/vms").await.expect(200);
    let refused = eve.ask(&daemon, Method::DELETE, "/v1/vms/web?x=1", Value::Null).await.expect(403);
    let stranger = Person("Bearer holm_stolen".to_owned());
    stranger.get(&daemon, "/v1/vms").await.expect(401);
    // Requests do not wait for their records.
    let records = daemon
        .until("the audit log has the records", async |daemon| {
            let mut records = daemon.get("/v1/audit").await.expect(200).json["items"].as_array()?.clone();
            records.reverse();
            (records.len() >= 3).then_some(records)
        })
        .await;
    let told = |record: &Value| ["actor", "what", "status"].map(|field| record[field].clone());
    assert_eq!(records.len(), 3, "{records:?}");
    assert_eq!(told(&records[0]), [json!("admin"), json!("POST /v1/access-tokens"), json!(201)]);
    assert_eq!(told(&records[1]), [json!("eve"), json!("DELETE /v1/vms/web"), json!(403)]);
    assert_eq!(told(&records[2]), [Value::Null, json!("GET /v1/vms"), json!(401)]);
    assert_eq!(records[1]["id"], refused.json["request_id"]);
    eve.get(&daemon, "/v1/audit").await.expect(403);
    let administrator = Person::new(&daemon, json!({"name": "ada", "role": "administrator"})).await;
    for path in ["nodes/1/audit/read", "nodes/1/audit/copy", "nodes/1/audit/hand-over", "cells/audit/copy"] {
        administrator.ask(&daemon, Method::POST, &format!("/v1/from-{path}"), json!({})).await.expect(403);
    }
    let files =
        ["audit.log", "refusals.log"].map(|file| std::fs::read_to_string(daemon.data_dir().join(file)));
    let text = files.map(|file| file.expect("the log")).concat();
    assert!(!text.contains("stolen") && !text.contains(&eve.0["Bearer holm_".len()..]), "{text}");
}

#[tokio::test(flavor = "multi_thread")]
async fn image_of_a_vm_is_downloaded_only_by_operators_and_that_is_audited() {
    let daemon = Daemon::first().await;
    let disk = json!({"total": 100, "reserved": 0, "allocation_ratio": 1});
    daemon.patch("/v1/nodes/n1", json!({"inventory": {"DISK_GB": disk}})).await.expect(200);
    daemon.make_guest().await;
    daemon
        .post(
            "/v1/vms",
            json!({"name": "web", "image": "guest", "vcpus": 1, "memory_mib": 64, "disk_gib": 1}),
        )
        .await
        .expect(202);
    daemon.until_status("web", "ACTIVE").await;
    crate::snapshots::assert_succeeded(
        &crate::snapshots::perform(&daemon, "/v1/vms/web/image", json!({"name": "golden"})).await,
    );
    let eve = Person::new(&daemon, json!({"name": "eve", "role": "reader"})).await;
    let otto = Person::new(&daemon, json!({"name": "otto", "role": "operator"})).await;
    let download = async |person: &Person, image: &str| {
        let headers = [
            ("authorization", person.0.as_str()),
            ("range", "bytes=0-9"),
            ("accept", holm_vmm::image_store::SPARSE),
        ];
        daemon
            .send(
                Method::GET,
                &format!("/v1/images/{image}/data"),
                &headers[..if *person.0 == eve.0 { 3 } else { 2 }],
                "".into(),
            )
            .await
    };
    download(&eve, "golden").await.expect(403);
    eve.get(&daemon, "/v1/images/guest/data").await.expect(200);
    download(&otto, "golden").await.expect(206);
    let recorded = async |daemon: &Daemon| {
        Some(daemon.get("/v1/audit?actor=otto").await.json["items"][0].clone()).filter(Value::is_object)
    };
    let record = daemon.until("the download is recorded", recorded).await;
    assert_eq!(
        (&record["what"], &record["names"]),
        (&json!("GET /v1/images/golden/data"), &json!(["image golden"]))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn audit_log_of_each_node_has_the_records_of_all_and_names_a_node_that_is_down() {
    let mut nodes = Daemon::three().await;
    for (name, node) in ["a", "b", "c"].into_iter().zip(&nodes) {
        node.post("/v1/projects", json!({"name": name})).await.expect(201);
    }
    let projects = async |node: &Daemon, query: &str| {
        let log = node.get(&format!("/v1/audit?{query}")).await.expect(200).json;
        let items = log["items"].as_array().expect("records").clone();
        // An attempt that found no leader is repeated, and has a record too.
        let is_one = |record: &&Value| record["what"] == "POST /v1/projects" && record["status"] == 201;
        let by =
            items.iter().filter(is_one).map(|record| record["node"].as_str().expect("a name").to_owned());
        (by.collect::<Vec<_>>(), log)
    };
    nodes[0]
        .until("each node has written its record", async |node| {
            (projects(node, "limit=1000").await.0 == ["n3", "n2", "n1"]).then_some(())
        })
        .await;
    assert_eq!(projects(&nodes[2], "node=n2").await.0, ["n2"]);
    assert_eq!(projects(&nodes[1], "since=2100-01-01T00:00:00Z").await.0, [""; 0]);
    // Page by page, nothing is missing and nothing comes twice.
    let (mut paged, mut query) = (Vec::new(), "limit=1".to_owned());
    loop {
        let (found, log) = projects(&nodes[1], &query).await;
        paged.extend(found);
        let Some(next) = log["next"].as_str() else { break };
        query = format!("limit=1&marker={next}");
    }
    assert_eq!(paged, ["n3", "n2", "n1"]);
    nodes[1].get("/v1/audit?since=yesterday").await.expect(400);
    nodes[1].get("/v1/audit?marker=1").await.expect(400);

    let copy = nodes[0].data_dir().join("audit-copies/n2+2+audit.log");
    nodes[0]
        .until("the record of n2 is copied", async |_| {
            let text = std::fs::read_to_string(&copy).ok()?;
            text.lines()
                .any(|line| line.contains("/v1/projects") && line.contains(r#""status":201"#))
                .then_some(())
        })
        .await;
    nodes[1].kill();
    let (found, log) = projects(&nodes[0], "limit=1000").await;
    assert_eq!(
        (found, &log["unanswered"][0]["node"]),
        (["n3", "n2", "n1"].map(str::to_owned).to_vec(), &json!("n2"))
    );
}
