//! HTTP requests to the provider, with limits of time and size.

use std::time::Duration;

use holm_http_client::http::{Request, header};
use holm_http_client::{Agent, Proxies, Trust, certificates};
use openidconnect::{HttpRequest, HttpResponse, SyncHttpClient};
use serde::de::DeserializeOwned;
use url::{Host, Url};

use crate::error::{Error, Result};

const REQUEST_LIMIT: Duration = Duration::from_secs(8);
const RESPONSE_BYTES_MAX: u64 = 1 << 20;

pub struct Transport {
    agent: Agent,
    is_on_loopback: bool,
}

impl Transport {
    pub fn new(issuer: &str, authorities: Option<&str>) -> Result<Self> {
        let issuer = parse_issuer(issuer).ok_or(Error::Setting {
            field: "issuer",
            problem: "must be an https URL without a query or password, such as https://id.example.com/realms/shops. \
                      http is accepted only on loopback",
        })?;
        let trust = authorities.map_or(Some(Trust::default()), trust).ok_or(Error::Setting {
            field: "ca_certificate",
            problem: "must contain certificates in PEM format, and no private key",
        })?;
        let config = holm_http_client::config()
            .timeout_global(Some(REQUEST_LIMIT))
            .max_idle_connections(0)
            .http_status_as_error(false)
            .user_agent(concat!("holmd/", env!("CARGO_PKG_VERSION")));
        let is_on_loopback = is_loopback(&issuer);
        let proxies = if is_on_loopback { Proxies::Never } else { Proxies::Leniently };
        Ok(Self { agent: holm_http_client::agent(config, proxies, trust), is_on_loopback })
    }

    /// Refuses an endpoint to which secrets would travel unencrypted.
    pub fn check(&self, url: &Url) -> Result<()> {
        if url.scheme() == "https" || (self.is_on_loopback && is_plain_loopback(url)) {
            return Ok(());
        }
        Err(Error::Unusable(format!("its endpoint {url} does not use https")))
    }

    pub fn get(&self, url: &str, accept: &str, bearer: Option<&str>) -> Result<HttpResponse> {
        let mut request = Request::get(url).header(header::ACCEPT, accept);
        if let Some(token) = bearer {
            request = request.header(header::AUTHORIZATION, format!("Bearer {token}"));
        }
        let request = request.body(Vec::new());
        self.call(request.map_err(|error| Error::Unusable(format!("cannot request {url}: {error}")))?)
    }

    pub fn json<T: DeserializeOwned>(&self, url: &str, bearer: Option<&str>) -> Result<T> {
        let response = self.get(url, "application/json", bearer)?;
        if !response.status().is_success() {
            let cause = format!("{url} responded with {}", response.status());
            let refuses_token = bearer.is_some() && matches!(response.status().as_u16(), 401 | 403);
            return Err(if refuses_token { Error::NoUserInfo(cause) } else { Error::Unusable(cause) });
        }
        serde_json::from_slice(response.body())
            .map_err(|error| Error::Unusable(format!("{url} did not return the expected JSON: {error}")))
    }
}

impl SyncHttpClient for Transport {
    type Error = Error;

    fn call(&self, request: HttpRequest) -> Result<HttpResponse> {
        let server = request.uri().authority().map(ToString::to_string).unwrap_or_default();
        let failed = |error: holm_http_client::Error| match error {
            holm_http_client::Error::BodyExceedsLimit(_) => {
                Error::Unusable(format!("the response of {server} is too large"))
            }
            error => Error::Unreachable(format!("the request to {server} failed: {error}")),
        };
        let response = if request.body().is_empty() {
            self.agent.run(request.map(drop))
        } else {
            self.agent.run(request)
        };
        let (head, mut body) = response.map_err(failed)?.into_parts();
        if head.status.is_server_error() {
            return Err(Error::Unreachable(format!("{server} responded with {}", head.status)));
        }
        let body = body.with_config().limit(RESPONSE_BYTES_MAX).read_to_vec().map_err(failed)?;
        Ok(HttpResponse::from_parts(head, body))
    }
}

fn parse_issuer(text: &str) -> Option<Url> {
    let url = Url::parse(text).ok()?;
    let is_bare = url.username().is_empty() && url.password().or(url.query()).or(url.fragment()).is_none();
    (is_bare && (url.scheme() == "https" || is_plain_loopback(&url))).then_some(url)
}

fn is_plain_loopback(url: &Url) -> bool {
    url.scheme() == "http" && is_loopback(url)
}

fn is_loopback(url: &Url) -> bool {
    url.host().is_some_and(|host| match host {
        Host::Domain(name) => name == "localhost",
        Host::Ipv4(address) => address.is_loopback(),
        Host::Ipv6(address) => address.is_loopback(),
    })
}

fn trust(pem: &str) -> Option<Trust> {
    // The API returns this text.
    certificates(pem).ok().filter(|_| !pem.contains("PRIVATE KEY")).map(Trust::only)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn issuer_needs_tls_except_on_loopback() {
        for (issuer, is_valid) in [
            ("https://id.example/realms/a", true),
            ("http://localhost:8080", true),
            ("http://[::1]:8080", true),
            ("http://id.example", false),
            ("http://localhost.example", false),
            ("https://anna:secret@id.example", false),
            ("https://id.example?a", false),
            ("id.example", false),
        ] {
            assert_eq!(parse_issuer(issuer).is_some(), is_valid, "{issuer}");
        }
    }

    #[test]
    fn remote_provider_cannot_name_an_unencrypted_endpoint() {
        let transport = Transport::new("https://id.example", None).unwrap();
        for (url, is_valid) in
            [("https://keys.example", true), ("http://localhost", false), ("javascript:0", false)]
        {
            assert_eq!(transport.check(&url.parse().unwrap()).is_ok(), is_valid, "{url}");
        }
    }
}
