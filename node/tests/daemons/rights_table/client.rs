//! One caller's TLS connection to a closed cluster, which stays open between requests.

use bytes::Bytes;
use holm_harness::http::speak;
use holm_model::secret::Digest;
use holm_testing::Wait;
use holm_trust::{NodeKey, connect_pinned};
use http_body_util::{BodyExt, Full};
use hyper::Request;
use hyper::client::conn::http1::SendRequest;
use serde_json::{Value, json};
use tokio::net::TcpStream;

use crate::daemon::{HttpResponse, PATIENCE};

pub struct Client {
    address: String,
    fingerprint: Digest,
    secret: Option<String>,
    /// The token of the OpenStack API.
    session: Option<String>,
    /// The value of `Holm-Project`.
    pub project: Option<&'static str>,
    connection: Option<SendRequest<Full<Bytes>>>,
}

impl Client {
    pub fn new(address: &str, fingerprint: Digest, secret: Option<String>) -> Self {
        Self {
            address: address.to_owned(),
            fingerprint,
            secret,
            session: None,
            project: None,
            connection: None,
        }
    }

    /// Logs in to the OpenStack API with the client's token.
    pub async fn log_in(&mut self, name: &str) -> HttpResponse {
        let user = json!({"name": name, "password": self.secret});
        let mut auth = json!({"identity": {"methods": ["password"], "password": {"user": user}}});
        if let Some(project) = self.project {
            auth["scope"] = json!({"project": {"name": project}});
        }
        self.log_in_by(&auth).await
    }

    pub async fn log_in_by(&mut self, auth: &Value) -> HttpResponse {
        let response =
            self.send("POST", "/identity/v3/auth/tokens", &json!({"auth": auth}).to_string()).await;
        self.session = response.status.is_success().then(|| response.header("x-subject-token").to_owned());
        response
    }

    /// Repeats the request while the cluster has no leader or the cell responds too slowly, as on a busy machine.
    pub async fn send(&mut self, method: &str, path: &str, body: &str) -> HttpResponse {
        let (mut wait, key) = (Wait::up_to(PATIENCE), uuid::Uuid::new_v4().to_string());
        let mut has_reconnected = false;
        loop {
            let sent =
                tokio::time::timeout(PATIENCE, Box::pin(self.send_once(method, path, body, &key))).await;
            match sent.unwrap_or_else(|_| panic!("the response to {method} {path} does not end")) {
                Ok(response) => {
                    let code = response.json["code"].as_str();
                    let is_temporary =
                        matches!(code, Some("unavailable" | "outcome_unknown" | "cell_unreachable"));
                    if !is_temporary || !wait.pause_async().await {
                        return response;
                    }
                }
                // The daemon closes a connection that is idle or has an unread body.
                Err(_) if !has_reconnected => has_reconnected = true,
                Err(error) => panic!("{method} {path}: {error:#}"),
            }
        }
    }

    async fn send_once(
        &mut self,
        method: &str,
        path: &str,
        body: &str,
        key: &str,
    ) -> anyhow::Result<HttpResponse> {
        let mut request = Request::builder()
            .method(method)
            .uri(path)
            .header("host", &self.address)
            .header("content-type", "application/json")
            .header("idempotency-key", key);
        if let Some(secret) = &self.secret {
            request = request.header("authorization", format!("Bearer {secret}"));
        }
        if let Some(project) = self.project {
            request = request.header("holm-project", project);
        }
        if let Some(session) = &self.session {
            request = request.header("x-auth-token", session);
        }
        let request = request.body(Full::new(Bytes::from(body.to_owned())))?;
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None => self.connect().await?,
        };
        connection.ready().await?;
        let (parts, body) = connection.send_request(request).await?.into_parts();
        let bytes = body.collect().await?.to_bytes();
        self.connection = Some(connection);
        let json = serde_json::from_slice(&bytes).unwrap_or(Value::Null);
        Ok(HttpResponse { status: parts.status, headers: parts.headers, bytes, json })
    }

    async fn connect(&self) -> std::io::Result<SendRequest<Full<Bytes>>> {
        let stream = TcpStream::connect(&self.address).await?;
        stream.set_nodelay(true)?;
        speak(connect_pinned(stream, self.fingerprint, &NodeKey::generate()).await?).await
    }
}
