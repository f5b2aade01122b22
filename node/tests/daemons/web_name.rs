//! The cluster's web name and certificate.

mod guests;
mod proxies;

use std::net::{SocketAddr, TcpListener};
use std::process::Command;
use std::time::{Duration, SystemTime};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Value, json};

use crate::daemon::Daemon;
use crate::web_certificates::{NAME, connect, listen, self_signed};
use crate::web_sessions::send_over;

const PORT: u16 = 18_444;
pub const DAY: Duration = Duration::from_hours(24);

/// A certificate, and a text with it and its key.
pub fn issue(until: SystemTime) -> (Vec<u8>, String) {
    let key = rcgen::KeyPair::generate().expect("a key");
    let mut params = rcgen::CertificateParams::new(["*.example.com".to_owned()]).expect("a name");
    params.not_after = until.into();
    let certificate = params.self_signed(&key).expect("a certificate").der().to_vec();
    let blocks =
        [("CERTIFICATE", &certificate), ("PRIVATE KEY", &key.serialize_der())].map(|(label, der)| {
            format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", BASE64_STANDARD.encode(der))
        });
    (certificate, blocks.concat())
}

fn api(node: &Daemon) -> SocketAddr {
    node.api.trim_start_matches("http://").parse().expect("an address")
}

fn address(node: &Daemon) -> SocketAddr {
    SocketAddr::new(api(node).ip(), PORT)
}

async fn set(node: &Daemon, port: Option<u16>) -> Vec<u8> {
    let (certificate, text) = issue(SystemTime::now() + DAY * 90);
    node.put("/v1/web", json!({"name": NAME, "port": port, "certificate": text})).await.expect(200);
    certificate
}

async fn until_states(node: &Daemon, expected: &[&str]) {
    node.until("the nodes have reported", async |node| {
        let status = node.get("/v1/web").await.json;
        let states = status["nodes"].as_array()?.iter().filter_map(|it| it["state"].as_str());
        states.eq(expected.iter().copied()).then_some(())
    })
    .await;
}

async fn until_problem(node: &Daemon, kind: &str) -> Value {
    node.until(kind, async |node| {
        let list = node.get("/v1/problems").await.json;
        list["problems"].as_array()?.iter().find(|it| it["kind"] == kind).cloned()
    })
    .await
}

#[tokio::test]
async fn every_node_opens_renews_and_closes_the_web_name() {
    let first = Daemon::first().await;
    let second = Daemon::joined("n2", &first).await;
    let other_program = TcpListener::bind(address(&second)).expect("the port is free");
    set(&first, Some(PORT)).await;
    until_states(&first, &["serving", "failed"]).await;
    assert_eq!(until_problem(&first, "web-unavailable").await["name"], "n2");
    drop(other_program);
    until_states(&first, &["serving"; 2]).await;

    let renewed = set(&first, None).await;
    until_states(&first, &["serving"; 2]).await;
    for node in [&first, &second] {
        for (port, status) in [(PORT, 200), (8080, 403)] {
            let stream = connect(address(node), NAME, &renewed).await.expect("the renewed certificate");
            send_over(stream, "GET /v1/vms", &[("origin", &format!("https://{NAME}:{port}"))])
                .await
                .expect(status);
        }
    }
    first.delete("/v1/web").await.expect(200);
    second.until("the port is closed", async |node| TcpListener::bind(address(node)).ok()).await;
}

#[tokio::test]
async fn refused_certificate_leaves_the_current_one_in_use() {
    let mut node = Daemon::first().await;
    let current = set(&node, Some(PORT)).await;
    let [valid, expired] = [SystemTime::now() + DAY, SystemTime::now() - DAY].map(|until| issue(until).1);
    for (body, expected) in [
        (json!({"name": NAME, "certificate": expired}), "expired at"),
        (json!({"name": "example.org", "certificate": valid}), "Its names are *.example.com"),
        (json!({"name": "holm.example.com:443", "certificate": valid}), "must be a DNS name"),
        (json!({"name": NAME, "certificate": valid, "key": expired}), "does not belong"),
        (json!({"name": NAME, "certificate": valid, "port": api(&node).port()}), "is the API port"),
    ] {
        let refusal = node.put("/v1/web", body).await.json.to_string();
        assert!(refusal.contains(expected) && !refusal.contains("BEGIN"), "{refusal}");
    }
    node.kill();
    node.restart().await;
    node.until("the port is open", async |node| std::net::TcpStream::connect(address(node)).ok()).await;
    assert!(connect(address(&node), NAME, &current).await.is_some());
}

