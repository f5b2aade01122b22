//! The credentials of browsers in HTTP: a session's cookie with its second secret, and sign-in links. Both stand for an access token.

use std::sync::Arc;

use axum::Json;
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use holm_api::session::{WebSession, limit_text};
use holm_api::{Code, session};
use holm_model::NodeId;
use holm_model::access::AccessMode;
use holm_model::secret::Digest;
use holm_node_base::app::App;
use holm_node_base::listen::Origin;
use holm_node_base::web::sessions::{Action, Proof, Refusal, Sessions, Verdict, home_of};
use holm_node_ops::{Failure, Result};
use holm_raft::Handle;

use super::caller::Credential;

pub const NO_STORE: (header::HeaderName, &str) = (header::CACHE_CONTROL, "no-store");
/// The only path that accepts a sign-in link.
const SIGN_IN: &str = "/v1/sessions";
/// The most cookies of one name that are compared. Browsers send one.
const COOKIES_MAX: usize = 8;

/// The session of a browser's request.
#[derive(Clone)]
pub struct SignedIn {
    sessions: Arc<Sessions>,
    home: NodeId,
    proof: Proof,
}

impl SignedIn {
    async fn perform(&self, raft: &Handle, action: fn(Proof) -> Action) -> Verdict {
        self.sessions.perform(raft, self.home, &action(self.proof.clone())).await
    }

    /// Whether the session's streams must end. They outlast a restart of its node.
    pub async fn has_ended(&self, raft: &Handle) -> bool {
        self.perform(raft, Action::Check).await.is_err_and(|refusal| refusal != Refusal::NodeAway)
    }

    /// Ends the session, and returns the value of `Set-Cookie` that deletes its cookie.
    ///
    /// # Errors
    /// When it has ended already, or its node does not respond.
    pub async fn end(&self, app: &App) -> Result<HeaderValue> {
        self.perform(&app.raft, Action::End).await.map_err(refused)?;
        Ok(set_cookie(app, self.home, None))
    }
}

/// The credential of a request, and its session if it has one.
///
/// # Errors
/// `unauthenticated`, for a link or a session that is no longer valid. `unavailable`, while the session's node restarts.
pub async fn credential(
    app: &App,
    origin: &Origin,
    method: &Method,
    uri: &Uri,
    headers: &HeaderMap,
) -> Result<(Credential, Option<SignedIn>)> {
    let direct = Credential::of(origin, headers);
    if *origin == Origin::Local || !matches!(direct, Credential::None | Credential::Certificate(_)) {
        return Ok((direct, None));
    }
    let text = |name: &str| headers.get(name).and_then(|value| value.to_str().ok());
    let is_closed = app.raft.trust().mode() == AccessMode::Closed;
    // The nodes of an open cluster cannot authenticate each other.
    let home = |secret: &str| home_of(secret).filter(|_| is_closed).unwrap_or_else(|| app.raft.node_id());
    let is_sign_in = method == Method::POST && uri.path() == SIGN_IN;
    if is_sign_in && let Some(link) = text("authorization").and_then(session::link_secret) {
        let redeem = Action::RedeemLink(digest(link));
        let token = app.web.sessions.perform(&app.raft, home(link), &redeem).await.map_err(|_| {
            let detail =
                "this sign-in link has expired, was already used, or belongs to a node that does not respond";
            Failure::new(Code::Unauthenticated, detail).hint("run `holm ui --link` to get a new link")
        })?;
        return Ok((Credential::Token(token), None));
    }
    let secret = text(session::HEADER).or_else(|| session::protocol_secret(text("sec-websocket-protocol")?));
    let Some(secret) = secret else { return Ok((direct, None)) };
    let home = home(secret);
    let cookies =
        cookies(headers, &cookie_name(app, home)).into_iter().take(COOKIES_MAX).map(digest).collect();
    let proof = Proof { header: digest(secret), cookies };
    let signed_in = SignedIn { sessions: Arc::clone(&app.web.sessions), home, proof };
    let action = if is_activity(method, uri, headers) { Action::Touch } else { Action::Check };
    let verdict = signed_in.perform(&app.raft, action).await;
    match verdict {
        Ok(token) => Ok((Credential::Token(token), Some(signed_in))),
        // A browser may keep a secret from the time when the cluster was closed.
        Err(_) if !is_closed => Ok((direct, None)),
        Err(refusal) => Err(refused(refusal)),
    }
}

