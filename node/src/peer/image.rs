//! Downloads an image from another daemon, without its holes if that daemon can omit them.

use std::io;
use std::time::Duration;

use axum::body::Body;
use futures::stream::BoxStream;
use futures::{StreamExt, TryStreamExt};
use holm_api::header::DATA_BYTES;
use holm_vmm::image_store::{IncomingImage, Piece, SPARSE, receive};
use http_body_util::BodyDataStream;
use hyper::header::{ACCEPT, CONTENT_TYPE, RANGE};
use hyper::{Request, StatusCode};

use super::client::{Peer, Timeouts, read_body, timed_out};

/// Time limit for each wait for more bytes.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);
const PROBLEM_MAX_BYTES: usize = 1 << 20;

/// Opens the image at `path` of `peer`, starting at byte `offset`.
///
/// # Errors
/// When the peer cannot be reached or does not send the requested bytes.
pub async fn open_image(
    peer: Peer<'_>,
    path: &str,
    offset: u64,
) -> io::Result<IncomingImage<BoxStream<'static, io::Result<Piece>>>> {
    let request = Request::get(path)
        .header(RANGE, format!("bytes={offset}-"))
        .header(ACCEPT, format!("{SPARSE}, */*"))
        .body(Body::empty())
        .map_err(io::Error::other)?;
    let response = peer.send(request, Timeouts::DEFAULT).await?;
    let status = response.status();
    let starts_at_offset = status == StatusCode::PARTIAL_CONTENT || status == StatusCode::OK && offset == 0;
    if !starts_at_offset {
        let body = unless_idle(read_body(response, PROBLEM_MAX_BYTES)).await??;
        return Err(io::Error::other(match serde_json::from_slice::<holm_api::Problem>(&body) {
            Ok(problem) => problem.detail,
            Err(_) => format!("the server responded with {status} and does not appear to be a Holm node"),
        }));
    }
    let header = |name: &str| response.headers().get(name).and_then(|value| value.to_str().ok());
    let is_sparse = header(CONTENT_TYPE.as_str()) == Some(SPARSE);
    let data_bytes = header(DATA_BYTES).and_then(|text| text.parse().ok()).unwrap_or(u64::MAX);
    let body = BodyDataStream::new(response.into_body()).map_err(io::Error::other);
    let stream = futures::stream::unfold(body, |mut body| async move {
        let item = match unless_idle(body.next()).await {
            Ok(item) => item?,
            Err(timeout) => Err(timeout),
        };
        Some((item, body))
    });
    let stream = stream.boxed();
    let pieces = if is_sparse { receive(stream).boxed() } else { stream.map_ok(Piece::Data).boxed() };
    Ok(IncomingImage { data_bytes, pieces })
}

async fn unless_idle<T>(work: impl Future<Output = T>) -> io::Result<T> {
    tokio::time::timeout(IDLE_TIMEOUT, work).await.map_err(|_| timed_out("the node stopped sending data"))
}
