//! Passes requests that only another node can serve (a VM's console and log, an image's bytes) on to that node, once: a
//! request that was passed on is never passed on again, so two nodes with a wrong idea of each other answer instead of
//! sending it in a circle.

use std::time::Duration;

use axum::body::Body;
use axum::extract::Request;
use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode, Uri, header};
use axum::response::Response;
use futures::StreamExt;
use holm_api::{Code, header as holm};
use holm_model::node::Node;
use holm_node_base::app::App;
use holm_node_base::peer::{Peer, Timeouts};
use holm_node_ops::{Caller, Failure, Result};
use hyper::body::Incoming;
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;

use super::browser;
use super::session::Session;

/// Time limit for connecting to the other node.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// Time limit for the head of the other node's answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

/// Time limit for a response that needs a slow outside server.
const SLOW_TIMEOUT: Duration = Duration::from_secs(60);
/// Time limit for an upload and its answer.
const UPLOAD_TIMEOUT: Duration = Duration::from_secs(7 * 24 * 3600);

/// Headers about one connection, not about the request.
const HOP_BY_HOP: [HeaderName; 7] = [
    header::CONNECTION,
    header::UPGRADE,
    header::TRANSFER_ENCODING,
    header::TE,
    header::TRAILER,
    header::PROXY_AUTHENTICATE,
    header::PROXY_AUTHORIZATION,
];

/// Whether another node passed this request on.
pub fn was_forwarded(headers: &HeaderMap) -> bool {
    headers.contains_key(holm::FORWARDED_BY)
}

/// Passes `request` on to `node` and returns the answer of `node`; joins an upgraded connection to the client's.
pub async fn forward(app: &App, node: &Node, request: Request) -> Result<Response> {
    pass_on(app, node, request, ANSWER_TIMEOUT).await
}

/// As [`forward`], for a request whose body takes long. The client ends it when nothing moves any more.
pub async fn forward_upload(app: &App, node: &Node, request: Request) -> Result<Response> {
    pass_on(app, node, request, UPLOAD_TIMEOUT).await
}

/// As [`forward`], for a request that waits for an outside server.
pub async fn forward_slow(app: &App, node: &Node, request: Request) -> Result<Response> {
    pass_on(app, node, request, SLOW_TIMEOUT).await
}

async fn pass_on(app: &App, node: &Node, mut request: Request, timeout: Duration) -> Result<Response> {
    let unreachable = |why: String| {
        let failure =
            Failure::new(Code::NodeUnreachable, format!("node `{}` does not respond: {why}", node.name));
        failure.hint(format!("`holm node show {}` shows the node's last known state", node.name))
    };
    if was_forwarded(request.headers()) {
        let detail = format!(
            "the request was forwarded to the wrong node, and only node `{}` can serve it",
            node.name
        );
        return Err(Failure::new(Code::Unavailable, detail)
            .hint("the VM or image may be moving to another node. Try again"));
    }
    let ours = hyper::upgrade::on(&mut request);
    let session = Session::of(&request);
    let request = rewritten(app, node, request)?;
    let peer = Peer::Member { trust: app.raft.trust(), node: node.id, address: &node.api_addr };
    let response = peer.send(request, Timeouts { connect: CONNECT_TIMEOUT, response: timeout }).await;
    Ok(relay(app, ours, session, response.map_err(|error| unreachable(error.to_string()))?))
}

/// The answer of another daemon as this one's; joins an upgraded connection to the client's, `ours`.
pub fn relay(
    app: &App,
    ours: OnUpgrade,
    session: Option<Session>,
    mut response: hyper::Response<Incoming>,
) -> Response {
    if response.status() == StatusCode::SWITCHING_PROTOCOLS {
        let theirs = hyper::upgrade::on(&mut response);
        holm_vmm::task::spawn(async move {
            if let (Ok(ours), Ok(theirs)) = (ours.await, theirs.await) {
                Session::join(session, TokioIo::new(ours), TokioIo::new(theirs)).await;
            }
        });
        return response.map(|_| Body::empty());
    }
    for name in HOP_BY_HOP {
        response.headers_mut().remove(name);
    }
    if response.headers().contains_key(header::CONTENT_LENGTH) {
        return response.map(Body::new);
    }
    // The answer may be endless, such as a log that is followed.
    let stopping = app.stopping.clone().cancelled_owned();
    response.map(|body| Body::from_stream(Body::new(body).into_data_stream().take_until(stopping)))
}

fn rewritten(app: &App, node: &Node, request: Request) -> Result<Request> {
    let target = request.uri().path_and_query().map_or("/", |target| target.as_str()).to_owned();
    let mut request = readdressed(request, &target, &node.api_addr)?;
    request.headers_mut().insert(holm::FORWARDED_BY, HeaderValue::from(app.raft.node_id().0));
    Ok(request)
}

/// The request for another daemon, which trusts this one's word about the caller.
///
/// # Errors
/// When it cannot be passed on.
pub fn readdressed(request: Request, target: &str, host: &str) -> Result<Request> {
    let bad = |what: &str| {
        Failure::new(Code::Internal, format!("cannot forward the request, because {what} is not valid"))
    };
    let (mut parts, body) = request.into_parts();
    parts.uri = target.parse::<Uri>().map_err(|_| bad("its path"))?;
    parts.version = axum::http::Version::HTTP_11;
    let upgrades = parts.headers.get(header::UPGRADE).cloned();
    for name in HOP_BY_HOP {
        parts.headers.remove(name);
    }
    if let Some(protocol) = upgrades {
        parts.headers.insert(header::CONNECTION, HeaderValue::from_static("upgrade"));
        parts.headers.insert(header::UPGRADE, protocol);
    }
    let host = host.parse::<HeaderValue>().map_err(|_| bad("the target address"))?;
    parts.headers.insert(header::HOST, host);
    // The other one needs no secret.
    parts.headers.remove(header::AUTHORIZATION);
    browser::remove_secrets(&mut parts.headers);
    // This node has accepted the web page, which is foreign to the other one.
    parts.headers.remove(header::ORIGIN);
    parts.headers.remove("sec-fetch-site");
    for name in holm_node_base::listen::PROXY_HEADERS {
        parts.headers.remove(name);
    }
    let caller = Caller::of(&parts.extensions)?;
    parts.headers.insert(holm::CALLER, caller.to_header());
    // In an open cluster the other node does not ask who calls.
    if let Some(project) = caller.project.as_deref().and_then(|project| project.parse().ok()) {
        parts.headers.insert(holm::PROJECT, project);
    }
    parts.extensions = axum::http::Extensions::new();
    Ok(Request::from_parts(parts, body))
}