#[tokio::test]
async fn configured_listener_serves_both_certificates() {
    let mut node = Daemon::first().await;
    let configured = listen(&mut node, "").await;
    let certificate = set(&node, Some(PORT)).await;
    until_states(&node, &["serving"]).await;
    assert!(connect(configured, NAME, &certificate).await.is_some());
    assert!(connect(configured, &configured.ip().to_string(), &self_signed(&node)).await.is_some());
}

#[tokio::test]
async fn expiry_of_a_file_and_of_the_web_name_are_problems() {
    let mut node = Daemon::first().await;
    std::fs::write(node.data_dir().join("own.pem"), issue(SystemTime::now() - DAY).1)
        .expect("it can be written");
    listen(&mut node, "certificate = 'own.pem'\nkey = 'own.pem'\n").await;
    assert_eq!(until_problem(&node, "certificate-expired").await["severity"], "critical");
    let body = json!({"name": NAME, "port": PORT, "certificate": issue(SystemTime::now() + DAY * 5).1});
    assert_eq!(node.put("/v1/web", body).await.expect(200).json["web"]["state"], "expiring");
    assert_eq!(until_problem(&node, "certificate-expiring").await["severity"], "warning");
}

#[tokio::test]
async fn web_name_and_vms_cannot_share_a_port() {
    let node = Daemon::first().await;
    node.make_guest().await;
    set(&node, Some(PORT)).await;
    let vm =
        |port: u16| json!({"name": "web", "flavor": "tiny", "image": "guest", "publish": [port.to_string()]});
    let refusal = node.post("/v1/vms", vm(PORT)).await.expect(422).json.to_string();
    assert!(refusal.contains("is reserved for the web name"), "{refusal}");
    node.post("/v1/vms", vm(PORT + 1)).await.expect(202);
    let body = json!({"name": NAME, "port": PORT + 1, "certificate": issue(SystemTime::now() + DAY).1});
    let refusal = node.put("/v1/web", body).await.expect(409).json.to_string();
    assert!(refusal.contains("is published by VM web"), "{refusal}");
}

#[tokio::test]
async fn loopback_and_open_cluster_get_warnings() {
    let node = Daemon::first().await;
    let body = json!({"name": NAME, "port": PORT, "certificate": issue(SystemTime::now() + DAY).1});
    let warnings = node.put("/v1/web", body).await.expect(200).json["warnings"].to_string();
    assert!(warnings.contains("only its own host"), "{warnings}");
    assert!(warnings.contains("can read this key"), "{warnings}");
}

#[tokio::test]
async fn keys_of_openssl_are_served_unless_browsers_refuse_them() {
    if holm_testing::skips_without("keys_of_openssl_are_served_unless_browsers_refuse_them", &["openssl"]) {
        return;
    }
    let node = Daemon::first().await;
    for (generate, status) in [
        ("genrsa -traditional 2048", 200),
        ("ecparam -genkey -name prime256v1", 200),
        ("genpkey -algorithm ed25519", 422),
    ] {
        let script = format!(
            "openssl {generate} | tee key.pem; openssl req -x509 -key key.pem -subj /CN=test -addext subjectAltName=DNS:{NAME}"
        );
        let output =
            Command::new("sh").args(["-ec", &script]).current_dir(node.path()).output().expect("sh runs");
        assert!(output.status.success(), "{output:?}");
        let body =
            json!({"name": NAME, "port": PORT, "certificate": String::from_utf8_lossy(&output.stdout)});
        node.put("/v1/web", body).await.expect(status);
        until_states(&node, &["serving"]).await;
    }
}
