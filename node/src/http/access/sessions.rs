//! `/v1/sessions` and `/v1/sign-in-links`: signing in to the web page. These routes change nothing in the cluster state.

use std::time::Instant;

use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use holm_api::Code;
use holm_api::session::{SignInLink, WebSession, link};
use holm_macros::documented;
use holm_model::secret::Digest;
use parking_lot::MutexGuard;

use crate::app::{App, Shared};
use crate::http::server::session::Session;
use crate::http::server::{Route, browser, route};
use crate::ops::{Failure, Result};
use crate::web::{LINK_TTL, Sessions};

const NO_STORE: (header::HeaderName, &str) = (header::CACHE_CONTROL, "no-store");

pub fn routes() -> Vec<Route> {
    vec![
        route!(sign_in, Reader, Project),
        route!(sign_out, Reader, Project),
        route!(create_link, Reader, Project),
    ]
}

/// Sign a browser in to this node.
///
/// Send an access token as usual, or the secret of a sign-in link as `Authorization: Link SECRET`. The response sets a
/// cookie. Later requests need both that cookie and the header `Holm-Session`. The session has the rights of the token.
/// It ends when the token does, or when the node's host reboots. Signing in works without a leader.
#[documented(post, path = "/v1/sessions", tag = "sessions", responses((status = 201, body = WebSession)))]
async fn sign_in(State(app): State<Shared>, Extension(session): Extension<Session>) -> Result<Response> {
    let token = token_of(&session)?;
    let secrets = pruned(&app).begin(token, Instant::now());
    let cookie = [(header::SET_COOKIE, browser::set_cookie(&app, Some(&secrets.cookie)))];
    Ok((StatusCode::CREATED, [NO_STORE], cookie, Json(WebSession { secret: secrets.header })).into_response())
}

/// End the session of this request.
///
/// Its consoles and event streams end within seconds. Its token stays valid.
#[documented(delete, path = "/v1/sessions/current", tag = "sessions", responses((status = 204)))]
async fn sign_out(State(app): State<Shared>, Extension(session): Extension<Session>) -> Response {
    session.sign_out();
    pruned(&app).save();
    (StatusCode::NO_CONTENT, [(header::SET_COOKIE, browser::set_cookie(&app, None))]).into_response()
}

/// Create a link that signs a browser in with the caller's token.
///
/// The link works once, for one minute, and only on this node.
#[documented(post, path = "/v1/sign-in-links", tag = "sessions", responses((status = 201, body = SignInLink)))]
async fn create_link(State(app): State<Shared>, Extension(session): Extension<Session>) -> Result<Response> {
    let token = token_of(&session)?;
    let secret = pruned(&app).create_link(token, Instant::now());
    let url = link(&app.origins.for_links(app.raft.trust().encrypts()), &secret);
    let fingerprint =
        app.web.certificate.as_ref().and_then(|it| Some(it.self_signed_fingerprint()?.to_string()));
    let link = SignInLink { url, ttl_s: LINK_TTL.as_secs(), fingerprint };
    Ok((StatusCode::CREATED, [NO_STORE], Json(link)).into_response())
}

fn token_of(session: &Session) -> Result<Digest> {
    session.token().ok_or_else(|| {
        Failure::new(Code::WrongState, "signing in requires an access token, but this request has none").hint(
            "the page of an open cluster needs no sign-in. In a closed cluster, run `holm access token create NAME --role ROLE`, \
             and paste the login into the page or into `holm login`",
        )
    })
}

fn pruned(app: &App) -> MutexGuard<'_, Sessions> {
    let published = app.raft.state();
    let mut sessions = app.web.sessions.lock();
    // A daemon that has just started may not have applied the newest tokens yet.
    sessions.prune(|token| !app.caught_up() || published.state.access.token_of(token).is_some());
    sessions
}
