//! Reads the code of a problem that a cell or another node has sent, for the audit record.

use std::time::Duration;

use axum::body::Body;
use axum::http::header;
use axum::response::Response;
use futures::{StreamExt, stream};
use holm_api::problem::MEDIA_TYPE;
use holm_api::{Code, Problem};

const PROBLEM_MAX: usize = 64 << 10;
const TIMEOUT: Duration = Duration::from_secs(2);

/// An extension of a response. The problem's text is untrusted and may quote the request, so only its code is kept.
#[derive(Clone, Copy)]
pub struct RelayedCode(pub Code);

/// The client gets the same body, even if it is too long, late or invalid.
pub async fn with_code(response: Response) -> Response {
    if response.headers().get(header::CONTENT_TYPE).is_none_or(|kind| kind != MEDIA_TYPE) {
        return response;
    }
    let (mut parts, body) = response.into_parts();
    let mut rest = body.into_data_stream().fuse();
    let (mut bytes, mut failed) = (Vec::new(), None);
    let read = async {
        while bytes.len() < PROBLEM_MAX && failed.is_none() {
            match rest.next().await {
                Some(Ok(chunk)) => bytes.extend_from_slice(&chunk),
                Some(Err(error)) => failed = Some(error),
                None => break,
            }
        }
    };
    let _ = tokio::time::timeout(TIMEOUT, read).await;
    if let Ok(problem) = serde_json::from_slice::<Problem>(&bytes) {
        parts.extensions.insert(RelayedCode(problem.code));
    }
    let start = std::iter::once(Ok(axum::body::Bytes::from(bytes))).chain(failed.map(Err));
    Response::from_parts(parts, Body::from_stream(stream::iter(start).chain(rest)))
}
