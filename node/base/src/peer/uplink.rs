//! Opens every connection from a cell to its top: directly, through a proxy, or through another node of the cell.
//!
//! TLS to a closed top runs from end to end on each way. The knowledge about them belongs to the process, like its routing table.

mod member;
mod proxy;
mod routes;
mod tcp;

use std::io;
use std::sync::LazyLock;
use std::time::Duration;

use axum::body::Body;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use holm_model::secret::Digest;
use holm_trust::{NodeKey, connect_with_key};
use hyper::body::Incoming;
use hyper::header::{CONNECTION, HOST, HeaderValue, UPGRADE};
use hyper::{HeaderMap, Request, Response, StatusCode};
use tokio::time::{Instant, sleep, timeout};

pub use self::member::{ADDRESS, PROTOCOL as RELAY_PROTOCOL, use_members_of};
use self::routes::Way;
pub use self::routes::{
    Status, allowance, has_worked, note_failure, note_round_trip, round_trip, set_polled, status,
};
pub use self::tcp::Connection;
use super::frames::Socket;
use super::transport::{start_http, timed_out, upgraded};
use crate::tasks::Backoff;

/// A header that fills a segment in each direction, so that a path that drops large packets fails at once. A top from 0.7.0 returns it.
pub const PADDING: &str = "holm-padding";
/// The time after which the next way is tried beside an unfinished one.
const HEAD_START: Duration = Duration::from_secs(2);
const ROUTE_CHECKS: Backoff = Backoff::new(Duration::from_secs(30), Duration::from_secs(600));
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
const UPGRADE_TIMEOUT: Duration = Duration::from_secs(15);

#[derive(Clone, Copy)]
pub enum Security<'a> {
    Plain,
    /// An open top has no fingerprint.
    Tls {
        fingerprint: Option<Digest>,
        key: &'a NodeKey,
    },
}

impl Security<'_> {
    /// A cell identifies itself by its secret, so any key will do.
    pub fn of_cell(fingerprint: Option<Digest>) -> Self {
        static KEY: LazyLock<NodeKey> = LazyLock::new(NodeKey::generate);
        fingerprint.map_or(Self::Plain, |_| Self::Tls { fingerprint, key: &KEY })
    }
}

/// Connects to one address of the top.
///
/// # Errors
/// When no way works. The error has the cause for each.
pub fn open<'a>(address: &'a str, security: Security<'a>) -> BoxFuture<'a, io::Result<Connection>> {
    Box::pin(async move {
        let ways = routes::ways(address, proxy::is_set(address), member::candidates());
        let attempts =
            ways.into_iter().map(|way| attempt(way, address, security).map(move |it| Ok((way, it?))).boxed());
        let opened = first_of(attempts.collect()).await;
        let (way, connection) = opened.inspect_err(|error| note_failure(address, Some(error.to_string())))?;
        routes::note_way(address, way);
        Ok(connection)
    })
}

/// Connects for another node of this cell. Only that node would notice lost packets, so the segments are small.
///
/// # Errors
/// As for [`open`].
pub async fn open_for_member(address: &str) -> io::Result<Connection> {
    let mut attempts = vec![tcp::connect(address, true).boxed()];
    attempts.extend(proxy::is_set(address).then(|| proxy::tunnel(address, true).boxed()));
    first_of(attempts).await
}

/// Returns when another node carries the link, although this one reaches the top again. New connections then try that first.
pub async fn until_route_returns(addresses: &[String], security: Security<'_>) {
    let mut backoff = ROUTE_CHECKS;
    loop {
        backoff.wait().await;
        if status(&[]).carrier.is_none() {
            backoff = ROUTE_CHECKS;
            continue;
        }
        let ways = addresses.iter().flat_map(|it| [(Way::Direct, it), (Way::Proxy, it)]);
        let ways = ways.filter(|(way, address)| *way == Way::Direct || proxy::is_set(address));
        let attempts = ways.map(|(way, address)| attempt(way, address, security).boxed()).collect();
        if first_of(attempts).await.is_ok() {
            return routes::forget_detours();
        }
    }
}

