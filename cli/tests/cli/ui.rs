//! `holm ui`, with requests as the page sends them.

use std::os::unix::fs::PermissionsExt;
use std::process::Stdio;
use std::time::Duration;

use bytes::Bytes;
use futures::{SinkExt, StreamExt};
use holm_harness::http::{self, Endpoint, HttpResponse};
use holm_testing::send_signal;
use http_body_util::BodyExt;
use hyper::Method;
use nix::sys::signal::Signal;
use sha2::{Digest, Sha256};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::net::TcpStream;
use tokio::process::{Child, Command};
use tokio::time::timeout;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::client::ClientRequestBuilder;

use crate::dev::Dev;
use crate::program::test_server::Act;
use crate::program::{cluster, holm, outcome};

const PATIENCE: Duration = Duration::from_secs(120);

/// A running `holm ui`, and a page that has signed in to it.
struct Page {
    _proxy: Child,
    address: Endpoint,
    origin: String,
    session: String,
}

impl Page {
    async fn open(mut command: Command) -> Self {
        let mut proxy =
            command.stdout(Stdio::piped()).kill_on_drop(true).spawn().expect("holm can be started");
        let mut lines = BufReader::new(proxy.stdout.take().expect("it is piped")).lines();
        let link = lines.next_line().await.expect("it is text").expect("holm prints the link");
        let (origin, secret) = link.split_once("/ui/#link=").expect(&link);
        let address = Endpoint::Tcp(origin.trim_start_matches("http://").parse().expect("an address"));
        let mut page = Self { _proxy: proxy, address, origin: origin.to_owned(), session: String::new() };
        let response = page.sign_in(secret).await.expect(201);
        page.session = response.json["secret"].as_str().expect("a secret").to_owned();
        page
    }

    async fn sign_in(&self, secret: &str) -> HttpResponse {
        self.send(Method::POST, "/v1/sessions", &[("authorization", &format!("Link {secret}"))], "").await
    }

    async fn send(
        &self,
        method: Method,
        path: &str,
        more: &[(&str, &str)],
        body: impl Into<Bytes>,
    ) -> HttpResponse {
        let headers = [&[("origin", self.origin.as_str()), ("holm-session", &self.session)], more].concat();
        http::send(&self.address, method, path, &headers, body.into()).await.expect("the proxy responds")
    }

    async fn get(&self, path: &str) -> HttpResponse {
        self.send(Method::GET, path, &[], "").await
    }

    async fn events(&self) -> hyper::body::Incoming {
        let headers = [("holm-session", self.session.as_str()), ("accept", "text/event-stream")];
        let response =
            http::open(&self.address, Method::GET, "/v1/events?follow=true", &headers, Bytes::new());
        let response = response.await.expect("the proxy responds");
        assert_eq!(response.status(), 200);
        response.into_body()
    }
}

/// A node that has a web page, and reacts to requests for `/v1/vms` with `act`.
async fn node(act: fn() -> Act) -> (crate::program::test_server::TestServer, String) {
    cluster(move |got| match got.target.as_str() {
        "/v1/whoami" => {
            Act::json(200, &serde_json::json!({"name": "anna", "role": "operator", "project": null}))
        }
        "/ui/" => Act::Answer(200, "text/html", "page".into()),
        "/v1/vms" => act(),
        _ => Act::problem(404, "no_such_route", "there is no such path"),
    })
    .await
}

fn empty() -> Act {
    Act::json(200, &serde_json::json!({}))
}

#[tokio::test]
async fn page_uses_the_login_for_uploads_events_and_consoles() {
    let Some(dev) = Dev::new() else { return };
    dev.good(&["dev", "up", "--nodes", "1", "--hypervisor", "simulated"]);
    let home = tempfile::tempdir().expect("there is a temporary directory");
    let holm = |args: &[&str]| {
        let mut command = Command::from(dev.command(args, &[("HOME", home.path().to_str().expect("text"))]));
        if args[0] != "access" {
            command.env_remove("HOLM_ENDPOINTS");
        }
        command
    };
    let good = async |args: &[&str]| {
        let output = holm(args).output().await.expect("holm can be started");
        assert!(output.status.success(), "{args:?}: {output:?}");
        String::from_utf8(output.stdout).expect("it is text")
    };
    good(&["access", "close"]).await;
    let page = Page::open(holm(&["ui"])).await;
    assert_eq!(page.get("/v1/whoami").await.expect(200).json["role"], "administrator");
    assert!(
        page.get("/ui/vms").await.expect(200).header("content-security-policy").contains("script-src 'self'")
    );

    let mut events = page.events().await;
    let guest = home.path().join("guest.elf");
    dev.good(&["dev", "guest", guest.to_str().expect("text")]);
    let mut image = std::fs::read(guest).expect("it was written");
    image.resize(3 << 20, 7);
    let sha256 = hex::encode(Sha256::digest(&image));
    page.send(Method::POST, "/v1/images?name=uploaded&kind=kernel", &[("holm-sha256", &sha256)], image)
        .await
        .expect(201);
    let announced = async {
        let mut seen = String::new();
        while !seen.contains("uploaded") {
            let frame = events.frame().await.expect("the stream is open").expect("a frame");
            seen += &String::from_utf8_lossy(&frame.into_data().expect("data"));
        }
    };
    timeout(PATIENCE, announced).await.expect("the stream announces the image");

    good(&["vm", "create", "web", "--memory", "64", "--image", "uploaded"]).await;
    let url = format!("ws://{}/v1/vms/web/console", page.address).parse().expect("a URI");
    let request = ClientRequestBuilder::new(url)
        .with_header("origin", &page.origin)
        .with_sub_protocol("holm-console")
        .with_sub_protocol(format!("holm-session.{}", page.session));
    let stream = TcpStream::connect(page.address.to_string()).await.expect("the proxy listens");
    let (mut console, _) =
        Box::pin(tokio_tungstenite::client_async(request, stream)).await.expect("a WebSocket");
    console.send(Message::text("#")).await.expect("the console is open");
    let echoed = async {
        while !console.next().await.expect("it is open").expect("a message").into_data().ends_with(b"#") {}
    };
    timeout(PATIENCE, echoed).await.expect("the guest echoes the key");

    let api = dev.nodes()[0]["api"].as_str().expect("an address").to_owned();
    assert!(good(&["ui", "--link"]).await.starts_with(&format!("https://{api}/ui/#link=")));
}

