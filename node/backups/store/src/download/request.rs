//! Requests a web address and follows its redirects. Its password goes only to the server that the user named.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use holm_http_client::http::header::{AUTHORIZATION, LOCATION};
use holm_http_client::http::{HeaderName, Response};
use holm_http_client::{Agent, Body, Proxies, Trust, tls_error};
use percent_encoding::percent_decode_str;
use url::Url;

use super::address::hide_password;
use super::failure::Error;

/// Time limit for connecting, and for each wait for the server.
const WAIT_LIMIT: Duration = Duration::from_secs(30);
const MAX_REDIRECTS: usize = 10;

/// An address that the user typed.
pub struct Address {
    agent: Agent,
    url: Url,
    /// The address for messages, without its password.
    pub shown: String,
}

/// A response, and the address that gave it after redirects.
pub struct Reply {
    pub url: Url,
    pub response: Response<Body>,
}

impl Address {
    /// # Errors
    /// When `typed` is not a valid address.
    pub fn parse(typed: &str) -> Result<Self, Error> {
        let shown = hide_password(typed);
        let url = Url::parse(typed).map_err(|error| {
            Error::new(
                format!("cannot download {shown}: {error}"),
                "check the address. In a password, write `/` as %2F, `?` as %3F and `#` as %23",
            )
        })?;
        let config = holm_http_client::config()
            .timeout_connect(Some(WAIT_LIMIT))
            .timeout_recv_response(Some(WAIT_LIMIT))
            .timeout_per_read(Some(WAIT_LIMIT));
        Ok(Self { agent: holm_http_client::agent(config, Proxies::AsCurl, Trust::default()), url, shown })
    }

    /// The name of the file in the typed address.
    pub fn file_name(&self) -> Option<String> {
        file_name(&self.url)
    }

    /// Sends a GET with `headers`. Each call starts at the typed address, because the target of a redirect may expire.
    pub fn get(&self, headers: &[(HeaderName, String)]) -> Result<Reply, holm_http_client::Error> {
        let mut url = self.url.clone();
        for _ in 0..=MAX_REDIRECTS {
            let inherited = || authorization(&self.url).filter(|_| url.origin() == self.url.origin());
            let login = authorization(&url).or_else(inherited);
            // These fail only for an address without a host, which the request refuses too.
            let _ = (url.set_username(""), url.set_password(None));
            url.set_fragment(None);
            let mut request = self.agent.get(url.as_str());
            for (name, value) in headers.iter().cloned().chain(login.map(|login| (AUTHORIZATION, login))) {
                request = request.header(name, value);
            }
            let response = request.call()?;
            if !response.status().is_redirection() {
                return Ok(Reply { url, response });
            }
            let location =
                response.headers().get(LOCATION).map(|value| String::from_utf8_lossy(value.as_bytes()));
            let next = location.and_then(|location| url.join(&location).ok());
            url = next
                .filter(|next| matches!(next.scheme(), "http" | "https"))
                .ok_or(holm_http_client::Error::RedirectFailed)?;
        }
        Err(holm_http_client::Error::TooManyRedirects)
    }

    /// The error for a failed request.
    pub fn failed(&self, error: &holm_http_client::Error) -> Error {
        let hint = match error {
            holm_http_client::Error::StatusCode(404) => {
                "the server does not have this file. Check the address"
            }
            holm_http_client::Error::StatusCode(401 | 403) => {
                "the server or the proxy denied access. Check the user and the password in the address, or \
                 download the file yourself and import it"
            }
            holm_http_client::Error::StatusCode(407) => {
                "the proxy requires a login. Set http_proxy=http://USER:PASSWORD@HOST:PORT"
            }
            _ if tls_error(error).is_some() => {
                "check this machine's clock, and that its certificates are installed (package ca-certificates)"
            }
            _ => {
                "check the address, this machine's network, and the variables http_proxy, https_proxy and no_proxy"
            }
        };
        Error::new(format!("cannot download {}: {error}", self.shown), hint)
    }
}

/// The last part of the path of `url`, decoded.
pub fn file_name(url: &Url) -> Option<String> {
    let name = url.path_segments()?.next_back().filter(|name| !name.is_empty())?;
    Some(percent_decode_str(name).decode_utf8_lossy().into_owned())
}

fn authorization(url: &Url) -> Option<String> {
    let login = format!("{}:{}", url.username(), url.password().unwrap_or_default());
    (login != ":")
        .then(|| format!("Basic {}", STANDARD.encode(percent_decode_str(&login).collect::<Vec<_>>())))
}