/// Begins each attempt when the one before it has failed or has had its head start, and returns the first success.
///
/// # Errors
/// When all have failed.
pub async fn first_of<T>(attempts: Vec<BoxFuture<'_, io::Result<T>>>) -> io::Result<T> {
    let (mut waiting, mut running, mut errors) = (attempts.into_iter(), FuturesUnordered::new(), Vec::new());
    loop {
        running.extend(waiting.next());
        tokio::select! {
            ended = running.next() => match ended {
                Some(Ok(done)) => return Ok(done),
                Some(Err(error)) => errors.push(error.to_string()),
                None => break,
            },
            () = sleep(HEAD_START + allowance() / 3), if waiting.len() > 0 => {}
        }
    }
    // The text is a part of alerts, and must not depend on timing.
    errors.sort();
    Err(io::Error::other(errors.join("; ")))
}

async fn attempt(way: Way, address: &str, security: Security<'_>) -> io::Result<Connection> {
    let is_small = routes::needs_small_segments(address);
    match connect(way, address, security, is_small).await {
        Err(_) if !is_small && routes::needs_small_segments(address) => {
            connect(way, address, security, true).await
        }
        ended => ended,
    }
}

async fn connect(way: Way, address: &str, security: Security<'_>, is_small: bool) -> io::Result<Connection> {
    let connection = match way {
        Way::Direct => tcp::connect(address, is_small).await?,
        Way::Proxy => proxy::tunnel(address, is_small).await?,
        Way::Member(node) => member::tunnel(node, address).await?,
    };
    let Security::Tls { fingerprint, key } = security else { return Ok(connection) };
    let handshake = connect_with_key(connection.socket, fingerprint, key);
    let stream = timeout(HANDSHAKE_TIMEOUT + allowance(), handshake).await.map_err(|_| stalled(address))?;
    let stream = stream.map_err(|error| io::Error::other(format!("the TLS handshake failed: {error}")))?;
    Ok(Connection { socket: Box::new(stream), tcp: connection.tcp })
}

fn stalled(address: &str) -> io::Error {
    routes::note_stall(address);
    timed_out(
        "the connection opened, but no response arrived. The top may hang, or a router may drop large packets",
    )
}

/// Sends one request. A slow link extends `limit`.
pub(super) async fn send(
    address: &str,
    socket: Box<dyn Socket>,
    request: Request<Body>,
    limit: Duration,
) -> io::Result<Response<Incoming>> {
    let mut sender = start_http(socket).await?;
    let response = timeout(limit.saturating_add(allowance()), sender.send_request(request)).await;
    response.map_err(|_| stalled(address))?.map_err(io::Error::other)
}

/// Opens a connection that changes to `protocol`. The inner error is the top's refusal.
///
/// # Errors
/// When the top does not respond.
pub async fn upgrade(
    address: &str,
    security: Security<'_>,
    protocol: &str,
    mut request: Request<Body>,
) -> io::Result<Result<(Connection, HeaderMap), Response<Incoming>>> {
    let padding = "0".repeat(tcp::SEGMENT_BYTES as usize);
    for (name, value) in [
        (HOST, address),
        (CONNECTION, "upgrade"),
        (UPGRADE, protocol),
        (PADDING.parse().map_err(io::Error::other)?, &padding),
    ] {
        request.headers_mut().insert(name, HeaderValue::from_str(value).map_err(io::Error::other)?);
    }
    let Connection { socket, tcp } = open(address, security).await?;
    let sent = Instant::now();
    let response = send(address, socket, request, UPGRADE_TIMEOUT).await?;
    if response.status() != StatusCode::SWITCHING_PROTOCOLS {
        return Ok(Err(response));
    }
    note_round_trip(sent.elapsed());
    let headers = response.headers().clone();
    Ok(Ok((Connection { socket: upgraded(response).await?, tcp }, headers)))
}
