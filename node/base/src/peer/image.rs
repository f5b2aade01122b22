//! Downloads an image from another daemon, without its holes if that daemon can omit them.

use std::io;
use std::time::Duration;

use axum::body::Body;
use futures::future::BoxFuture;
use futures::stream::BoxStream;
use futures::{StreamExt, TryStreamExt};
use holm_api::header::DATA_BYTES;
use holm_vmm::image_store::{IncomingImage, Piece, SPARSE, SPARSE_ZSTD, receive};
use http_body_util::BodyDataStream;
use hyper::header::{ACCEPT, CONTENT_TYPE, RANGE};
use hyper::{Request, StatusCode};

use super::client::{Peer, Timeouts};
use super::transport::{read_body, timed_out};

/// Time limit for each wait for more bytes. Within a site, another holder is tried after it.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);
const DISTANT_IDLE_TIMEOUT: Duration = Duration::from_secs(60);
const PROBLEM_MAX_BYTES: usize = 1 << 20;
/// The kind of an error that is the peer's response, and not a failure of the link.
pub const REFUSED: io::ErrorKind = io::ErrorKind::NotFound;

/// A refusal that a repeated request would meet again, because the image is deleted or not meant for this peer.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct Denial(String);

type Pieces = BoxStream<'static, io::Result<Piece>>;
/// Gets the size of each part that has arrived. It delays the next part, or ends the transfer.
pub type Pace = Box<dyn Fn(usize) -> BoxFuture<'static, io::Result<()>> + Send + Sync>;

/// Opens the image at `path` of `peer`, starting at byte `offset`.
///
/// # Errors
/// When the peer cannot be reached or does not send the requested bytes.
pub async fn open_image(peer: Peer<'_>, path: &str, offset: u64) -> io::Result<IncomingImage<Pieces>> {
    open(peer, path, offset, None).await
}

/// As [`open_image`] for a slow link: compressed, paced and patient.
///
/// # Errors
/// As [`open_image`].
pub async fn open_distant_image(
    peer: Peer<'_>,
    path: &str,
    offset: u64,
    pace: Pace,
) -> io::Result<IncomingImage<Pieces>> {
    open(peer, path, offset, Some(pace)).await
}

async fn open(
    peer: Peer<'_>,
    path: &str,
    offset: u64,
    pace: Option<Pace>,
) -> io::Result<IncomingImage<Pieces>> {
    let (accept, idle) = match pace {
        Some(_) => (format!("{SPARSE}, {SPARSE_ZSTD}, */*"), DISTANT_IDLE_TIMEOUT),
        None => (format!("{SPARSE}, */*"), IDLE_TIMEOUT),
    };
    let request = Request::get(path)
        .header(RANGE, format!("bytes={offset}-"))
        .header(ACCEPT, accept)
        .body(Body::empty())
        .map_err(io::Error::other)?;
    let response = peer.send(request, Timeouts::DEFAULT).await?;
    let status = response.status();
    let starts_at_offset = status == StatusCode::PARTIAL_CONTENT || status == StatusCode::OK && offset == 0;
    if !starts_at_offset {
        let body = unless_idle(idle, read_body(response, PROBLEM_MAX_BYTES)).await??;
        let is_final = matches!(status, StatusCode::FORBIDDEN | StatusCode::NOT_FOUND);
        return Err(match serde_json::from_slice::<holm_api::Problem>(&body) {
            Ok(problem) if is_final => io::Error::new(REFUSED, Denial(problem.detail)),
            Ok(problem) => io::Error::new(REFUSED, problem.detail),
            Err(_) => io::Error::new(
                REFUSED,
                format!("the server responded with {status} and does not appear to be a Holm node"),
            ),
        });
    }
    let header = |name: &str| response.headers().get(name).and_then(|value| value.to_str().ok());
    let is_sparse = header(CONTENT_TYPE.as_str()) == Some(SPARSE);
    let data_bytes = header(DATA_BYTES).and_then(|text| text.parse().ok()).unwrap_or(u64::MAX);
    let body = BodyDataStream::new(response.into_body()).map_err(io::Error::other);
    let stream = futures::stream::unfold((body, pace), move |(mut body, pace)| async move {
        let item = match unless_idle(idle, body.next()).await {
            Ok(item) => item?,
            Err(timeout) => Err(timeout),
        };
        let item = match (item, &pace) {
            (Ok(part), Some(pace)) => pace(part.len()).await.map(|()| part),
            (item, _) => item,
        };
        Some((item, (body, pace)))
    });
    let stream = stream.boxed();
    let pieces = if is_sparse { receive(stream).boxed() } else { stream.map_ok(Piece::Data).boxed() };
    Ok(IncomingImage { data_bytes, pieces })
}

async fn unless_idle<T>(limit: Duration, work: impl Future<Output = T>) -> io::Result<T> {
    tokio::time::timeout(limit, work).await.map_err(|_| timed_out("the node stopped sending data"))
}
