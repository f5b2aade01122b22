//! The cell's side of its connections to the top. While this process leads the cell, it keeps a few idle connections to every
//! node of the top, and serves REST on them: whoever uses the top reaches the cell's VMs, although nobody can connect to the
//! cell from outside.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::Router;
use axum::body::Body;
use futures::FutureExt;
use holm_model::cell::Top;
use holm_model::command::SetTop;
use holm_model::secret::{Digest, Secret};
use holm_model::{Actor, ClusterId, Command, Proposal};
use hyper::body::Incoming;
use hyper::header::{CONNECTION, UPGRADE};
use hyper::server::conn::http1 as server;
use hyper::service::{Service, service_fn};
use hyper::upgrade::Upgraded;
use hyper::{Request, StatusCode};
use hyper_util::rt::TokioTimer;
use hyper_util::service::TowerToHyperService;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::exchange::{CELL_ID, LINK, PROBE, PROTOCOL};
use super::secret;
use crate::app::{App, Shared};
use crate::listen::{HeldBody, Origin};
use crate::peer::{Peer, Timeouts};
use crate::tasks::{Attempt, Backoff, Supervisor};

/// Number of idle connections to each node of the top.
const IDLE: usize = 2;
/// Most connections to one node of the top.
const MOST: usize = 64;
/// An idle connection ends after this long, and a fresh one takes its place: routers forget silent connections.
const SILENCE: Duration = Duration::from_secs(60);
/// Pauses between tries to reach a node of the top.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(500), Duration::from_secs(15));
const TIMEOUT: Duration = Duration::from_secs(15);
/// The top has removed this cell if all its nodes have refused it for so long.
const REMOVED_AFTER: Duration = Duration::from_secs(20);

