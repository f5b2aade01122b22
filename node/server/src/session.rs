//! The credential behind a request. An answer that lasts (a console, a tunnel, events, a log that is followed) ends soon after its
//! credential has, or its rights change: the gate checks rights at the beginning of a request only.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::response::Response;
use futures::StreamExt;
use holm_model::access::{AccessMode, AccessToken};
use holm_model::secret::Digest;
use holm_model::{ClusterId, State};
use holm_node_base::app::App;
use holm_node_base::listen::Origin;
use holm_node_ops::Caller;
use holm_raft::Handle;
use hyper::body::Body as _;
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, copy_bidirectional};

use super::browser::SignedIn;
use super::caller::Credential;

/// Time between two looks at the credential.
const PERIOD: Duration = Duration::from_secs(1);

/// The credential behind a request, as long as its answer lasts.
#[derive(Clone)]
pub struct Session {
    raft: Handle,
    credential: Credential,
    is_root: bool,
    admission: Option<Arc<Admission>>,
    /// The session of the browser, if the request has one.
    pub browser: Option<SignedIn>,
}

/// The rights that the token had at the beginning of the request.
struct Admission {
    caller: Caller,
    /// The cells that the answer can be about. Their labels must stay within the caller's limit.
    cells: Mutex<Vec<ClusterId>>,
}

impl Admission {
    fn of(state: &State, credential: Credential, caller: &Caller) -> Option<Self> {
        let (Credential::Token(secret) | Credential::Certificate(secret)) = credential else { return None };
        state.access.token_of(secret)?;
        let mut cells = Vec::new();
        if !caller.cells.is_empty() {
            cells.extend(state.cells.cells.keys().copied().filter(|cell| caller.covers(state, Some(*cell))));
        }
        Some(Self { caller: caller.clone(), cells: Mutex::new(cells) })
    }

    fn holds(&self, state: &State, token: &AccessToken) -> bool {
        self.caller.held() == state.access.grants_of_token(token)
            && self.cells.lock().iter().all(|cell| self.caller.covers(state, Some(*cell)))
    }
}

impl Session {
    pub fn new(
        app: &App,
        credential: Credential,
        caller: &Caller,
        origin: &Origin,
        browser: Option<SignedIn>,
    ) -> Self {
        let admission = Admission::of(&app.raft.state().state, credential, caller).map(Arc::new);
        Self { raft: app.raft.clone(), credential, is_root: *origin == Origin::Local, admission, browser }
    }

    /// Notes that `request` is only about `cell`, so that its answer outlasts changes to the labels of other cells.
    pub fn narrow(request: &Request, cell: ClusterId) {
        if let Some(admission) = request.extensions().get::<Self>().and_then(|it| it.admission.as_ref()) {
            *admission.cells.lock() = vec![cell];
        }
    }

    /// The digest of the access token behind the request, if there is one.
    pub fn token(&self) -> Option<Digest> {
        let (Credential::Token(secret) | Credential::Certificate(secret)) = self.credential else {
            return None;
        };
        self.raft.state().state.access.token_of(secret).map(|token| token.secret)
    }

    /// The session that the gate put into the request. None if the request did not pass the gate.
    pub fn of(request: &Request) -> Option<Self> {
        request.extensions().get::<Self>().cloned()
    }

    fn is_valid(&self) -> bool {
        let published = self.raft.state();
        let state = &published.state;
        match self.credential {
            _ if self.is_root => true,
            // An open cluster asks for no credential until it is closed.
            Credential::None => self.raft.trust().mode() != AccessMode::Closed,
            Credential::Certificate(holder)
                if state.access.token_of(holder).is_none()
                    && self.raft.trust().mode() != AccessMode::Closed =>
            {
                true
            }
            Credential::Token(secret) if state.cells.of_secret(secret).is_some() => true,
            Credential::Token(secret) | Credential::Certificate(secret) => {
                let token = state.access.token_of(secret);
                token.is_some_and(|token| {
                    !token.has_expired(self.raft.now())
                        && self.admission.as_ref().is_none_or(|it| it.holds(state, token))
                })
            }
            Credential::Node(node) => state.nodes.contains_key(&node),
            Credential::Top => state.top.is_some(),
        }
    }

    /// Waits until the credential is no longer valid.
    async fn ended(self) {
        while self.is_valid() {
            tokio::time::sleep(PERIOD).await;
            if let Some(browser) = &self.browser
                && browser.has_ended(&self.raft).await
            {
                break;
            }
        }
        tracing::info!("closing a stream because its credential is no longer valid");
    }

    /// Ends the body of an answer with the session, unless the body is complete already.
    pub fn bind(self, response: Response) -> Response {
        let lasts = response.body().size_hint().exact().is_none();
        if self.is_root || !lasts || response.status() == StatusCode::SWITCHING_PROTOCOLS {
            return response;
        }
        response.map(|body| Body::from_stream(body.into_data_stream().take_until(self.ended())))
    }

    /// Joins two connections until one of them closes, or the session ends.
    pub async fn join<A, B>(session: Option<Self>, mut a: A, mut b: B)
    where
        A: AsyncRead + AsyncWrite + Unpin,
        B: AsyncRead + AsyncWrite + Unpin,
    {
        // Either side may disconnect at any time; both connections are closed then, and no one is left to get the error.
        Self::during(session, copy_bidirectional(&mut a, &mut b)).await;
    }

    /// Does `work` until it is done, or the session ends.
    pub async fn during<T>(session: Option<Self>, work: impl Future<Output = T>) {
        let ended = async {
            match session {
                Some(session) => session.ended().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            _ = work => {}
            () = ended => {}
        }
    }
}
