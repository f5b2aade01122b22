//! The gate that every request passes: identifies the caller, checks its rights, and puts the [`Caller`] into the request.
//! It records writes and refusals in the audit log, even if the client disconnects before the answer.

use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::extract::{MatchedPath, Request};
use axum::http::{HeaderMap, Method, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use holm_api::{Code, header as holm};
use holm_model::access::AccessRole;
use holm_model::{State, Timestamp, limits};
use holm_raft::Published;

use super::caller::Credential;
use super::edge::RequestId;
use super::extract::drain;
use super::problem::{method_not_allowed, no_such_route};
use super::rights::{Rights, Scope};
use super::route::RightsTable;
use super::session::Session;
use super::{browser, cross_site, openstack};
use crate::app::{App, REQUESTS_A_SECOND};
use crate::audit::{Audit, Record};
use crate::listen::Origin;
use crate::ops::{Caller, Failure, READ_TIMEOUT, Result, timestamp};

/// Time after the start of the daemon within which a leader normally sets the cluster's clock.
const STARTING: Duration = Duration::from_secs(60);

/// Wraps one request.
pub async fn gate<F: Future<Output = Response>>(
    app: &App,
    table: &RightsTable,
    mut request: Request,
    next: impl FnOnce(Request) -> F,
) -> Response {
    let Some(origin) = request.extensions().get::<Origin>().copied() else {
        return Failure::new(Code::Internal, "the source of the request is unknown").into_response();
    };
    let matched = request.extensions().get::<MatchedPath>().cloned();
    let route = matched.as_ref().map(MatchedPath::as_str);
    let rights = route.and_then(|route| table.get(request.method(), route));
    // A method that a public path does not have is refused without a credential too.
    let is_public = rights
        .or_else(|| table.get(&Method::GET, route?))
        .is_some_and(|rights| rights.scope == Scope::Public);
    let (mut credential, mut signed_out) = (Credential::of(&origin, request.headers()), None);
    let is_write = route.is_some() && changes_something(request.method(), rights);
    // Browsers send `Origin` for the page's scripts. Under an unlisted address, the page must load to show the refusal.
    let is_page = is_public && !is_write && route.is_some_and(|route| route.starts_with("/ui"));
    let caller = if is_too_fast(app, &origin) {
        let detail =
            format!("this node accepts at most {REQUESTS_A_SECOND} requests per second from one address");
        Err(Failure::new(Code::TooManyRequests, detail).hint("wait a second, and try again"))
    } else if is_page {
        Ok(Caller::anonymous())
    } else if let Err(failure) = cross_site::check(&app.origins, &origin, request.headers(), is_write) {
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
        match browser::credential(app, &origin, &request) {
            Ok(found) => {
                (credential, signed_out) = found;
                identify(app, credential, &origin, request.headers()).await
            }
            Err(failure) => Err(failure),
        }
    };
    let (known, allowed) = match caller {
        Ok(caller) => {
            let checked = match rights {
                Some(rights) => rights.check(&caller, request.method(), request.uri()),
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
    let was_forwarded =
        matches!(credential, Credential::Node(_)) && request.headers().contains_key(holm::CALLER);
    let entry = (!was_forwarded).then(|| Entry::new(app, &origin, &request, known, is_write));
    let response = match allowed {
        Ok(caller) => {
            let session = Session::new(app, credential, &origin, signed_out);
            request.extensions_mut().insert(caller);
            request.extensions_mut().insert(session.clone());
            session.bind(next(request).await)
        }
        Err(failure) => {
            // Reading the body lets the sender get the answer instead of a connection reset.
            if !request.headers().contains_key(header::EXPECT) {
                drain(request.into_body()).await;
            }
            failure.into_response()
        }
    };
    if let Some(entry) = entry {
        entry.end(&response);
    }
    response
}

/// Whether the client's address sends more than people and their programs do, so that others would wait. Programs on this host and
/// members are trusted.
fn is_too_fast(app: &App, origin: &Origin) -> bool {
    let Origin::Remote { address, node: None, .. } = origin else { return false };
    !address.ip().is_loopback() && app.requests.lock().admit(address.ip(), Instant::now()).is_none()
}

async fn identify(app: &App, credential: Credential, origin: &Origin, headers: &HeaderMap) -> Result<Caller> {
    // Not that of the state: a node that starts has applied nothing yet, and would let everybody in.
    let mode = app.raft.trust().mode();
    let find = |state: &State, now| match credential {
        Credential::Token(secret) if let Some(cell) = Caller::of_cell(secret, state, now) => Ok(Some(cell)),
        _ => Caller::identify(credential, origin, headers, mode, &state.access, now),
    };
    let (published, now) = state_and_time(app, credential).await;
    if let Some(caller) = find(&published.state, now)? {
        return Ok(caller);
    }
    // The token may have been created a moment ago, through another node.
    app.raft.read(READ_TIMEOUT).await?;
    let (published, now) = state_and_time(app, credential).await;
    find(&published.state, now)?.ok_or_else(Caller::unknown)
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

/// Whether the request can change something. Consoles and tunnels are opened by GET, and lead into a guest.
fn changes_something(method: &Method, rights: Option<Rights>) -> bool {
    !matches!(*method, Method::GET | Method::HEAD | Method::OPTIONS)
        || rights.is_some_and(|rights| rights.role == AccessRole::Operator)
}

/// An extension of a response that adds to the audit record what only the body of the request has shown.
#[derive(Clone, Default)]
pub struct Audited {
    /// The caller who has logged in.
    pub caller: Option<Caller>,
    /// The action, if one path serves several.
    pub action: Option<&'static str>,
}

/// A request that may have to be recorded. Its record is written when it is dropped, however the request ends.
struct Entry {
    audit: Audit,
    at: Timestamp,
    origin: Origin,
    method: Method,
    uri: Uri,
    /// None without a valid credential.
    caller: Option<Caller>,
    /// The project that the request names.
    project: Option<String>,
    request_id: String,
    is_write: bool,
    status: Option<StatusCode>,
    reason: Option<String>,
    action: Option<&'static str>,
}

impl Entry {
    fn new(app: &App, origin: &Origin, request: &Request, caller: Option<Caller>, is_write: bool) -> Self {
        let named = request.headers().get(holm::PROJECT).and_then(|name| name.to_str().ok());
        let named = named.filter(|name| limits::name("project", name).is_ok());
        let request_id = request.extensions().get::<RequestId>();
        Self {
            audit: app.audit.clone(),
            at: app.raft.now(),
            origin: *origin,
            method: request.method().clone(),
            uri: request.uri().clone(),
            caller,
            project: named.map(str::to_owned),
            request_id: request_id.map(|id| id.0.clone()).unwrap_or_default(),
            is_write,
            status: None,
            reason: None,
            action: None,
        }
    }

    fn end(mut self, response: &Response) {
        self.status = Some(response.status());
        self.reason = response.extensions().get::<Failure>().map(reason);
        if let Some(Audited { caller, action }) = response.extensions().get().cloned() {
            (self.caller, self.action) = (caller.or(self.caller.take()), action);
        }
    }

    /// Whether the answer refuses the request. For a caller of one project, "not found" may mean another project's.
    fn is_refused(&self) -> bool {
        let sees_all = self.caller.as_ref().is_some_and(|caller| caller.project.is_none());
        self.status
            .is_some_and(|status| status.is_client_error() && (status != StatusCode::NOT_FOUND || !sees_all))
    }
}

/// The reason of a refusal, without text that may quote the body of the request.
fn reason(failure: &Failure) -> String {
    match failure.code {
        Code::Unauthenticated
        | Code::Forbidden
        | Code::NotFound
        | Code::NoSuchRoute
        | Code::UpgradeRequired
        | Code::BodyTooLarge => failure.detail.clone(),
        code => code.title().to_owned(),
    }
}

impl Drop for Entry {
    fn drop(&mut self) {
        if !self.is_write && !self.is_refused() {
            return;
        }
        let caller = self.caller.take();
        let only = caller.as_ref().and_then(|caller| caller.project.clone());
        self.audit.write(Record {
            at: timestamp(self.at).0,
            caller: caller.map(|caller| caller.name),
            from: match self.origin {
                Origin::Local => "local".to_owned(),
                Origin::Top => "top".to_owned(),
                Origin::Remote { address, .. } => address.to_string(),
            },
            method: self.method.to_string(),
            path: match self.action {
                Some(action) => format!("{}#{action}", self.uri.path()),
                None => self.uri.path().to_owned(),
            },
            project: self.project.take().or(only),
            status: self.status.map(|status| status.as_u16()),
            request_id: std::mem::take(&mut self.request_id),
            reason: self.reason.take(),
            left_out: 0,
        });
    }
}