/// Keeps connections to the top while this process leads a cell, until cancelled.
pub async fn run(app: Shared, router: Router, stop: CancellationToken) {
    let mut states =
        app.raft.watch_part(|before, now| endpoint_of(before.top.as_ref()) == endpoint_of(now.top.as_ref()));
    let mut status = app.raft.status();
    loop {
        let top = states.borrow_and_update().state.top.clone();
        let leads = status.borrow_and_update().leading;
        let changed = async {
            loop {
                tokio::select! {
                    changed = states.changed() => {
                        if changed.is_err() || endpoint_of(states.borrow().state.top.as_ref()) != endpoint_of(top.as_ref()) {
                            return;
                        }
                    }
                    changed = status.changed() => if changed.is_err() || status.borrow().leading != leads { return },
                }
            }
        };
        let linked = async {
            match &top {
                Some(top) if leads => {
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
    let (mut links, refusals) = (Supervisor::new(&app.tasks, BACKOFF), Arc::new(Refusals::default()));
    loop {
        for (index, address) in top.addresses.iter().enumerate() {
            let link = link_to(app.clone(), address.clone(), top.clone(), router.clone(), refusals.clone());
            links.start(index, format!("the connection to the top at {address}"), link.boxed());
        }
        links.changed().await;
    }
}

/// Numbers of connections to one node of the top.
#[derive(Clone, Copy, Debug, Default)]
struct ConnectionCounts {
    open: usize,
    busy: usize,
}

/// Counts an open connection, or one that is busy, until it is dropped.
struct CountGuard(watch::Sender<ConnectionCounts>, fn(&mut ConnectionCounts) -> &mut usize);

impl CountGuard {
    fn new(counts: &watch::Sender<ConnectionCounts>, which: fn(&mut ConnectionCounts) -> &mut usize) -> Self {
        counts.send_modify(|counts| *which(counts) += 1);
        Self(counts.clone(), which)
    }
}

impl Drop for CountGuard {
    fn drop(&mut self) {
        self.0.send_modify(|counts| *(self.1)(counts) -= 1);
    }
}

/// Nodes of the top that do not know this cell, and since when.
#[derive(Debug, Default)]
struct Refusals(Mutex<BTreeMap<String, Instant>>);

impl Refusals {
    /// Notes a refusal. Whether all nodes have refused this cell for so long that the top has surely removed it: a node that was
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

async fn leave(app: &Shared, top: &Top) {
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
    let counts = watch::Sender::new(ConnectionCounts::default());
    let mut wanted = counts.subscribe();
    let mut served = JoinSet::new();
    let mut backoff = BACKOFF;
    loop {
        let needs_one = |counts: &ConnectionCounts| counts.open - counts.busy < IDLE && counts.open < MOST;
        tokio::select! {
            _ = wanted.wait_for(needs_one) => {}
            Some(_) = served.join_next() => continue,
        }
        match connect(&app, &address, &top, false).await {
            Ok(connection) => {
                backoff.reset();
                refusals.0.lock().clear();
                let open = CountGuard::new(&counts, |counts| &mut counts.open);
                served.spawn(serve(connection, router.clone(), counts.clone(), open));
            }
            Err(error) => {
                tracing::debug!(top = top.name, address, %error, "cannot reach a node of the top");
                if matches!(error, DialError::UnknownCell) && refusals.are_final(&app, &address, &top) {
                    leave(&app, &top).await;
                }
                backoff.wait().await;
            }
        }
    }
}

/// Why a cell has no connection to one address of its top.
#[derive(Debug, thiserror::Error)]
pub enum DialError {
    #[error("the cluster there has no record of this cell")]
    UnknownCell,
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
    connect(app, address, top, true).await.map(drop)
}

/// A restored top that has a former secret of this cell receives the present one first.
async fn connect(app: &App, address: &str, top: &Top, is_probe: bool) -> Result<Upgraded, DialError> {
    let (cell, former) = {
        let published = app.raft.state();
        let state = &published.state;
        (state.cluster.as_ref().map(|it| it.id).unwrap_or_default(), state.top_link.renewal.former.clone())
    };
    match open(cell, address, top, is_probe).boxed().await {
        Err(DialError::WrongSecret) => {}
        outcome => return outcome,
    }
    let addresses = [address.to_owned()];
    secret::announce(top, &addresses, &former, &top.secret)
        .boxed()
        .await
        .map_err(|_| DialError::WrongSecret)?;
    open(cell, address, top, is_probe).boxed().await
}

async fn open(cell: ClusterId, address: &str, top: &Top, is_probe: bool) -> Result<Upgraded, DialError> {
    let secret = String::from_utf8_lossy(top.secret.reveal());
    let peer = Peer::Top { address, fingerprint: top.fingerprint, secret: &secret };
    let request = Request::get(LINK).header(CONNECTION, "upgrade").header(UPGRADE, PROTOCOL);
    let request = if is_probe { request.header(PROBE, "true") } else { request };
    let request = request.header(CELL_ID, cell.to_string()).body(Body::empty()).map_err(io::Error::other)?;
    let response = peer.send(request, Timeouts { response: TIMEOUT, ..Timeouts::DEFAULT }).await?;
    match response.status() {
        StatusCode::SWITCHING_PROTOCOLS => {
            Ok(hyper::upgrade::on(response).await.map_err(io::Error::other)?)
        }
        StatusCode::UNAUTHORIZED => Err(DialError::UnknownCell),
        StatusCode::FORBIDDEN => Err(DialError::WrongSecret),
        status => Err(io::Error::other(format!("the top responded with {status}")).into()),
    }
}

/// Serves REST on one connection until the top ends it, or leaves it silent.
async fn serve(
    connection: Upgraded,
    router: Router,
    counts: watch::Sender<ConnectionCounts>,
    _open: CountGuard,
) {
    let router = TowerToHyperService::new(router);
    let counts = Arc::new(counts);
    let service = service_fn(|mut request: Request<Incoming>| {
        request.extensions_mut().insert(Origin::Top);
        let held = CountGuard::new(&counts, |counts| &mut counts.busy);
        let answer = router.call(request);
        async move {
            let response = answer.await?;
            Ok::<_, Infallible>(response.map(|body| Body::new(HeldBody { body, held })))
        }
    });
    let mut http = server::Builder::new();
    http.timer(TokioTimer::new()).header_read_timeout(SILENCE);
    if let Err(error) = http.serve_connection(connection, service).with_upgrades().await {
        tracing::debug!(%error, "a connection to the top ended");
    }
}
