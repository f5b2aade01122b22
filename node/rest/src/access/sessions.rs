//! `/v1/sessions` and `/v1/sign-in-links`: signing in to the web page. Signing in changes nothing in the cluster state.

use std::time::Duration;

use axum::extract::State;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use holm_api::Code;
use holm_api::session::{SignInLink, WebSession, link};
use holm_macros::documented;
use holm_model::secret::Digest;
use holm_node_base::app::{App, Shared};
use holm_node_base::web::sessions::{ACTION_HEADER, Action, LINK_TTL, Verdict};
use holm_node_ops::{self as ops, Caller, Failure, Intent, Project, Result};
use holm_node_server::browser::{NO_STORE, begin_session, pruned};
use holm_node_server::session::Session;
use holm_node_server::{Route, route};

/// How long a sign-out waits for a leader.
const SIGN_OUT_TIMEOUT: Duration = Duration::from_secs(3);

pub fn routes() -> Vec<Route> {
    vec![
        route!(sign_in, Reader, Project, OwnCells, SignIn => "Sign in", AtOnce),
        route!(sign_out, Reader, Project, OwnCells, SignIn => "Sign out", AtOnce),
        route!(create_link, Reader, Project, OwnCells, SignIn => "Create a sign-in link", AtOnce),
        route!(POST, "/v1/from-nodes/{node}/sessions", serve_node, Reader, Cluster, AllCells, Internal => Step, AtOnce),
    ]
}

/// Sign a browser in.
///
/// Send an access token as usual, or the secret of a sign-in link as `Authorization: Link SECRET`. The response sets a
/// cookie. Later requests need both that cookie and the header `Holm-Session`. The session has the rights of the token.
/// It works on every node while this one responds. It ends when the token does, at a limit of `/v1/session-limits`, or
/// when this node's host reboots. Signing in works without a leader.
#[documented(post, path = "/v1/sessions", tag = "sessions", responses((status = 201, body = WebSession)))]
async fn sign_in(State(app): State<Shared>, Extension(session): Extension<Session>) -> Result<Response> {
    Ok(begin_session(&app, token_of(&app, &session)?))
}

/// End the session of this request.
///
/// Its consoles and event streams end within seconds. An access token stays valid. A person's sign-in through the
/// provider ends too, also if the request carries its secret instead of a session.
#[documented(delete, path = "/v1/sessions/current", tag = "sessions", responses((status = 204)))]
async fn sign_out(
    State(app): State<Shared>,
    caller: Caller,
    Extension(session): Extension<Session>,
) -> Result<Response> {
    let mut response = StatusCode::NO_CONTENT.into_response();
    if let Some(browser) = &session.browser {
        let cookie = browser.end(&app).await?;
        response.headers_mut().insert(header::SET_COOKIE, cookie);
    }
    let sign_in = session.token().filter(|it| app.raft.state().state.access.sign_ins.contains_key(it));
    if let Some(secret) = sign_in {
        let project = Project::new(&caller, None)?;
        let mut intent = Intent::new(caller, project, &[]);
        intent.timeout = SIGN_OUT_TIMEOUT;
        if let Err(failure) = ops::sessions::end_sign_in(&app, &intent, secret).await {
            if session.browser.is_none() {
                return Err(failure);
            }
            // The browser never had the secret of the sign-in, so it is signed out.
            tracing::warn!(
                reason = failure.detail,
                "a session has ended, but its sign-in remains until it expires"
            );
        }
    }
    Ok(response)
}

/// Create a link that signs a browser in with the caller's token.
///
/// The link works once, and for one minute.
#[documented(post, path = "/v1/sign-in-links", tag = "sessions", responses((status = 201, body = SignInLink)))]
async fn create_link(State(app): State<Shared>, Extension(session): Extension<Session>) -> Result<Response> {
    let token = token_of(&app, &session)?;
    let secret = pruned(&app).create_link(&app.raft, token);
    let web_name = app.raft.state().state.access.web_origin();
    let own = app.web.certificate.as_ref().filter(|_| web_name.is_none());
    let fingerprint = own.and_then(|it| Some(it.self_signed_fingerprint()?.to_string()));
    let url = link(&web_name.unwrap_or_else(|| app.origins.for_links(app.raft.trust().encrypts())), &secret);
    let link = SignInLink { url, ttl_s: LINK_TTL.as_secs(), fingerprint };
    Ok((StatusCode::CREATED, [NO_STORE], Json(link)).into_response())
}

/// Serves a node that has received the secret of one of this node's sessions or links.
async fn serve_node(State(app): State<Shared>, caller: Caller, headers: HeaderMap) -> Result<Json<Verdict>> {
    if !caller.is_node() {
        return Err(Failure::new(Code::Forbidden, "only the nodes of this cluster can use this route"));
    }
    let action =
        headers.get(ACTION_HEADER).and_then(|it| serde_json::from_slice::<Action>(it.as_bytes()).ok());
    let action =
        action.ok_or_else(|| Failure::invalid_header("Holm-Session-Action", "must be a known action"))?;
    Ok(Json(app.web.sessions.perform(&app.raft, app.raft.node_id(), &action).await))
}

/// The token for a new session or link.
fn token_of(app: &App, session: &Session) -> Result<Digest> {
    if session.browser.is_some() && app.raft.state().state.access.session_limits.total_ms.is_some() {
        let detail = "a session cannot begin another one, because sessions have a total limit";
        return Err(Failure::new(Code::Forbidden, detail).hint("send an access token instead"));
    }
    session.token().ok_or_else(|| {
        Failure::new(Code::WrongState, "signing in requires an access token, but this request has none").hint(
            "the page of an open cluster needs no sign-in. In a closed cluster, run `holm access token create NAME --role ROLE`, \
             and paste the login into the page or into `holm login`",
        )
    })
}
