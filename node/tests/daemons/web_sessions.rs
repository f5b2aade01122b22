//! Signing in to the web page of a closed cluster.

use bytes::Bytes;
use holm_harness::http::speak;
use holm_trust::{NodeKey, Stream, connect_pinned};
use http_body_util::{BodyExt, Full};
use hyper::{Method, Request};
use serde_json::{Value, json};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message;

use crate::closed::close;
use crate::daemon::{Daemon, HttpResponse};
use crate::web_console::{self, assert_echo, next, start_vm};

/// Sends a request such as `GET /v1/vms` over `stream`.
pub async fn send_over(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    line: &str,
    headers: &[(&str, &str)],
) -> HttpResponse {
    let (method, path) = line.split_once(' ').expect("a method and a path");
    let mut request = Request::builder().method(method).uri(path).header("host", "a");
    for (name, value) in headers {
        request = request.header(*name, *value);
    }
    let request = request.body(Full::default()).expect("the request is well-formed");
    let response = speak(stream).await.expect("HTTP").send_request(request).await.expect("a response");
    let (head, body) = response.into_parts();
    let bytes = body.collect().await.expect("a whole body").to_bytes();
    let json = serde_json::from_slice(&bytes).unwrap_or(Value::Null);
    HttpResponse { status: head.status, headers: head.headers, bytes, json }
}

/// Creates a token, and returns its `Authorization` header.
pub async fn bearer(node: &Daemon, name: &str, role: &str) -> String {
    let created = node.post("/v1/access-tokens", json!({"name": name, "role": role})).await.expect(201);
    format!("Bearer {}", created.json["token"].as_str().expect("a token"))
}

pub struct Browser {
    api: String,
    fingerprint: String,
}

pub struct Session {
    cookie: String,
    secret: String,
}

impl Session {
    pub fn headers(&self) -> [(&str, &str); 2] {
        [("cookie", &self.cookie), ("holm-session", &self.secret)]
    }
}

impl Browser {
    pub async fn after_closing(nodes: &mut [Daemon]) -> Self {
        Self { fingerprint: close(nodes).await, api: nodes[0].api.clone() }
    }

    /// The same browser, when the name of the page leads it to `node`.
    pub fn at(&self, node: &Daemon) -> Self {
        Self { api: node.api.clone(), fingerprint: self.fingerprint.clone() }
    }

    async fn connect(&self) -> Stream<TcpStream> {
        let stream = TcpStream::connect(&self.api).await.expect("the daemon listens");
        let fingerprint = self.fingerprint.parse().expect("a fingerprint");
        connect_pinned(stream, fingerprint, &NodeKey::generate()).await.expect("it is a member")
    }

    pub async fn send(&self, line: &str, headers: &[(&str, &str)]) -> HttpResponse {
        send_over(self.connect().await, line, headers).await
    }

    pub async fn sign_in(&self, authorization: &str) -> Session {
        let response = self.send("POST /v1/sessions", &[("authorization", authorization)]).await.expect(201);
        let (cookie, attributes) = response.header("set-cookie").split_once("; ").expect("a cookie");
        assert_eq!(attributes, "Path=/; Secure; HttpOnly; SameSite=Strict");
        let secret = response.json["secret"].as_str().expect("a secret");
        Session { cookie: cookie.to_owned(), secret: secret.to_owned() }
    }

    pub async fn console(&self, session: &Session) -> Result<WebSocketStream<Stream<TcpStream>>, u16> {
        self.websocket(session, "/v1/vms/default%2Fweb/console", "holm-console").await
    }

    pub async fn websocket(
        &self,
        session: &Session,
        path: &str,
        protocol: &str,
    ) -> Result<WebSocketStream<Stream<TcpStream>>, u16> {
        let protocols = [protocol, &format!("holm-session.{}", session.secret)];
        web_console::open_at(path, self.connect().await, &protocols, &[("cookie", &session.cookie)]).await
    }
}

#[tokio::test]
async fn session_needs_both_secrets_and_has_the_rights_of_its_token() {
    let mut nodes = [Daemon::first().await];
    start_vm(&nodes[0], "n1").await;
    let browser = Browser::after_closing(&mut nodes).await;
    let session = browser.sign_in(&bearer(&nodes[0], "monitor", "reader").await).await;
    let [cookie, secret] = session.headers();
    let caller = browser.send("GET /v1/whoami", &[cookie, secret]).await.expect(200).json;
    assert_eq!(
        caller,
        json!({"name": "monitor", "role": "reader", "effective_role": "reader", "project": null})
    );
    browser.send("GET /v1/whoami", &[cookie]).await.expect(401);
    browser.send("GET /v1/whoami", &[secret]).await.expect(401);
    browser.send("GET /v1/whoami", &[cookie, secret, ("origin", "https://other.example")]).await.expect(403);
    browser.send("DELETE /v1/vms/web", &[cookie, secret]).await.expect(403);
    assert_eq!(browser.console(&session).await.err(), Some(403));
    browser.send("POST /v1/sessions", &[("authorization", "Bearer holm_wrong")]).await.expect(401);
}

