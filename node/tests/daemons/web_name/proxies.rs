//! Reverse proxies that end TLS and report their clients. The tests of the web page use a real nginx.

use serde_json::json;
use tokio::net::{TcpSocket, TcpStream};

use super::api;
use crate::daemon::{Daemon, address};
use crate::web_sessions::{Browser, bearer, send_over};

const ORIGIN: &str = "https://holm.example.com";

async fn connect(node: &Daemon, from: std::net::IpAddr) -> TcpStream {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind((from, 0).into()).unwrap();
    socket.connect(api(node)).await.unwrap()
}

#[tokio::test]
async fn only_a_trusted_proxy_ends_tls_and_names_its_client() {
    let mut nodes = [Daemon::first().await];
    let browser = Browser::after_closing(&mut nodes).await;
    let (node, proxy, stranger) = (&nodes[0], address(), address());
    let token = bearer(node, "anna", "administrator").await;
    for (body, status) in [
        (json!({}), 422),
        (json!({"trusted_proxies": ["0.0.0.0/0"]}), 422),
        (json!({"trusted_proxies": ["proxy.example.com"]}), 422),
        (json!({"trusted_proxies": [proxy]}), 200),
    ] {
        let mut body = body;
        body["name"] = json!("holm.example.com");
        node.put("/v1/web", body).await.expect(status);
    }
    assert_eq!(node.get("/v1/sso").await.json["redirect_uri"], format!("{ORIGIN}/v1/sso/callback"));

    let forwarded = |client, protocol| {
        [
            ("authorization", token.as_str()),
            ("origin", ORIGIN),
            ("x-forwarded-for", client),
            ("x-forwarded-proto", protocol),
        ]
    };
    let line = "POST /v1/sessions";
    send_over(connect(node, proxy).await, line, &forwarded("198.51.100.1, 192.0.2.7", "https"))
        .await
        .expect(201);
    send_over(connect(node, proxy).await, line, &forwarded("192.0.2.8", "http")).await.expect(426);
    send_over(connect(node, stranger).await, line, &forwarded("192.0.2.9", "https")).await.expect(426);
    browser.send(line, &forwarded("192.0.2.10", "https")).await.expect(201);
    let log = node.get("/v1/audit?actor=anna").await.json;
    let sources: Vec<_> =
        log["items"].as_array().unwrap().iter().map(|it| it["from"].as_str().unwrap()).collect();
    assert!(matches!(sources[..], [direct, "192.0.2.7"] if direct.starts_with("127.")), "{sources:?}");

    node.delete("/v1/web").await.expect(200);
    send_over(connect(node, proxy).await, line, &forwarded("192.0.2.7", "https")).await.expect(426);
}

#[tokio::test]
async fn new_proxy_keeps_the_certificate_of_the_nodes() {
    let node = Daemon::first().await;
    super::set(&node, Some(super::PORT)).await;
    let body = |name: &str| json!({"name": name, "trusted_proxies": ["10.0.0.5"]});
    node.put("/v1/web", body("other.example.com")).await.expect(409);
    let status = node.put("/v1/web", body(super::NAME)).await.expect(200).json;
    assert_eq!(status["web"]["port"], super::PORT);
    super::set(&node, None).await;
    assert_eq!(node.get("/v1/web").await.json["trusted_proxies"], json!(["10.0.0.5"]));
}
