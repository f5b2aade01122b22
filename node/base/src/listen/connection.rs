//! One connection of a client, from its handshake to its last request. A client that is refused before it has made a request is
//! in the audit log too.

use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::http::Response;
use holm_api::Code;
use holm_trust::ConnectionSlot;
use hyper::Request;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::{Service, service_fn};
use hyper_util::rt::TokioIo;
use hyper_util::service::TowerToHyperService;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_util::sync::CancellationToken;

use super::accept::Opening;
use super::held_body::HeldBody;
use super::limits::HEAD_BYTES;
use super::origin::Client;
use super::proxy::{Forwarded, IsProxy, PROXY_HEADERS, address_text};
use super::refusals;
use crate::audit::{Audit, Record};

/// Longest wait for the end of an answer whose connection has lost its place.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);
/// Audit records of clients that never made a request.
const CONNECT: &str = "connect";
const LOST: &str = "the client sent no request, and its connection was closed to accept another one";

/// A connection that was accepted.
pub struct Connection {
    /// None for the Unix socket.
    pub from: Option<SocketAddr>,
    pub place: Arc<ConnectionSlot>,
    pub http: http1::Builder,
    pub router: Router,
    pub audit: Audit,
    pub is_proxy: IsProxy,
}

impl Connection {
    /// Serves the client until it leaves, is silent for `silence`, or `stop` is cancelled.
    pub async fn serve<S>(self, opening: Opening<S>, silence: Duration, stop: CancellationToken)
    where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        let opened = tokio::select! {
            () = stop.cancelled() => return,
            () = self.place.lost() => return self.refuse(408, LOST),
            opened = tokio::time::timeout(silence, opening) => opened,
        };
        match opened {
            Ok(Ok((stream, client))) => self.serve_requests(stream, client, silence, &stop).await,
            Ok(Err(error)) if error.kind() == io::ErrorKind::InvalidData => {
                self.refuse(400, &format!("the TLS handshake failed: {error}"));
            }
            // Load balancers and port scanners connect and leave without a word.
            Ok(Err(error)) => tracing::debug!(%error, "a client closed its connection without sending data"),
            Err(_) => self.refuse(408, &silent(silence)),
        }
    }

    /// Answers the requests of the client.
    async fn serve_requests<S>(&self, stream: S, client: Client, silence: Duration, stop: &CancellationToken)
    where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        let has_asked = AtomicBool::new(false);
        let router = TowerToHyperService::new(self.router.clone());
        let service = service_fn(|mut request: Request<Incoming>| {
            has_asked.store(true, Ordering::Relaxed);
            let kept = self.place.keep();
            let forwarded = self.from.and_then(|from| Forwarded::of(request.headers(), from, &self.is_proxy));
            let answer = match client.origin(forwarded) {
                _ if let Some((detail, hint)) =
                    client.owner_only().and_then(|it| it.refusal(request.headers())) =>
                {
                    self.refuse(403, &detail);
                    Err(refusals::problem(Code::Forbidden, detail, hint))
                }
                Some(origin) => {
                    request.extensions_mut().insert(origin);
                    Ok(router.call(request))
                }
                None => {
                    // A proxy that ends TLS would repeat the same request after a redirect.
                    let is_direct = !PROXY_HEADERS.iter().any(|name| request.headers().contains_key(*name));
                    let may_redirect = is_direct || forwarded.is_some_and(|it| it.is_https == Some(false));
                    let redirect = refusals::redirect(&request).filter(|_| may_redirect);
                    Err(redirect.unwrap_or_else(|| self.refuse_plain_text(&request, forwarded)))
                }
            };
            async {
                let response = match answer {
                    Ok(answer) => answer.await?,
                    Err(refusal) => refusal,
                };
                Ok::<_, Infallible>(response.map(|body| Body::new(HeldBody { body, held: kept })))
            }
        });
        let connection = self.http.serve_connection(TokioIo::new(stream), service).with_upgrades();
        let mut connection = std::pin::pin!(connection);
        let ended = tokio::select! {
            ended = connection.as_mut() => ended,
            () = stop.cancelled() => {
                connection.as_mut().graceful_shutdown();
                connection.await
            }
            () = self.place.lost() => {
                if !has_asked.load(Ordering::Relaxed) {
                    return self.refuse(408, LOST);
                }
                connection.as_mut().graceful_shutdown();
                tokio::time::timeout(CLOSE_TIMEOUT, connection).await.unwrap_or(Ok(()))
            }
        };
        let Err(error) = ended else { return };
        if error.is_parse_too_large() {
            self.refuse(431, &format!("the request line and headers are larger than {HEAD_BYTES} bytes"));
        } else if error.is_parse() {
            self.refuse(400, "this is not an HTTP request");
        } else if error.is_timeout() && !has_asked.load(Ordering::Relaxed) {
            self.refuse(408, &silent(silence));
        }
        tracing::debug!(%error, "a connection ended early");
    }

    /// Records that the client was refused before it made a request. Root is not refused.
    fn refuse(&self, status: u16, reason: &str) {
        if let Some(from) = self.from {
            self.audit.refused(from, CONNECT, status, reason);
        }
    }

    fn refuse_plain_text(&self, request: &Request<Incoming>, forwarded: Option<Forwarded>) -> Response<Body> {
        let refusal = refusals::plain_text();
        self.audit.write(Record {
            from: forwarded.map(|it| it.address).or(self.from).map(address_text).unwrap_or_default(),
            method: request.method().to_string(),
            path: request.uri().path().to_owned(),
            status: Some(refusal.status().as_u16()),
            reason: Some("the request was sent without TLS".to_owned()),
            ..Record::default()
        });
        refusal
    }
}

fn silent(silence: Duration) -> String {
    format!("the client sent no request within {} s", silence.as_secs())
}
