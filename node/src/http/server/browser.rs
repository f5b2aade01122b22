//! The credentials of browsers in HTTP: a session's cookie with its second secret, and sign-in links. Both stand for an access token.

use std::time::Instant;

use axum::extract::Request;
use axum::http::{HeaderMap, HeaderValue, Method, header};
use holm_api::{Code, session};
use holm_model::access::AccessMode;
use tokio_util::sync::CancellationToken;

use super::caller::Credential;
use crate::app::App;
use crate::listen::Origin;
use crate::ops::{Failure, Result};

/// The only path that accepts a sign-in link.
const SIGN_IN: &str = "/v1/sessions";

/// The credential of a request. For a browser's session, also returns the signal of its end.
///
/// # Errors
/// `unauthenticated`, for a link or a session that is no longer valid.
pub fn credential(
    app: &App,
    origin: &Origin,
    request: &Request,
) -> Result<(Credential, Option<CancellationToken>)> {
    let headers = request.headers();
    let direct = Credential::of(origin, headers);
    if *origin == Origin::Local || !matches!(direct, Credential::None | Credential::Certificate(_)) {
        return Ok((direct, None));
    }
    let text = |name: &str| headers.get(name).and_then(|value| value.to_str().ok());
    let is_sign_in = request.method() == Method::POST && request.uri().path() == SIGN_IN;
    if is_sign_in && let Some(link) = text("authorization").and_then(session::link_secret) {
        let token = app.web.sessions.lock().redeem_link(link, Instant::now()).ok_or_else(|| {
            let detail = "this sign-in link has expired, was already used, or belongs to another node";
            Failure::new(Code::Unauthenticated, detail).hint("run `holm ui --link` to get a new link")
        })?;
        return Ok((Credential::Token(token), None));
    }
    let secret = text(session::HEADER).or_else(|| session::protocol_secret(text("sec-websocket-protocol")?));
    let Some(secret) = secret else { return Ok((direct, None)) };
    let cookies = cookies(headers, &cookie_name(app));
    let found = app.web.sessions.lock().find(secret, &cookies, Instant::now());
    match found {
        Some(found) => Ok((Credential::Token(found.token), Some(found.ended))),
        // A browser may keep a secret from the time when the cluster was closed.
        None if app.raft.trust().mode() != AccessMode::Closed => Ok((direct, None)),
        None => Err(Failure::new(Code::Unauthenticated, "this session has ended").hint("sign in again")),
    }
}

/// The value of `Set-Cookie` that stores the cookie of a session, or deletes it.
pub fn set_cookie(app: &App, secret: Option<&str>) -> HeaderValue {
    let (name, value) = (cookie_name(app), secret.unwrap_or_default());
    let lifetime = if secret.is_some() { "" } else { "; Max-Age=0" };
    let cookie = format!("{name}={value}; Path=/; Secure; HttpOnly; SameSite=Strict{lifetime}");
    cookie.parse().expect("ids and secrets are visible ASCII")
}

/// Removes the secrets of a session from a request that goes to another daemon.
pub fn remove_secrets(headers: &mut HeaderMap) {
    headers.remove(header::COOKIE);
    headers.remove(session::HEADER);
    let offered = headers.remove(header::SEC_WEBSOCKET_PROTOCOL);
    let others = offered.and_then(|offered| offered.to_str().ok().map(session::protocols_without_secret));
    if let Some(Ok(others)) = others.map(HeaderValue::try_from) {
        headers.insert(header::SEC_WEBSOCKET_PROTOCOL, others);
    }
}

/// Cookies ignore ports, so nodes behind one address need different names.
fn cookie_name(app: &App) -> String {
    format!("__Host-holm-{}-{}", app.raft.trust().members().cluster, app.raft.node_id())
}

fn cookies<'a>(headers: &'a HeaderMap, name: &str) -> Vec<&'a str> {
    let lines = headers
        .get_all(header::COOKIE)
        .into_iter()
        .flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
    // The cookies of other programs on this address can contain any bytes.
    let pairs = lines.filter_map(|pair| str::from_utf8(pair).ok()?.trim().split_once('='));
    pairs.filter(|(found, _)| *found == name).map(|(_, value)| value).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forwarded_requests_carry_no_secret_of_a_session() {
        let headers = [
            ("cookie", "a=b"),
            ("holm-session", "secret"),
            ("sec-websocket-protocol", "holm-console, holm-session.secret"),
        ];
        let mut headers: HeaderMap = headers
            .into_iter()
            .map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap()))
            .collect();
        remove_secrets(&mut headers);
        assert_eq!(headers.values().collect::<Vec<_>>(), ["holm-console"]);
    }

    #[test]
    fn cookie_is_found_among_those_of_other_programs() {
        let line = HeaderValue::from_bytes(b"shop=\xff; holm=abc; holm2=def").unwrap();
        assert_eq!(cookies(&HeaderMap::from_iter([(header::COOKIE, line)]), "holm"), ["abc"]);
    }
}
