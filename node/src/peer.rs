//! HTTP to another node's REST service, for what is not in the Raft log: the bytes of images, without their holes if the peer
//! can leave them out, and records that each node keeps for itself.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use futures::stream::BoxStream;
use futures::{StreamExt, TryStreamExt};
use holm_api::header::DATA_BYTES;
use holm_model::NodeId;
use holm_trust::{Stream, Trust};
use holm_vmm::image_store::{IncomingImage, Piece, SPARSE, receive};
use http_body_util::{BodyDataStream, BodyExt, Empty, Limited};
use hyper::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, HOST, HeaderValue, RANGE};
use hyper::{Request, StatusCode};
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;

/// Time limit for connecting to a peer, and for each wait for its next bytes.
const TIMEOUT: Duration = Duration::from_secs(10);

/// A connection to the REST service of `node` at `address`, encrypted unless the cluster is open.
///
/// # Errors
/// When it cannot be reached, or another node is there.
pub async fn connect(trust: &Trust, node: NodeId, address: &str) -> io::Result<Stream<TcpStream>> {
    let stream = TcpStream::connect(address).await?;
    stream.set_nodelay(true)?;
    trust.connect(stream, node).await
}

/// Largest JSON answer of a peer, in bytes.
const JSON_MAX: usize = 4 << 20;

/// Reads `path` of `node`, which is at `address`, as JSON. Takes as long as the peer lets it: callers limit it.
///
/// # Errors
/// When the peer cannot be reached, or does not answer with such JSON.
pub async fn read_json<T: serde::de::DeserializeOwned>(
    trust: &Trust,
    node: NodeId,
    address: &str,
    path: &str,
    headers: impl IntoIterator<Item = (&'static str, HeaderValue)>,
) -> io::Result<T> {
    let stream = connect(trust, node, address).await?;
    let (mut sender, connection) =
        hyper::client::conn::http1::handshake(TokioIo::new(stream)).await.map_err(io::Error::other)?;
    let _connection = AbortOnDrop(tokio::spawn(connection));
    let mut request = Request::get(path).header(HOST, address);
    for (name, value) in headers {
        request = request.header(name, value);
    }
    let request = request.body(Empty::<Bytes>::new()).map_err(io::Error::other)?;
    let response = sender.send_request(request).await.map_err(io::Error::other)?;
    if response.status() != StatusCode::OK {
        return Err(io::Error::other(format!("it answered {}", response.status())));
    }
    let body = Limited::new(response.into_body(), JSON_MAX).collect().await.map_err(io::Error::other)?;
    serde_json::from_slice(&body.to_bytes()).map_err(io::Error::other)
}

/// Opens the image at `path` of `node`, which is at `address`, from byte `offset` on.
///
/// # Errors
/// When the peer cannot be reached or answers anything but the bytes asked for.
pub async fn get_from(
    trust: &Trust,
    node: NodeId,
    address: &str,
    path: &str,
    offset: u64,
) -> io::Result<IncomingImage<BoxStream<'static, io::Result<Piece>>>> {
    let stream = within(connect(trust, node, address)).await??;
    get_over(stream, address, path, offset, None).await
}

/// As [`get_from`], over a connection to `address` that is open, with the `credential` if one is needed.
///
/// # Errors
/// When the other end answers anything but the bytes asked for.
pub async fn get_over(
    stream: Stream<TcpStream>,
    address: &str,
    path: &str,
    offset: u64,
    credential: Option<HeaderValue>,
) -> io::Result<IncomingImage<BoxStream<'static, io::Result<Piece>>>> {
    let (mut sender, connection) = within(hyper::client::conn::http1::handshake(TokioIo::new(stream)))
        .await?
        .map_err(io::Error::other)?;
    let task = tokio::spawn(connection);
    let mut request = Request::get(path);
    if let Some(credential) = credential {
        request = request.header(AUTHORIZATION, credential);
    }
    let request = request
        .header(HOST, address)
        .header(RANGE, format!("bytes={offset}-"))
        .header(ACCEPT, format!("{SPARSE}, */*"))
        .body(Empty::<Bytes>::new())
        .map_err(io::Error::other)?;
    let response = within(sender.send_request(request)).await?.map_err(io::Error::other)?;
    let fits = match response.status() {
        StatusCode::PARTIAL_CONTENT => true,
        StatusCode::OK => offset == 0,
        _ => false,
    };
    if !fits {
        let status = response.status();
        let body = within(response.into_body().collect()).await?.map_err(io::Error::other)?.to_bytes();
        return Err(io::Error::other(match serde_json::from_slice::<holm_api::Problem>(&body) {
            Ok(problem) => problem.detail,
            Err(_) => format!("it responded with {status}, not as a Holm node does"),
        }));
    }
    let header = |name: &str| response.headers().get(name).and_then(|value| value.to_str().ok());
    let is_sparse = header(CONTENT_TYPE.as_str()) == Some(SPARSE);
    let data_bytes = header(DATA_BYTES).and_then(|text| text.parse().ok()).unwrap_or(u64::MAX);
    let body = BodyDataStream::new(response.into_body()).map_err(io::Error::other);
    // The connection lives as long as the stream, and each wait for the next bytes has a time limit.
    let guard = AbortOnDrop(task);
    let stream = futures::stream::unfold((body, guard), |(mut body, guard)| async move {
        let item = match within(body.next()).await {
            Ok(item) => item?,
            Err(timeout) => Err(timeout),
        };
        Some((item, (body, guard)))
    });
    let stream = stream.boxed();
    let pieces = if is_sparse { receive(stream).boxed() } else { stream.map_ok(Piece::Data).boxed() };
    Ok(IncomingImage { data_bytes, pieces })
}

struct AbortOnDrop<T>(tokio::task::JoinHandle<T>);

impl<T> Drop for AbortOnDrop<T> {
    fn drop(&mut self) {
        self.0.abort();
    }
}

async fn within<T>(work: impl Future<Output = T>) -> io::Result<T> {
    tokio::time::timeout(TIMEOUT, work)
        .await
        .map_err(|_| io::Error::new(io::ErrorKind::TimedOut, "the peer does not answer"))
}
