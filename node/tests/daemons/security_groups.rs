//! Security groups and the options of interfaces respect roles and projects.

use hyper::Method;
use serde_json::{Value, json};

use crate::daemon::{Daemon, HttpResponse};

/// An operator of one project.
struct Operator<'a>(&'a Daemon, String);

impl<'a> Operator<'a> {
    async fn of(daemon: &'a Daemon, project: &str) -> Self {
        let token = json!({"name": format!("ops-{project}"), "role": "operator", "project": project});
        let token = daemon.post("/v1/access-tokens", token).await.expect(201).json["token"].clone();
        Self(daemon, format!("Bearer {}", token.as_str().expect("a token")))
    }

    async fn ask(&self, method: Method, path: &str, body: Value) -> HttpResponse {
        let headers = [("authorization", self.1.as_str()), ("content-type", "application/json")];
        let body = if body.is_null() { String::new() } else { body.to_string() };
        self.0.send(method, path, &headers, body.into()).await
    }
}

fn vm(name: &str, port: &Value) -> Value {
    json!({"name": name, "flavor": "tiny", "image": "guest", "networks": [port]})
}

#[tokio::test(flavor = "multi_thread")]
async fn a_project_neither_uses_nor_sees_the_groups_of_another() {
    let daemon = Daemon::first().await;
    daemon.make_guest().await;
    daemon.post("/v1/projects", json!({"name": "shop"})).await.expect(201);
    let group = daemon.post("/v1/security-groups", json!({"name": "vault"})).await.expect(201).json;
    let guarded = json!({"network": "default", "security_groups": [group["id"]]});
    daemon.post("/v1/vms", vm("secret", &guarded)).await.expect(202);
    let address = daemon.until_status("secret", "ACTIVE").await["ports"][0]["ip"].clone();

    let shop = Operator::of(&daemon, "shop").await;
    let path = format!("/v1/security-groups/{}", group["id"].as_str().expect("an id"));
    shop.ask(Method::GET, &path, Value::Null).await.expect(404);
    shop.ask(Method::PATCH, &path, json!({"remove_rules": [1]})).await.expect(404);
    shop.ask(Method::DELETE, &path, Value::Null).await.expect(404);
    assert_eq!(
        shop.ask(Method::GET, "/v1/security-groups", Value::Null).await.expect(200).json["items"],
        json!([])
    );
    shop.ask(Method::POST, "/v1/vms", vm("web", &guarded)).await.expect(422);
    let rules = json!([{"direction": "ingress", "remote_group": group["id"]}]);
    shop.ask(Method::POST, "/v1/security-groups", json!({"name": "own", "rules": rules})).await.expect(422);
    shop.ask(Method::PATCH, "/v1/networks/default", json!({"domain": "example.org"})).await.expect(404);

    shop.ask(Method::POST, "/v1/vms", vm("web", &json!({"network": "default"}))).await.expect(202);
    let question = format!("/v1/reachability?from=web&to={}&port=80", address.as_str().expect("an address"));
    let separated = shop.ask(Method::GET, &question, Value::Null).await.expect(200).json;
    assert_eq!(separated["verdict"], "blocked");
    assert!(!separated.to_string().contains("secret"), "{separated}");
    daemon.patch("/v1/networks/default", json!({"allow": ["projects:default+shop"]})).await.expect(200);
    let answer = shop.ask(Method::GET, &question, Value::Null).await.expect(200).json;
    assert_eq!(answer["steps"][2]["verdict"], "unknown");
    assert!(!answer.to_string().contains("vault") && !answer.to_string().contains("secret"), "{answer}");
}

#[tokio::test(flavor = "multi_thread")]
async fn only_an_administrator_adds_extra_addresses() {
    let daemon = Daemon::first().await;
    daemon.make_guest().await;
    daemon.post("/v1/networks", json!({"name": "shop"})).await.expect(201);
    let operator = Operator::of(&daemon, "default").await;
    let port = |network: &str, extra: &[&str]| json!({"network": network, "extra_addresses": extra});
    let both = ["10.86.9.1", "10.86.9.2"];
    operator.ask(Method::POST, "/v1/vms", vm("router", &port("default", &both))).await.expect(403);
    daemon.post("/v1/vms", vm("router", &port("default", &both))).await.expect(202);
    daemon.until_status("router", "ACTIVE").await;

    let (interface, more) = ("/v1/vms/router/interfaces/default", ["10.86.9.3"]);
    for (method, path, body) in [
        (Method::PATCH, interface, json!({"extra_addresses": more})),
        (Method::PUT, "/v1/vms/router/networks", json!({"networks": [port("default", &more)]})),
        (Method::POST, "/v1/vms/router/interfaces", port("shop", &both)),
    ] {
        assert_eq!(operator.ask(method, path, body).await.expect(403).json["field"], "extra_addresses");
    }
    for (body, kept) in [
        (json!({"egress_bits_per_s": 64_000}), &both[..]),
        (json!({"extra_addresses": [both[1]]}), &both[1..]),
    ] {
        let changed = operator.ask(Method::PATCH, interface, body).await.expect(202).json;
        assert_eq!(changed["ports"][0]["extra_addresses"], json!(kept));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_tunnel_that_the_groups_would_drop_is_refused_with_the_missing_rule() {
    let daemon = Daemon::first().await;
    daemon.make_guest().await;
    daemon.post("/v1/security-groups", json!({"name": "db"})).await.expect(201);
    daemon
        .post("/v1/vms", vm("db", &json!({"network": "default", "security_groups": ["db"]})))
        .await
        .expect(202);
    daemon.until_status("db", "ACTIVE").await;
    let headers = [("connection", "upgrade"), ("upgrade", holm_api::header::TUNNEL_PROTOCOL)];
    let refused = daemon.send(Method::GET, "/v1/vms/db/tunnel?port=22", &headers, String::new().into()).await;
    let refused = refused.expect(409).json.to_string();
    assert!(refused.contains("holm security-group allow db --from 10.86.0.1 --port 22"), "{refused}");
}
