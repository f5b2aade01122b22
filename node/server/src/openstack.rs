//! The gate's part of the OpenStack API: which paths belong to it, and the session in `X-Auth-Token`.

use std::time::{Duration, Instant};

use axum::extract::Request;
use axum::http::HeaderValue;
use holm_api::{Code, header as holm};
use holm_model::State;
use holm_node_base::app::App;
use holm_node_ops::openstack::session::{self, unauthenticated};
use holm_node_ops::{READ_TIMEOUT, Result};

use super::caller::Credential;

/// How long a request waits for a leader. OpenStack clients do not retry, and the least patient ones wait a minute.
pub const PATIENCE: Duration = Duration::from_secs(45);
const RETRY_PAUSE: Duration = Duration::from_millis(200);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Service {
    Identity,
    Compute,
    Image,
    Network,
    Volume,
}

impl Service {
    pub const ALL: [Self; 5] = [Self::Identity, Self::Compute, Self::Image, Self::Network, Self::Volume];

    pub fn of(path: &str) -> Option<Self> {
        let first = path.split('/').nth(1)?;
        Self::ALL.into_iter().find(|service| service.name() == first)
    }

    /// The path below which the service has its resources.
    pub fn root(self) -> String {
        let version = match self {
            Self::Identity | Self::Volume => "v3",
            Self::Compute => "v2.1",
            Self::Image => "v2",
            Self::Network => "v2.0",
        };
        format!("/{}/{version}", self.name())
    }

    /// The first segment of the service's paths.
    pub fn name(self) -> &'static str {
        match self {
            Self::Identity => "identity",
            Self::Compute => "compute",
            Self::Image => "image",
            Self::Network => "network",
            Self::Volume => "volume",
        }
    }
}

/// Opens the session of a request, and makes its project that of the request.
///
/// # Errors
/// `unauthenticated`, also in an open cluster and on the local socket.
pub async fn authenticate(app: &App, request: &mut Request) -> Result<Credential> {
    let Some(text) = request.headers().get("x-auth-token").and_then(|value| value.to_str().ok()) else {
        from_any_state(app, &|state| holm_node_ops::openstack::enabled(state).map(drop)).await?;
        return Err(unauthenticated("the request has no X-Auth-Token").hint("log in at /identity/v3 first"));
    };
    let login = from_any_state(app, &|state| session::open(state, app.raft.now(), text)).await?;
    let credential = Credential::Token(login.token.secret);
    let project = HeaderValue::from_str(&login.project.name).expect("names are visible ASCII");
    request.headers_mut().insert(holm::PROJECT, project);
    request.extensions_mut().insert(login);
    Ok(credential)
}

/// Finds something in this node's state. A failure counts only in a state that a quorum confirms, because this node may lag.
pub async fn from_any_state<T>(app: &App, find: &(dyn Fn(&State) -> Result<T> + Sync)) -> Result<T> {
    if let Ok(found) = find(&app.raft.state().state) {
        return Ok(found);
    }
    let published = patiently(app, || async { Ok(app.raft.read(READ_TIMEOUT).await?) }).await?;
    find(&published.state)
}

/// Repeats `attempt` while the cluster has no leader or a node is away. A write must use the same intent each time, so that it
/// takes effect once.
pub async fn patiently<T, F: Future<Output = Result<T>>>(app: &App, attempt: impl Fn() -> F) -> Result<T> {
    let (started, mut unknown) = (Instant::now(), None);
    loop {
        let failure = match attempt().await {
            Err(failure) if is_temporary(failure.code) => failure,
            ended => return ended,
        };
        if failure.code == Code::OutcomeUnknown {
            unknown = Some(failure.clone());
        }
        if started.elapsed() >= PATIENCE || app.stopping.is_cancelled() || app.removed() {
            // An earlier attempt may still take effect, even if the last one had none.
            return Err(unknown.unwrap_or(failure));
        }
        tokio::time::sleep(RETRY_PAUSE).await;
    }
}

fn is_temporary(code: Code) -> bool {
    matches!(code, Code::Unavailable | Code::OutcomeUnknown | Code::NodeUnreachable)
}