#[tokio::test]
async fn sign_out_and_token_deletion_end_sessions_with_their_consoles() {
    let first = Daemon::first().await;
    let second = Daemon::joined("n2", &first).await;
    start_vm(&first, "n2").await;
    let mut nodes = [first, second];
    let browser = Browser::after_closing(&mut nodes).await;
    let token = bearer(&nodes[0], "anna", "operator").await;
    let (laptop, phone) = (browser.sign_in(&token).await, browser.sign_in(&token).await);
    let mut on_laptop = browser.console(&laptop).await.unwrap();
    assert_echo(&mut on_laptop, Message::text("#")).await;

    browser.send("DELETE /v1/sessions/current", &laptop.headers()).await.expect(204);
    while next(&mut on_laptop).await.is_some() {}
    browser.send("GET /v1/whoami", &laptop.headers()).await.expect(401);
    let mut on_phone = browser.console(&phone).await.unwrap();
    assert_echo(&mut on_phone, Message::text("#")).await;

    nodes[0].delete("/v1/access-tokens/anna").await.expect(202);
    while next(&mut on_phone).await.is_some() {}
    browser.send("GET /v1/whoami", &phone.headers()).await.expect(401);
    let is_recorded = async |node: &Daemon| {
        let log = String::from_utf8(node.get("/v1/audit?actor=anna").await.bytes.to_vec()).ok()?;
        (log.contains("web/console") && log.contains("POST /v1/sessions")).then_some(())
    };
    nodes[0].until("the audit log has the sign-in and the console", is_recorded).await;
}

#[tokio::test]
async fn restart_keeps_a_session_and_does_not_bring_back_an_ended_one() {
    let mut nodes = [Daemon::first().await];
    let browser = Browser::after_closing(&mut nodes).await;
    let token = bearer(&nodes[0], "anna", "operator").await;
    let (laptop, phone) = (browser.sign_in(&token).await, browser.sign_in(&token).await);
    browser.send("DELETE /v1/sessions/current", &laptop.headers()).await.expect(204);

    nodes[0].kill();
    nodes[0].restart().await;
    browser.send("GET /v1/whoami", &phone.headers()).await.expect(200);
    browser.send("GET /v1/whoami", &laptop.headers()).await.expect(401);
}

#[tokio::test]
async fn link_signs_in_once_and_is_not_a_credential_for_other_routes() {
    let mut nodes = [Daemon::first().await];
    let browser = Browser::after_closing(&mut nodes).await;
    let token = bearer(&nodes[0], "anna", "operator").await;
    let link = browser.send("POST /v1/sign-in-links", &[("authorization", &token)]).await.expect(201).json;
    let page = format!("https://{}/ui/#link=", browser.api);
    let link = format!("Link {}", link["url"].as_str().and_then(|url| url.strip_prefix(&page)).expect(&page));
    browser.send("GET /v1/whoami", &[("authorization", &link)]).await.expect(401);
    let session = browser.sign_in(&link).await;
    assert_eq!(browser.send("GET /v1/whoami", &session.headers()).await.json["name"], "anna");
    browser.send("POST /v1/sessions", &[("authorization", &link)]).await.expect(401);
    // Root has no token to which a session could belong.
    nodes[0].send(Method::POST, "/v1/sign-in-links", &[], Bytes::new()).await.expect(409);
}

#[tokio::test]
async fn pasted_login_opens_a_console_without_a_leader() {
    let mut nodes = Daemon::three().await;
    let vm = json!({"name": "web", "flavor": "tiny", "image": "guest", "node": "n1"});
    nodes[0].post("/v1/vms", vm).await.expect(202);
    nodes[0].until_status("web", "ACTIVE").await;
    let browser = Browser::after_closing(&mut nodes).await;
    let token = bearer(&nodes[0], "anna", "operator").await;
    nodes[1..].iter_mut().for_each(Daemon::kill);
    let has_no_quorum = async |node: &Daemon| (node.try_get("/v1/vms").await?.status == 503).then_some(());
    nodes[0].until("it has no quorum", has_no_quorum).await;

    let session = browser.sign_in(&token).await;
    assert_echo(&mut browser.console(&session).await.unwrap(), Message::text("#")).await;
}
