//! The gate that every request passes: identifies the caller, checks its rights, and puts the [`Caller`] into the request.
//! It records writes and refusals in the audit log, even if the client disconnects before the answer.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::extract::{MatchedPath, Request};
use axum::http::{HeaderMap, header};
use axum::response::{IntoResponse, Response};
use holm_api::{Code, header as holm};
use holm_model::access::AccessMode;
use holm_model::{State, Timestamp};
use holm_node_base::access::route_policy::Scope;
use holm_node_base::app::{App, REQUESTS_A_SECOND};
use holm_node_base::audit::action::Action;
use holm_node_base::audit::notes::{self, Notes};
use holm_node_base::listen::Origin;
use holm_node_ops::{Caller, Failure, READ_TIMEOUT, Result};
use holm_raft::Published;
use parking_lot::Mutex;

use super::audit_entry::{Entry, exchange_notes};
use super::caller::Credential;
use super::extract::drain;
use super::problem::{method_not_allowed, no_such_route};
use super::route::changes_something;
use super::session::Session;
use super::{browser, cross_site, grant_choice, openstack, relayed_problem, rights};

/// Time after the start of the daemon within which a leader normally sets the cluster's clock.
const STARTING: Duration = Duration::from_secs(60);

/// Wraps one request.
pub async fn gate<F: Future<Output = Response>>(
    app: &App,
    mut request: Request,
    next: impl FnOnce(Request) -> F,
) -> Response {
    let Some(origin) = request.extensions().get::<Origin>().copied() else {
        return Failure::new(Code::Internal, "the source of the request is unknown").into_response();
    };
    let matched = request.extensions().get::<MatchedPath>().cloned();
    let route = matched.as_ref().map(MatchedPath::as_str);
    let method = request.method().as_str();
    let policy = route.and_then(|route| app.routes.get(method, route));
    // A method that a public path does not have is refused without a credential too.
    let is_public =
        policy.or_else(|| app.routes.get("GET", route?)).is_some_and(|policy| policy.scope == Scope::Public);
    let (mut credential, mut signed_in) = (Credential::of(&origin, request.headers()), None);
    // A request for a cell has the effect of the route that serves it there.
    let effect = match holm_api::remote::split(request.uri().path()) {
        Some((_, path)) => app.routes.find(method, path),
        None => route.zip(policy),
    };
    let action = effect.and_then(|(route, policy)| Action::new(route, policy.audit, request.uri().path()));
    let effect = effect.map(|(_, policy)| policy);
    let is_write = route.is_some() && changes_something(method, effect);
    // Browsers send `Origin` for the page's scripts. Under an unlisted address, the page must load to show the refusal.
    let is_page = is_public && !is_write && route.is_some_and(|route| route.starts_with("/ui"));
    let caller = if is_too_fast(app, &origin) {
        let detail =
            format!("this node accepts at most {REQUESTS_A_SECOND} requests per second from one address");
        Err(Failure::new(Code::TooManyRequests, detail).hint("wait a second, and try again"))
    } else if is_page {
        Ok(Caller::anonymous())
    } else if let Err(failure) = cross_site::check(app, &origin, request.headers(), is_write) {
        Err(failure)
    } else if is_public {
        Ok(Caller::anonymous())
    } else if openstack::Service::of(request.uri().path()).is_some() {
        match openstack::authenticate(app, &mut request).await {
            Ok(found) => {
                credential = found;
                identify(app, credential, &origin, request.headers()).await
            }
            Err(failure) => Err(failure),
        }
    } else {
        match browser::credential(app, &origin, request.method(), request.uri(), request.headers()).await {
            Ok(found) => {
                (credential, signed_in) = found;
                identify(app, credential, &origin, request.headers()).await
            }
            Err(failure) => Err(failure),
        }
    };
    let caller = match (caller, policy) {
        (Ok(caller), Some(policy)) if !caller.grants.is_empty() => {
            let (method, uri) = (request.method().clone(), request.uri().clone());
            let may = move |choice: &Caller| rights::check(policy, effect, choice, &method, &uri).is_ok();
            Ok(Box::pin(grant_choice::choose(app, caller, &mut request, &may)).await)
        }
        (caller, _) => caller,
    };
    let (known, allowed) = match caller {
        Ok(caller) => {
            let checked = match policy {
                Some(policy) => rights::check(policy, effect, &caller, request.method(), request.uri()),
                // No handler runs without declared rights.
                None if route.is_some() => {
                    Err(method_not_allowed(request.method().as_str(), request.uri().path()))
                }
                None => Err(no_such_route(request.uri().path())),
            };
            (Some(caller.clone()), checked.map(|()| caller))
        }
        Err(failure) => (None, Err(failure)),
    };
    // A forwarded request is recorded by the node that received it first.
    let was_forwarded = is_from_node(app, credential, &origin, request.headers())
        && request.headers().contains_key(holm::CALLER);
    let notes = Arc::new(Mutex::new(Notes::default()));
    let entry =
        (!was_forwarded).then(|| Entry::new(app, &origin, &request, known, action, is_write, notes.clone()));
    let entry = entry.map(|entry| entry.linked(request.headers_mut()));
    let is_admitted = allowed.is_ok();
    let passes_notes_on = is_admitted && (was_forwarded || matches!(origin, Origin::Top));
    let mut response = match allowed {
        Ok(caller) => {
            if let Credential::Token(secret) | Credential::Certificate(secret) = credential {
                app.token_uses.record(&app.raft, secret);
            }
            let session = Session::new(app, credential, &caller, &origin, signed_in);
            request.extensions_mut().insert(caller);
            request.extensions_mut().insert(session.clone());
            session.bind(notes::collect(notes.clone(), next(request)).await)
        }
        Err(failure) => {
            // Reading the body lets the sender get the answer instead of a connection reset.
            if !request.headers().contains_key(header::EXPECT) {
                drain(request.into_body()).await;
            }
            failure.into_response()
        }
    };
    exchange_notes(&notes, &mut response, passes_notes_on);
    if entry.is_some() && !response.status().is_success() {
        response = Box::pin(relayed_problem::with_code(response)).await;
    }
    if entry.is_some_and(|entry| entry.end(&response, is_admitted)) {
        let copies = async {
            // The top has its own record of its requests.
            if !matches!(origin, Origin::Top) {
                app.audit.wait_for_copies().await;
            }
        };
        Box::pin(futures::future::join(app.audit.sync(), copies)).await;
    }
    response
}

