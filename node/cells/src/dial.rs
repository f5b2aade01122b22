//! The cell's side of its connections to the top. While this process leads the cell, it keeps a few idle connections to every
//! node of the top, and serves REST on them: whoever uses the top reaches the cell's VMs, although nobody can connect to the
//! cell from outside.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::Router;
use axum::body::Body;
use futures::FutureExt;
use holm_api::Problem;
use holm_model::cell::Top;
use holm_model::command::SetTop;
use holm_model::secret::{Digest, Secret};
use holm_model::{Actor, ClusterId, Command, Proposal};
use holm_node_base::app::{App, Shared};
use holm_node_base::peer::frames::disable_tcp_keepalive;
use holm_node_base::peer::uplink::{self, Security};
use holm_node_base::peer::{Peer, read_body};
use holm_node_base::tasks::{Attempt, Backoff, Supervisor};
use hyper::{Request, StatusCode};
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

use super::connection::{Connection, Counts, Slot};
use super::exchange::{CELL_ID, LINK, PROBE, PROTOCOL, SESSION};
use super::leave::drop_tokens;
use super::secret;

pub(super) const RECONNECT_PAUSE_MAX: Duration = Duration::from_secs(15);
/// Pauses between tries to reach a node of the top.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(500), RECONNECT_PAUSE_MAX);
/// While the top polls with a long interval, an address that has failed this often is tried only once in several intervals.
/// Standby addresses usually lead nowhere, and would cost more than the beats.
const FAILURES_BEFORE_REST: u32 = 8;
const REST_INTERVALS: u32 = 5;
const TIMEOUT: Duration = Duration::from_secs(15);
/// The longest refusal that is read.
const REFUSAL_MAX_BYTES: usize = 1 << 16;
/// The top has forgotten this cell if all its nodes have refused it for so long.
const REMOVED_AFTER: Duration = Duration::from_secs(20);

/// Keeps connections to the top while this process leads a cell, until cancelled.
pub async fn run(app: Shared, router: Router, stop: CancellationToken) {
    uplink::use_members_of(&app.raft);
    let mut states =
        app.raft.watch_part(|before, now| endpoint_of(before.top.as_ref()) == endpoint_of(now.top.as_ref()));
    let (mut status, mut faults) = (app.raft.status(), app.own_faults.subscribe());
    loop {
        let top = states.borrow_and_update().state.top.clone();
        let leads = status.borrow_and_update().leading;
        // Raft keeps a leader that has lost its majority, whose state would look healthy to the top.
        let lacks_quorum = faults.borrow_and_update().lacks_quorum();
        let changed = async {
            loop {
                tokio::select! {
                    changed = states.changed() => {
                        if changed.is_err() || endpoint_of(states.borrow().state.top.as_ref()) != endpoint_of(top.as_ref()) {
                            return;
                        }
                    }
                    changed = status.changed() => if changed.is_err() || status.borrow().leading != leads { return },
                    _ = faults.wait_for(|it| it.lacks_quorum() != lacks_quorum) => return,
                }
            }
        };
        let linked = async {
            match &top {
                Some(top) if leads && !lacks_quorum => {
                    tokio::join!(link_to_all(&app, top, &router), secret::renew(&app).boxed());
                }
                _ => std::future::pending().await,
            }
        };
        tokio::select! {
            () = stop.cancelled() => return,
            () = changed => {}
            () = linked => {}
        }
    }
}

/// What connections depend on. The copied records of a top change often.
fn endpoint_of(top: Option<&Top>) -> Option<(ClusterId, &[String], Option<Digest>, &Secret)> {
    top.map(|top| (top.id, top.addresses.as_slice(), top.fingerprint, &top.secret))
}

async fn link_to_all(app: &Shared, top: &Top, router: &Router) {
    tracing::info!(top = top.name, "connecting to the top of this cell");
    app.heartbeat.send_modify(|it| it.session = Uuid::new_v4());
    let (mut links, refusals) = (Supervisor::new(&app.tasks, BACKOFF), Arc::new(Refusals::default()));
    loop {
        for (index, address) in top.addresses.iter().enumerate() {
            let link = link_to(app.clone(), address.clone(), top.clone(), router.clone(), refusals.clone());
            links.start(index, format!("the connection to the top at {address}"), link.boxed());
        }
        tokio::select! {
            _ = links.changed() => {}
            () = uplink::until_route_returns(&top.addresses, Security::of_cell(top.fingerprint)).boxed() => {
                app.heartbeat.send_modify(|it| it.session = Uuid::new_v4());
            }
        }
    }
}

/// Nodes of the top that do not know this cell, and since when.
#[derive(Debug, Default)]
struct Refusals(Mutex<BTreeMap<String, Instant>>);

impl Refusals {
    /// Notes a refusal. Whether all nodes have refused this cell for so long that the top has surely forgotten it: a node that was
    /// only slow knows it by now.
    fn are_final(&self, app: &App, address: &str, top: &Top) -> bool {
        let mut refused = self.0.lock();
        refused.entry(address.to_owned()).or_insert_with(Instant::now);
        let since = |address: &String| refused.get(address).is_some_and(|at| at.elapsed() > REMOVED_AFTER);
        // Standby addresses and former names usually lead nowhere.
        let published = app.raft.state();
        let nodes = &published.state.top_link.addresses.nodes;
        let deciding = if nodes.is_empty() { &top.addresses } else { nodes };
        deciding.iter().all(since)
    }
}

