//! JSON over HTTP to one address, over kept connections: for the probe and the stages, which must not fail over by
//! themselves as `holm` does.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use rustls::crypto::CryptoProvider;
use serde_json::Value;
use ureq::config::Config;
use ureq::http::header::{AUTHORIZATION, HeaderValue};
use ureq::http::{Request, Uri};
use ureq::middleware::MiddlewareNext;
use ureq::tls::TlsConfig;
use ureq::unversioned::resolver::{DefaultResolver, ResolvedSocketAddrs, Resolver};
use ureq::unversioned::transport::{DefaultConnector, NextTimeout};
use ureq::{Agent, SendBody};

/// A client with one connection.
#[derive(Clone, Debug)]
pub struct Client {
    agent: Agent,
    /// `http://host:port` or `https://host:port`
    base: String,
    /// For how long a request is repeated while the cluster is unavailable.
    patience: Duration,
}

impl Client {
    pub fn new(base: &str, timeout: Duration) -> Self {
        Self::with_token(base, timeout, None)
    }

    /// A client that shows an access token.
    pub fn with_token(base: &str, timeout: Duration, token: Option<&str>) -> Self {
        let authorization = token.and_then(|token| HeaderValue::from_str(&format!("Bearer {token}")).ok());
        let authorize = move |mut request: Request<SendBody>, next: MiddlewareNext| {
            if let Some(authorization) = &authorization {
                request.headers_mut().insert(AUTHORIZATION, authorization.clone());
            }
            next.handle(request)
        };
        // Clients with a token come many at once, and each has a TLS handshake to wait for.
        let connect = if token.is_some() { timeout } else { timeout.min(Duration::from_secs(1)) };
        let config = Agent::config_builder()
            .middleware(authorize)
            .timeout_global(Some(timeout))
            .timeout_connect(Some(connect))
            .proxy(None)
            .http_status_as_error(false)
            // The daemons are on this machine, and their authority is known to nobody else.
            .tls_config(
                TlsConfig::builder()
                    .unversioned_rustls_crypto_provider(tls_provider())
                    .disable_verification(true)
                    .build(),
            )
            .build();
        Self {
            agent: Agent::with_parts(config, DefaultConnector::default(), IpFirst),
            base: base.to_owned(),
            patience: Duration::ZERO,
        }
    }

    /// Repeats GET, POST and PUT for up to a minute while the cluster is unavailable, as it can be when its nodes switch to TLS.
    pub fn patient(self) -> Self {
        Self { patience: Duration::from_secs(60), ..self }
    }

    fn repeat(
        &self,
        path: &str,
        send: impl Fn() -> Result<ureq::http::Response<ureq::Body>, ureq::Error>,
    ) -> anyhow::Result<Value> {
        let start = Instant::now();
        loop {
            match send() {
                Ok(response) if response.status() == 503 && start.elapsed() < self.patience => {
                    std::thread::sleep(Duration::from_millis(100));
                }
                result => return answer(path, result),
            }
        }
    }

    /// Sends a GET.
    ///
    /// # Errors
    /// When there is no answer, or its status is no success.
    pub fn get(&self, path: &str) -> anyhow::Result<Value> {
        self.repeat(path, || self.agent.get(format!("{}{path}", self.base)).call())
    }

    /// Sends a POST with a JSON body.
    ///
    /// # Errors
    /// As [`Client::get`].
    pub fn post(&self, path: &str, body: &Value) -> anyhow::Result<Value> {
        let request = || self.agent.post(format!("{}{path}", self.base)).content_type("application/json");
        self.repeat(path, || request().send(body.to_string()))
    }

    /// Sends a PUT with a JSON body.
    ///
    /// # Errors
    /// As [`Client::get`].
    pub fn put(&self, path: &str, body: &Value) -> anyhow::Result<Value> {
        let request = || self.agent.put(format!("{}{path}", self.base)).content_type("application/json");
        self.repeat(path, || request().send(body.to_string()))
    }

    /// Sends a PATCH with a JSON body.
    ///
    /// # Errors
    /// As [`Client::get`].
    pub fn patch(&self, path: &str, body: &Value) -> anyhow::Result<Value> {
        let request = self.agent.patch(format!("{}{path}", self.base)).content_type("application/json");
        answer(path, request.send(body.to_string()))
    }

    /// Sends a DELETE.
    ///
    /// # Errors
    /// As [`Client::get`].
    pub fn delete(&self, path: &str) -> anyhow::Result<Value> {
        answer(path, self.agent.delete(format!("{}{path}", self.base)).call())
    }

    /// Sends a GET whose answer is not JSON.
    ///
    /// # Errors
    /// As [`Client::get`].
    pub fn get_bytes(&self, path: &str) -> anyhow::Result<Vec<u8>> {
        let mut response =
            self.agent.get(format!("{}{path}", self.base)).call().with_context(|| path.to_owned())?;
        if !response.status().is_success() {
            bail!("{path}: {}", response.status());
        }
        Ok(response.body_mut().read_to_vec()?)
    }

    /// Sends a GET whose answer is read as it arrives, without a time limit.
    ///
    /// # Errors
    /// As [`Client::get`].
    pub fn stream(&self, path: &str) -> anyhow::Result<impl std::io::Read + use<>> {
        let request = self.agent.get(format!("{}{path}", self.base)).config().timeout_global(None).build();
        let response = request.call().with_context(|| path.to_owned())?;
        if !response.status().is_success() {
            bail!("{path}: {}", response.status());
        }
        Ok(response.into_body().into_reader())
    }
}

#[allow(deprecated, reason = "the daemons use this provider")]
pub fn tls_provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

/// Takes an IP address as it is. ureq's own resolver starts a thread for every request that has a time-out, even over a kept
/// connection, and a load of such clients measures mostly itself.
#[derive(Debug)]
struct IpFirst;

impl Resolver for IpFirst {
    fn resolve(
        &self,
        uri: &Uri,
        config: &Config,
        timeout: NextTimeout,
    ) -> Result<ResolvedSocketAddrs, ureq::Error> {
        let Some(address) = uri.authority().and_then(|authority| authority.as_str().parse().ok()) else {
            return DefaultResolver::default().resolve(uri, config, timeout);
        };
        let mut addresses = self.empty();
        addresses.push(address);
        Ok(addresses)
    }
}

fn answer(
    path: &str,
    result: Result<ureq::http::Response<ureq::Body>, ureq::Error>,
) -> anyhow::Result<Value> {
    let mut response = result.with_context(|| path.to_owned())?;
    let status = response.status();
    let text = response.body_mut().read_to_string().with_context(|| path.to_owned())?;
    if !status.is_success() {
        bail!("{path}: {status}: {text}");
    }
    if text.is_empty() {
        return Ok(Value::Null);
    }
    serde_json::from_str(&text).with_context(|| format!("{path}: the response is not valid JSON: {text}"))
}
