//! The public routes of a sign-in through the identity provider. Each step can go to another node.

use axum::Json;
use axum::extract::State;
use axum::http::{StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use holm_api::sso::{BeginSso, FinishSso, SignInOptions};
use holm_macros::documented;
use holm_node_base::app::Shared;
use holm_node_ops::sso::sign_in::{self, SignedIn};
use holm_node_ops::{Caller, Result};
use holm_node_server::audit_entry::Audited;
use holm_node_server::browser::{NO_STORE, begin_session};
use holm_node_server::{Change, Route, route};

pub fn routes() -> Vec<Route> {
    vec![
        route!(sign_in_options, Reader, Public, AllCells, Relayed),
        route!(begin_sso, Reader, Public, AllCells, SignIn => Step, AtOnce),
        route!(sso_callback, Reader, Public, AllCells, SignIn),
        route!(finish_sso, Reader, Public, AllCells, SignIn => "Sign in with single sign-on", AtOnce),
    ]
}

/// Show whether the cluster offers single sign-on.
///
/// It needs neither a leader nor the provider.
#[documented(get, path = "/v1/sign-in", tag = "sessions", responses((status = 200, body = SignInOptions)))]
async fn sign_in_options(State(app): State<Shared>) -> Json<SignInOptions> {
    Json(sign_in::options(&app.raft.state().state))
}

/// Begin a sign-in through the provider.
///
/// Keep `attempt`, and open `url` in a browser. The cluster stores nothing.
#[documented(post, path = "/v1/sso/begin", tag = "sessions",
    request_body = BeginSso,
    responses((status = 200, body = holm_api::sso::SsoAttempt)))]
async fn begin_sso(State(app): State<Shared>, change: Change<BeginSso>) -> Result<Response> {
    let attempt = sign_in::begin(&app, change.body).await?;
    Ok(([NO_STORE], Json(attempt)).into_response())
}

/// Receive a browser that returns from the provider.
///
/// This is the redirect URI. It passes its query on to `/ui/#sso=QUERY`, or to `http://127.0.0.1:PORT/?QUERY` if the
/// sign-in began with a loopback port.
#[documented(get, path = "/v1/sso/callback", tag = "sessions", responses((status = 303)))]
async fn sso_callback(State(app): State<Shared>, uri: Uri) -> Response {
    let destination = sign_in::destination(&app, uri.query().unwrap_or_default()).await;
    // A query can have other characters than ASCII, which a header accepts only as bytes.
    let location = [(header::LOCATION, destination.into_bytes())];
    (StatusCode::SEE_OTHER, [NO_STORE, (header::REFERRER_POLICY, "no-referrer")], location).into_response()
}

/// Finish a sign-in through the provider.
///
/// The result is a session as from `POST /v1/sessions`, or a login if the sign-in began with a loopback port. It lasts
/// at most 12 hours. An attempt succeeds only once.
#[documented(post, path = "/v1/sso/finish", tag = "sessions",
    request_body = FinishSso,
    responses((status = 200, body = holm_api::sso::SsoLogin), (status = 201, body = holm_api::session::WebSession)))]
async fn finish_sso(State(app): State<Shared>, change: Change<FinishSso>) -> Result<Response> {
    let SignedIn { token, login } = sign_in::finish(&app, &change.body).await?;
    let mut response = match login {
        Some(login) => ([NO_STORE], Json(login)).into_response(),
        None => begin_session(&app, token.secret),
    };
    response.extensions_mut().insert(Audited { caller: Some(Caller::of_record(&token)), action: None });
    Ok(response)
}