/// A cell that the top has only forgotten, as after a restore, keeps the top's tokens. They can be its only logins.
async fn leave(app: &Shared, top: &Top, is_removed: bool) {
    if is_removed && let Err(error) = drop_tokens(app, "top").await {
        return tracing::debug!(%error, "cannot delete the copies of the top's tokens. Holm will try again");
    }
    tracing::warn!(top = top.name, "the top has removed this cluster, which is no longer a cell");
    let actor = Actor { name: "top".to_owned(), project: String::new() };
    let (seen, command) = (app.raft.state().state.revision, Command::SetTop(SetTop { top: None }));
    let proposal = Proposal { key: None, seen, actor, command };
    if let Err(error) = app.raft.propose(proposal, TIMEOUT).await {
        tracing::debug!(%error, "cannot record that this cluster has left its top. Holm will try again");
    }
}

/// Never returns. The top reports a cell that cannot connect.
async fn link_to(app: Shared, address: String, top: Top, router: Router, refusals: Arc<Refusals>) -> Attempt {
    let mut heartbeat = app.heartbeat.subscribe();
    let (mut session, mut counts) = (Uuid::nil(), watch::Sender::new(Counts::default()));
    let (mut served, mut failures) = (JoinSet::new(), 0_u32);
    loop {
        let present = heartbeat.borrow_and_update().session;
        if present != session {
            (session, counts) = (present, watch::Sender::new(Counts::default()));
        }
        let mut wanted = counts.subscribe();
        tokio::select! {
            _ = wanted.wait_for(Counts::needs_more) => {}
            _ = heartbeat.changed() => continue,
            Some(_) = served.join_next() => continue,
        }
        let connected = connect(&app, &address, &top, Some(session)).await;
        uplink::note_failure(&address, connected.as_ref().err().map(ToString::to_string));
        match connected {
            Ok(connection) => {
                failures = 0;
                refusals.0.lock().clear();
                served.spawn(connection.serve(router.clone(), app.heartbeat.clone(), Slot::new(&counts)));
            }
            Err(error) => {
                tracing::debug!(top = top.name, address, %error, "cannot reach a node of the top");
                let is_removed = matches!(error, DialError::Removed);
                if is_removed
                    || matches!(error, DialError::UnknownCell) && refusals.are_final(&app, &address, &top)
                {
                    leave(&app, &top, is_removed).await;
                }
                failures = failures.saturating_add(1);
                tokio::time::sleep(BACKOFF.pause_after(failures)).await;
                let interval = heartbeat.borrow().long_interval();
                if let Some(interval) = interval.filter(|_| failures >= FAILURES_BEFORE_REST) {
                    let _ = tokio::time::timeout(interval * REST_INTERVALS, heartbeat.changed()).await;
                }
            }
        }
    }
}

/// Why a cell has no connection to one address of its top.
#[derive(Debug, thiserror::Error)]
pub enum DialError {
    #[error("the cluster there has no record of this cell")]
    UnknownCell,
    #[error("the top has removed this cell")]
    Removed,
    #[error("the top has a different secret for this cell")]
    WrongSecret,
    #[error(transparent)]
    Failed(#[from] io::Error),
}

/// Checks that the top accepts a connection. It sends no request on this one.
///
/// # Errors
/// When the top cannot be reached at this address, or refuses the cell.
pub async fn dial(app: &App, address: &str, top: &Top) -> Result<(), DialError> {
    connect(app, address, top, None).await.map(drop)
}

/// A restored top that has a former secret of this cell receives the present one first. A probe has no `session`.
async fn connect(
    app: &App,
    address: &str,
    top: &Top,
    session: Option<Uuid>,
) -> Result<Connection, DialError> {
    let (cell, former) = {
        let published = app.raft.state();
        let state = &published.state;
        (state.cluster.as_ref().map(|it| it.id).unwrap_or_default(), state.top_link.renewal.former.clone())
    };
    match open(cell, address, top, session).boxed().await {
        Err(DialError::WrongSecret) => {}
        outcome => return outcome,
    }
    let addresses = [address.to_owned()];
    secret::announce(top, &addresses, &former, &top.secret)
        .boxed()
        .await
        .map_err(|_| DialError::WrongSecret)?;
    open(cell, address, top, session).boxed().await
}

async fn open(
    cell: ClusterId,
    address: &str,
    top: &Top,
    session: Option<Uuid>,
) -> Result<Connection, DialError> {
    let secret = String::from_utf8_lossy(top.secret.reveal());
    let peer = Peer::Top { address, fingerprint: top.fingerprint, secret: &secret };
    let request = Request::get(LINK);
    let request = match session {
        Some(session) => request.header(SESSION, session.to_string()),
        None => request.header(PROBE, "true"),
    };
    let mut request =
        request.header(CELL_ID, cell.to_string()).body(Body::empty()).map_err(io::Error::other)?;
    peer.add_headers(&mut request)?;
    let refusal =
        match uplink::upgrade(address, Security::of_cell(top.fingerprint), PROTOCOL, request).await? {
            Ok((uplink::Connection { socket, tcp }, headers)) => {
                let session = session.filter(|_| headers.contains_key(SESSION));
                if session.is_some() {
                    disable_tcp_keepalive(&tcp);
                }
                return Ok(Connection { socket, session, announces: headers.contains_key(uplink::PADDING) });
            }
            Err(refusal) => refusal,
        };
    match refusal.status() {
        StatusCode::UNAUTHORIZED => {
            let body = tokio::time::timeout(TIMEOUT, read_body(refusal, REFUSAL_MAX_BYTES))
                .await
                .map_err(io::Error::other)??;
            let field = serde_json::from_slice::<Problem>(&body).ok().and_then(|it| it.field);
            Err(if field.as_deref() == Some(CELL_ID) { DialError::Removed } else { DialError::UnknownCell })
        }
        StatusCode::FORBIDDEN => Err(DialError::WrongSecret),
        status => Err(io::Error::other(format!("the top responded with {status}")).into()),
    }
}
