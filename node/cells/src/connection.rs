//! Serves a cell's REST API on one connection to its top, and counts the connections that the cell needs.

use std::convert::Infallible;
use std::pin::pin;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use holm_node_base::listen::{HeldBody, Origin};
use holm_node_base::peer::frames::Socket;
use holm_node_base::peer::heartbeat::Heartbeat;
use hyper::Request;
use hyper::body::Incoming;
use hyper::server::conn::http1 as server;
use hyper::service::{Service, service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use tokio::sync::watch;
use uuid::Uuid;

use super::beats::{self, Activity};
use super::exchange::{FROM_TOP, UPDATES};

/// Number of idle connections to a node of the top that relays the requests of users.
const IDLE: usize = 2;
/// Most connections to one node of the top.
const MOST: usize = 64;
/// An idle connection ends after this long, unless it has beats and is the last one.
const IDLE_LIMIT: Duration = Duration::from_secs(60);

/// Numbers of connections to one node of the top.
#[derive(Clone, Copy, Debug, Default)]
pub struct Counts {
    open: usize,
    busy: usize,
    /// Whether one idle connection is enough.
    is_quiet: bool,
}

impl Counts {
    pub fn needs_more(&self) -> bool {
        let wanted = if self.is_quiet { 1 } else { IDLE };
        self.open < MOST.min(self.busy + wanted)
    }
}

/// Counts a connection as open.
pub struct Slot {
    counts: watch::Sender<Counts>,
    is_counted: bool,
}

impl Slot {
    pub fn new(counts: &watch::Sender<Counts>) -> Self {
        counts.send_modify(|it| it.open += 1);
        Self { counts: counts.clone(), is_counted: true }
    }

    /// Returns when the connection has long been idle, and another idle one remains.
    async fn until_surplus(&mut self, mut activity: watch::Receiver<Activity>) {
        while self.is_counted {
            let has_changed = tokio::time::timeout(IDLE_LIMIT, activity.changed()).await.is_ok();
            if !has_changed && *activity.borrow() == Activity::Idle {
                self.is_counted = !self.counts.send_if_modified(|it| {
                    let is_surplus = it.open > it.busy + 1;
                    it.open -= usize::from(is_surplus);
                    it.is_quiet |= is_surplus;
                    is_surplus
                });
            }
        }
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        self.counts.send_modify(|it| it.open -= usize::from(self.is_counted));
    }
}

/// Counts a connection as busy.
struct RequestGuard(watch::Sender<Counts>, watch::Sender<Activity>);

impl RequestGuard {
    fn new(counts: &watch::Sender<Counts>, activity: &watch::Sender<Activity>, path: &str) -> Self {
        activity.send_replace(if path == UPDATES { Activity::Polled } else { Activity::Busy });
        counts.send_modify(|it| {
            it.busy += 1;
            it.is_quiet &= path.starts_with(FROM_TOP);
        });
        Self(counts.clone(), activity.clone())
    }
}

impl Drop for RequestGuard {
    fn drop(&mut self) {
        self.0.send_modify(|it| it.busy -= 1);
        self.1.send_replace(Activity::Idle);
    }
}

/// A connection that the top has accepted.
pub struct Connection {
    pub socket: Box<dyn Socket>,
    /// None without frames, which a top before 0.6.0 lacks.
    pub session: Option<Uuid>,
    /// Whether the top accepts beats with the round trip.
    pub announces: bool,
}

impl Connection {
    /// Serves requests until the connection ends, is upgraded or is no longer needed.
    pub async fn serve(self, router: Router, heartbeat: watch::Sender<Heartbeat>, mut slot: Slot) {
        let Self { mut socket, session, announces } = self;
        let (activity, mut sessions) = (watch::Sender::new(Activity::Idle), heartbeat.subscribe());
        if let Some(session) = session {
            socket =
                Box::new(beats::start(socket, heartbeat.clone(), session, announces, activity.subscribe()));
        }
        let (router, counts) = (TowerToHyperService::new(router), slot.counts.clone());
        let service = service_fn(|mut request: Request<Incoming>| {
            request.extensions_mut().insert(Origin::Top);
            let held = RequestGuard::new(&counts, &activity, request.uri().path());
            let answer = router.call(request);
            async move {
                let response = answer.await?;
                Ok::<_, Infallible>(response.map(|body| Body::new(HeldBody { body, held })))
            }
        });
        let mut http = server::Builder::new();
        http.timer(TokioTimer::new()).header_read_timeout(session.is_none().then_some(IDLE_LIMIT));
        let mut served = pin!(http.serve_connection(TokioIo::new(socket), service).with_upgrades());
        let unneeded = async {
            tokio::select! {
                () = slot.until_surplus(activity.subscribe()) => {}
                _ = sessions.wait_for(|it| Some(it.session) != session) => {}
            }
        };
        let ended = tokio::select! {
            ended = served.as_mut() => ended,
            () = unneeded, if session.is_some() => {
                // The top repeats a poll in the new session, but other requests must finish.
                if *activity.borrow() == Activity::Polled {
                    return;
                }
                served.as_mut().graceful_shutdown();
                served.await
            }
        };
        if let Err(error) = ended {
            tracing::debug!(%error, "a connection to the top ended");
        }
    }
}