#[tokio::test]
async fn proxy_ends_the_streams_of_a_silent_node_and_switches_to_another() {
    let Some(dev) = Dev::new() else { return };
    dev.good(&["dev", "up", "--nodes", "3", "--hypervisor", "simulated"]);
    let first = dev.nodes()[0]["api"].as_str().expect("an address").to_owned();
    let page = Page::open(holm(&["ui", "--endpoint", &first])).await;
    let events = page.events().await;
    send_signal(dev.pid(0), Signal::SIGSTOP);
    let (ended, health) = tokio::join!(timeout(PATIENCE, events.collect()), page.get("/health"));
    send_signal(dev.pid(0), Signal::SIGCONT);
    assert!(ended.expect("the stream ends").is_err());
    assert!(health.json["node"] == "n2" || health.json["node"] == "n3", "{}", health.json);
}

#[tokio::test]
async fn unanswered_write_is_repeated_only_with_an_idempotency_key() {
    for (headers, status, repeated) in [(&[("idempotency-key", "k")][..], 200, 1), (&[], 504, 0)] {
        let ((_failing, first), (working, second)) = (node(|| Act::Close).await, node(empty).await);
        let page = Page::open(holm(&["ui", "--endpoint", &format!("{first},{second}")])).await;
        page.send(Method::POST, "/v1/vms", headers, "{}").await.expect(status);
        assert_eq!(working.got().iter().filter(|got| got.body == "{}").count(), repeated);
    }
}

#[tokio::test]
async fn only_signed_in_requests_reach_the_node_and_they_carry_no_local_secret() {
    let (node, endpoint) = node(empty).await;
    let page = Page::open(holm(&["ui", "--endpoint", &endpoint])).await;
    assert_eq!(page.sign_in("wrong").await.expect(401).header("holm-sign-in"), "link");
    page.send(Method::GET, "/v1/vms", &[("cookie", "a=b"), ("authorization", "Bearer x")], "")
        .await
        .expect(200);
    page.send(Method::DELETE, "/v1/sessions/current", &[], "").await.expect(204);
    page.get("/v1/vms").await.expect(401);
    let got: Vec<_> = node.got().into_iter().filter(|got| got.target == "/v1/vms").collect();
    assert_eq!(got.len(), 1);
    assert_eq!(
        ["holm-session", "cookie", "origin", "authorization"].map(|name| got[0].header(name)),
        [None; 4]
    );
}

#[tokio::test]
async fn browser_is_started_with_a_link_that_signs_in() {
    let (_node, endpoint) = node(empty).await;
    let folder = tempfile::tempdir().expect("there is a temporary directory");
    let (text, script) = (folder.path().join("text"), folder.path().join("browser"));
    std::fs::write(&text, "#!/bin/sh\necho \"$1\" > \"$0.link\"\n").expect("it can be written");
    std::fs::set_permissions(&text, std::fs::Permissions::from_mode(0o755)).expect("it is ours");
    holm_harness::binary::copy(&text, &script).expect("it can be copied");
    let mut command = holm(&["ui", "--endpoint", &endpoint]);
    command.env("BROWSER", &script);
    let page = Page::open(command).await;
    let written = async {
        loop {
            match std::fs::read_to_string(script.with_extension("link")) {
                Ok(link) if link.ends_with('\n') => return link,
                _ => tokio::time::sleep(Duration::from_millis(20)).await,
            }
        }
    };
    let link = timeout(PATIENCE, written).await.expect("the browser is started");
    page.sign_in(link.trim().rsplit('=').next().expect("a secret")).await.expect(201);
}

#[tokio::test]
async fn node_without_a_page_is_reported_with_the_next_step() {
    let (_node, endpoint) = cluster(|got| match got.target.as_str() {
        "/v1/whoami" => {
            Act::json(200, &serde_json::json!({"name": "anna", "role": "reader", "project": null}))
        }
        _ => Act::problem(404, "no_such_route", "there is no such path"),
    })
    .await;
    let (code, _, errors) = outcome(&["ui", "--endpoint", &endpoint]).await;
    assert!(code == 1 && errors.contains("has no web page") && errors.contains("upgrade holmd"), "{errors}");
}