fn digest(secret: &str) -> Digest {
    Digest::of(secret.as_bytes())
}

/// An unattended page repeats reads and previews, and its consoles respond to their guests, so none of these count.
fn is_activity(method: &Method, uri: &Uri, headers: &HeaderMap) -> bool {
    let is_preview =
        uri.path().ends_with("-plan") || uri.query().is_some_and(|it| it.contains("dry_run=true"));
    headers.contains_key(session::ACTIVE) || !(method.is_safe() || is_preview)
}

fn refused(refusal: Refusal) -> Failure {
    let detail = match refusal {
        Refusal::Unknown => "this session has ended".to_owned(),
        Refusal::Idle { limit_ms } => {
            format!("this session has ended after {} without activity", limit_text(Some(limit_ms / 1000)))
        }
        Refusal::Total { limit_ms } => {
            format!("this session has reached the total limit of {}", limit_text(Some(limit_ms / 1000)))
        }
        // The client is not authenticated, so it does not learn the node's name.
        Refusal::NodeAway | Refusal::NodeLost => {
            "the node that stores this session does not respond".to_owned()
        }
    };
    if refusal == Refusal::NodeAway {
        return Failure::new(Code::Unavailable, detail)
            .hint("it may be restarting. Try again in a few seconds");
    }
    Failure::new(Code::Unauthenticated, detail).hint("sign in again")
}

/// Begins a session of `token`, and returns the response that gives the browser its secrets.
pub fn begin_session(app: &App, token: Digest) -> Response {
    let secrets = pruned(app).begin(&app.raft, token);
    let cookie = [(header::SET_COOKIE, set_cookie(app, app.raft.node_id(), Some(&secrets.cookie)))];
    (StatusCode::CREATED, [NO_STORE], cookie, Json(WebSession { secret: secrets.header })).into_response()
}

/// The sessions and links, without those of deleted tokens.
pub fn pruned(app: &App) -> &Sessions {
    // A daemon that has just started may not have applied the newest tokens yet.
    if app.caught_up() {
        app.web.sessions.prune(&app.raft);
    }
    &app.web.sessions
}

/// The value of `Set-Cookie` that stores the cookie of a session, or deletes it.
fn set_cookie(app: &App, home: NodeId, secret: Option<&str>) -> HeaderValue {
    let (name, value) = (cookie_name(app, home), secret.unwrap_or_default());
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
fn cookie_name(app: &App, home: NodeId) -> String {
    format!("__Host-holm-{}-{home}", app.raft.trust().members().cluster)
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
    fn writes_are_activity_but_reads_and_previews_are_not() {
        for (method, target, expected) in [
            (Method::POST, "/v1/vms", true),
            (Method::PUT, "/v1/uploads/1?offset=0", true),
            (Method::GET, "/v1/vms/web/console", false),
            (Method::POST, "/v1/vms?dry_run=true", false),
            (Method::POST, "/v1/rollouts/1/undo-plan", false),
        ] {
            assert_eq!(
                is_activity(&method, &Uri::from_static(target), &HeaderMap::new()),
                expected,
                "{target}"
            );
        }
    }

    #[test]
    fn cookie_is_found_among_those_of_other_programs() {
        let line = HeaderValue::from_bytes(b"shop=\xff; holm=abc; holm2=def").unwrap();
        assert_eq!(cookies(&HeaderMap::from_iter([(header::COOKIE, line)]), "holm"), ["abc"]);
    }
}