fn is_from_node(app: &App, credential: Credential, origin: &Origin, headers: &HeaderMap) -> bool {
    match credential {
        Credential::Node(_) => true,
        Credential::None => headers.contains_key(holm::FORWARDED_BY) && may_be_open_node(app, origin),
        _ => false,
    }
}

/// An open cluster cannot authenticate its nodes, so it recognises them by their addresses.
pub fn may_be_open_node(app: &App, origin: &Origin) -> bool {
    let Origin::Remote { address, .. } = origin else { return false };
    let client = address.ip().to_canonical();
    let is_client = |addr: &str| {
        addr.parse::<SocketAddr>()
            .is_ok_and(|node| node.ip() == client || node.ip().is_loopback() && client.is_loopback())
    };
    app.raft.trust().mode() == AccessMode::Open
        && app
            .raft
            .state()
            .state
            .nodes
            .values()
            .any(|node| is_client(&node.peer_addr) || is_client(&node.api_addr))
}

/// Whether the client's address sends more than people and their programs do, so that others would wait. Programs on this host and
/// members are trusted.
fn is_too_fast(app: &App, origin: &Origin) -> bool {
    let Origin::Remote { address, node: None, .. } = origin else { return false };
    !address.ip().is_loopback() && app.requests.lock().admit(address.ip(), Instant::now()).is_none()
}

async fn identify(app: &App, credential: Credential, origin: &Origin, headers: &HeaderMap) -> Result<Caller> {
    // A token keeps its limits when a node of an open cluster forwards its request.
    if let Some(caller) = headers.get(holm::CALLER)
        && credential == Credential::None
        && is_from_node(app, credential, origin, headers)
    {
        return Caller::from_header(caller);
    }
    // Not that of the state: a node that starts has applied nothing yet, and would let everybody in.
    let mode = app.raft.trust().mode();
    let find = |state: &State, now| match credential {
        Credential::Token(secret) if let Some(cell) = Caller::of_cell(secret, state, now) => Ok(Some(cell)),
        _ => credential.identify(origin, headers, mode, &state.access, now),
    };
    let (published, now) = state_and_time(app, credential).await;
    if let Some(caller) = find(&published.state, now)? {
        return Ok(caller);
    }
    // The token may have been created a moment ago, through another node.
    app.raft.read(READ_TIMEOUT).await?;
    let (published, now) = state_and_time(app, credential).await;
    if let (Credential::Token(secret), Origin::Remote { address, .. }) = (credential, origin)
        && let Some(cell) = published.state.cells.cells.values().find(|it| it.revoked.contains(&secret))
    {
        app.lobby.note_returned(cell.id, address.ip());
    }
    let cell_id = headers.get(holm_node_cells::exchange::CELL_ID).and_then(|id| id.to_str().ok());
    find(&published.state, now)?
        .ok_or_else(|| holm_node_ops::cells::top_link::unknown_secret(&published.state, cell_id))
}

/// The state, and the time against which the credential is checked. After a restart the cluster's clock lags until a leader has
/// set it, so a token may have expired although that clock has not reached its date.
async fn state_and_time(app: &App, credential: Credential) -> (Arc<Published>, Timestamp) {
    let published = app.raft.state();
    let now = app.raft.now();
    let (Credential::Token(secret) | Credential::Certificate(secret)) = credential else {
        return (published, now);
    };
    let expiry = published.state.access.expiries().find(|(of, _)| *of == secret);
    let Some((_, expiry)) = expiry else { return (published, now) };
    let has_expired = app.raft.has_expired(expiry, app.started_at.elapsed() < STARTING).await;
    (published, if has_expired { now.max(expiry.at) } else { now })
}
