//! Turns the connection of a request into a stream of raw bytes or of frames, both ways.

use std::time::Duration;

use axum::extract::Request;
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use holm_api::Code;
use holm_api::header::SCREEN_PROTOCOL;
use holm_node_ops::{Failure, Result};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};

use super::framing::{self, GuestError};
use super::session::Session;

const VIEWER_SILENCE_LIMIT: Duration = Duration::from_secs(30);

/// How long a client may send nothing, not even a keep-alive or a pong. A vanished viewer must release its place and its keys.
pub(super) fn silence_limit(protocol: &str) -> Option<Duration> {
    (protocol == SCREEN_PROTOCOL).then_some(VIEWER_SILENCE_LIMIT)
}

/// Refuses a request that does not ask for `protocol`; `command` is the CLI's command for it, which the hint names.
pub fn require(headers: &HeaderMap, protocol: &'static str, command: &str) -> Result<()> {
    if asks_for(headers, protocol) {
        return Ok(());
    }
    let failure =
        Failure::new(Code::UpgradeRequired, format!("this path requires the protocol `{protocol}`"));
    Err(failure
        .field("Upgrade")
        .hint(format!("use `{command}`, or send `Connection: upgrade` and `Upgrade: {protocol}`")))
}

pub(super) fn asks_for(headers: &HeaderMap, protocol: &str) -> bool {
    lists(headers, header::CONNECTION, "upgrade") && lists(headers, header::UPGRADE, protocol)
}

/// Whether the header `name`, which is a list, contains `word`.
pub(super) fn lists(headers: &HeaderMap, name: header::HeaderName, word: &str) -> bool {
    let values = headers.get_all(name).into_iter().filter_map(|value| value.to_str().ok());
    values.flat_map(|value| value.split(',')).any(|value| value.trim().eq_ignore_ascii_case(word))
}

/// Joins the client's connection to `guest` as soon as the answer is sent, for as long as the client's credential is valid.
pub fn join<S>(mut request: Request, protocol: &'static str, guest: S, on_error: GuestError) -> Response
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let client = hyper::upgrade::on(&mut request);
    let session = Session::of(&request);
    let is_framed = framing::is_requested(request.headers());
    holm_vmm::task::spawn(async move {
        let Ok(client) = client.await.map(TokioIo::new) else { return };
        match is_framed {
            true => {
                Session::during(session, framing::join(client, guest, on_error, silence_limit(protocol)))
                    .await
            }
            false => Session::join(session, client, guest).await,
        }
    });
    let mut response = switch_to(protocol);
    if is_framed {
        framing::confirm(&mut response);
    }
    response
}

/// The response that accepts an upgrade.
pub fn switch_to(protocol: &'static str) -> Response {
    let headers = [
        (header::CONNECTION, HeaderValue::from_static("upgrade")),
        (header::UPGRADE, HeaderValue::from_static(protocol)),
    ];
    (StatusCode::SWITCHING_PROTOCOLS, headers).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_upgrade_must_be_asked_for() {
        let headers = |connection: &str, upgrade: &str| {
            let mut headers = HeaderMap::new();
            headers.insert(header::CONNECTION, connection.parse().unwrap());
            headers.insert(header::UPGRADE, upgrade.parse().unwrap());
            headers
        };
        assert!(asks_for(&headers("keep-alive, Upgrade", "Holm-Console"), "holm-console"));
        assert!(!asks_for(&headers("keep-alive", "holm-console"), "holm-console"));
        assert!(!asks_for(&headers("upgrade", "websocket"), "holm-console"));
    }
}
