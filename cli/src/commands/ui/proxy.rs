//! The HTTP server of `holm ui`. Bodies and WebSockets pass through it as streams.

use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use holm_api::session;
use hyper::body::Incoming;
use hyper::header::{self, HeaderValue};
use hyper::http::request::Parts;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response, StatusCode, Uri};
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::io::copy_bidirectional;
use tokio::net::TcpListener;
use tokio::sync::Semaphore;

use super::guard::{Guard, Verdict};
use super::response;
use crate::client::relay::{self, Body, Relay, whole};

/// The most connections. Further ones are closed at once.
const CONNECTIONS_MAX: usize = 128;
/// The response header that makes the page ask for the printed link instead of a login.
const SIGN_IN: &str = "holm-sign-in";
/// Request headers that concern only the browser and this proxy. A node would refuse the proxy's origin.
const NOT_FORWARDED: [&str; 5] = [session::HEADER, "cookie", "origin", "referer", "sec-fetch-site"];

pub struct Proxy {
    pub guard: Guard,
    pub relay: Arc<Relay>,
}

impl Proxy {
    /// Serves connections until the listener fails.
    pub async fn serve(self, listener: TcpListener) -> io::Error {
        let (proxy, slots) = (Arc::new(self), Arc::new(Semaphore::new(CONNECTIONS_MAX)));
        loop {
            let (stream, peer) = match listener.accept().await {
                Ok(accepted) => accepted,
                Err(error) => return error,
            };
            let Ok(slot) = Arc::clone(&slots).try_acquire_owned() else { continue };
            // Keystrokes should not wait for acknowledgements.
            let _ = stream.set_nodelay(true);
            let proxy = Arc::clone(&proxy);
            let service = service_fn(move |request| Arc::clone(&proxy).respond(request, peer));
            // With a timer, hyper closes a connection that sends no request for 30 seconds.
            let connection = http1::Builder::new()
                .timer(TokioTimer::new())
                .serve_connection(TokioIo::new(stream), service);
            tokio::spawn(async move {
                // Browsers close connections at any time.
                let _ = connection.with_upgrades().await;
                drop(slot);
            });
        }
    }

    async fn respond(
        self: Arc<Self>,
        request: Request<Incoming>,
        peer: SocketAddr,
    ) -> Result<Response<Body>, Infallible> {
        let (head, body) = request.into_parts();
        let mut response = match self.guard.check(&head, peer) {
            Verdict::Forward => self.forward(Request::from_parts(head, body)).await,
            Verdict::SignedIn { secret } => response::signed_in(secret),
            Verdict::SignedOut => response::signed_out(),
            Verdict::Foreign => response::foreign(),
            Verdict::NotSignedIn => response::not_signed_in(),
        };
        if response.status() == StatusCode::UNAUTHORIZED {
            response.headers_mut().insert(SIGN_IN, HeaderValue::from_static("link"));
        }
        Ok(response)
    }

    async fn forward(&self, mut request: Request<Incoming>) -> Response<Body> {
        let browser = hyper::upgrade::on(&mut request);
        let (head, body) = request.into_parts();
        let method = head.method.clone();
        let (mut response, endpoint) = match self.relay.send(for_node(head), body).await {
            Ok(answered) => answered,
            Err(unanswered) => return response::unanswered(&method, &unanswered),
        };
        if response.status() != StatusCode::SWITCHING_PROTOCOLS {
            for name in [header::CONNECTION, header::TRANSFER_ENCODING, header::SET_COOKIE] {
                response.headers_mut().remove(name);
            }
            return response.map(|body| relay::watched(body, endpoint));
        }
        let node = hyper::upgrade::on(&mut response);
        tokio::spawn(async move {
            let (Ok(browser), Ok(node)) = (browser.await, node.await) else { return };
            let (mut browser, mut node) = (TokioIo::new(browser), TokioIo::new(node));
            tokio::select! {
                _ = copy_bidirectional(&mut browser, &mut node) => {}
                _ = relay::until_lost(endpoint) => {}
            }
        });
        response.map(|_| whole(Bytes::new()))
    }
}

fn for_node(mut head: Parts) -> Parts {
    head.uri = head.uri.path_and_query().cloned().map(Uri::from).unwrap_or_default();
    for name in NOT_FORWARDED {
        head.headers.remove(name);
    }
    let offered = head.headers.remove(header::SEC_WEBSOCKET_PROTOCOL);
    let others = offered.and_then(|offered| offered.to_str().ok().map(session::protocols_without_secret));
    if let Some(Ok(others)) = others.map(HeaderValue::try_from) {
        head.headers.insert(header::SEC_WEBSOCKET_PROTOCOL, others);
    }
    head
}
