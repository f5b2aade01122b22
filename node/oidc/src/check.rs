//! Tests new settings, as far as that is possible without a person.

use std::time::{Duration, Instant};

use holm_http_client::http::{Response, StatusCode, header};

use crate::attempt::{Attempt, parameter, refusal_in};
use crate::error::{Error, Result};
use crate::provider::Provider;

/// Serves as an unknown code, and as a wrong secret. The provider may log it.
const PROBE: &str = "holm-tests-its-settings";
/// The errors of an authorization request that do not depend on the person.
const REGISTRATION_ERRORS: [&str; 4] =
    ["invalid_request", "invalid_scope", "unauthorized_client", "unsupported_response_type"];

/// How long the result of the test for PKCE counts.
const PKCE_TEST_TTL: Duration = Duration::from_mins(10);

impl Provider {
    /// The attempt in the form that the provider accepts. It lacks PKCE only for a client with a secret, at a provider that does
    /// not offer PKCE and refuses requests just because of it. Many providers accept it without offering it.
    pub fn adapt(&self, attempt: Attempt, scopes: &[String]) -> Attempt {
        if self.offers_pkce || self.settings.client_secret.is_none() {
            return attempt;
        }
        let error = |attempt: &Attempt| Some(parameter(self.query_of(&self.page(attempt, scopes)?), "error"));
        let known = self.refuses_pkce.lock().filter(|(at, _)| at.elapsed() < PKCE_TEST_TTL);
        let (at, is_refused) = known.unwrap_or_else(|| {
            let is_invalid = error(&attempt).flatten().is_some_and(|it| it == "invalid_request");
            (Instant::now(), is_invalid && error(&attempt.without_pkce()) == Some(None))
        });
        *self.refuses_pkce.lock() = Some((at, is_refused));
        if is_refused { attempt.without_pkce() } else { attempt }
    }

    /// None if the node cannot reach it. Only browsers have to.
    fn page(&self, attempt: &Attempt, scopes: &[String]) -> Option<Response<Vec<u8>>> {
        self.transport.get(&self.url(attempt, scopes, true), "text/html", None).ok()
    }

    /// The query with which a page sends the browser back at once. Empty if it does not.
    fn query_of<'a>(&self, page: &'a Response<Vec<u8>>) -> &'a str {
        let location = page.headers().get(header::LOCATION).and_then(|it| it.to_str().ok());
        location
            .and_then(|it| it.strip_prefix(self.settings.redirect_uri.as_str())?.strip_prefix('?'))
            .unwrap_or_default()
    }

    /// The scopes to request. Without any `wanted`, they are the usual ones that the provider offers.
    pub fn scopes(&self, wanted: &[String]) -> Vec<String> {
        let mut others: Vec<&str> = wanted.iter().flat_map(|it| it.split_whitespace()).collect();
        if others.is_empty() {
            others = vec!["profile", "email"];
            if let Some(offered) = self.metadata.scopes_supported() {
                others.extend(["groups", self.settings.groups_claim.as_str()]);
                others.retain(|scope| offered.iter().any(|it| it.as_str() == *scope));
            }
        }
        others.retain(|scope| *scope != "openid");
        others.dedup();
        std::iter::once("openid").chain(others).map(str::to_owned).collect()
    }

    /// Tests the keys, the client's credentials and its registration. Returns warnings about the tests without a result.
    ///
    /// # Errors
    /// The first fault.
    pub fn check(&self, attempt: Attempt, scopes: &[String]) -> Result<Vec<String>> {
        let attempt = &self.adapt(attempt, scopes);
        match self.keys() {
            Err(_) if self.may_sign_with_secret() => {}
            keys => drop(keys?),
        }
        let results = [
            ("the client secret", self.confirm_secret(attempt)?),
            ("the redirect URI", self.confirm_registration(attempt, scopes)?),
        ];
        let unknown = results.into_iter().filter(|(_, is_confirmed)| !is_confirmed);
        Ok(unknown
            .map(|(what, _)| {
                format!("the provider did not confirm {what}. Run `holm access sso try` to test it")
            })
            .collect())
    }

    /// A refused code proves the secret only if the provider examines the secret first.
    fn confirm_secret(&self, attempt: &Attempt) -> Result<bool> {
        let secret = self.settings.client_secret.as_deref();
        match self.exchange(attempt, PROBE, secret) {
            Err(Error::Code(_)) => Ok(secret.is_none()
                || matches!(self.exchange(attempt, PROBE, Some(PROBE)), Err(Error::Client(_)))),
            // No standard says how a provider responds to a code that it has never issued.
            Err(Error::Unusable(_) | Error::Unreachable(_)) | Ok(_) => Ok(false),
            Err(error) => Err(error),
        }
    }

    fn confirm_registration(&self, attempt: &Attempt, scopes: &[String]) -> Result<bool> {
        let Some(page) = self.page(attempt, scopes) else { return Ok(false) };
        let redirect_uri = self.settings.redirect_uri.as_str();
        let request = format!("the redirect URI is {redirect_uri}, and the scopes are {}", scopes.join(" "));
        if page.status() == StatusCode::BAD_REQUEST {
            return Err(Error::Registration(request));
        }
        let query = self.query_of(&page);
        let is_fault = parameter(query, "error").is_some_and(|it| REGISTRATION_ERRORS.contains(&it.as_str()));
        match refusal_in(query).filter(|_| is_fault) {
            Some(refusal) => Err(Error::Registration(format!("{request}, but {refusal}"))),
            None => Ok(!page.status().is_client_error()),
        }
    }
}
