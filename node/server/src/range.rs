//! Serves a file, whole or one range of it (RFC 9110, section 14), as a stream. Other nodes get it without its
//! holes, which are most of a disk.

use std::io::SeekFrom;
use std::path::Path;

use axum::body::Body;
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use holm_api::Code;
use holm_api::header::DATA_BYTES;
use holm_node_ops::{Failure, Result};
use holm_vmm::image_store::{SPARSE, SPARSE_ZSTD, compress, send};
use tokio::fs::File;
use tokio::io::{AsyncReadExt, AsyncSeekExt};
use tokio_util::io::ReaderStream;

/// Bytes read from disk at a time.
const CHUNK: usize = 128 * 1024;

/// Serves the file at `path`, with `etag` as the tag of its content.
pub async fn serve(path: &Path, etag: &str, headers: &HeaderMap) -> Result<Response> {
    let failed =
        |error: std::io::Error| Failure::new(Code::Internal, format!("cannot read the image file: {error}"));
    let wants_sparse = headers.get(header::ACCEPT).and_then(|accept| accept.to_str().ok());
    if wants_sparse.is_some_and(|accept| accept.starts_with(SPARSE)) {
        return serve_sparse(path, headers).map_err(failed);
    }
    let mut file = File::open(path).await.map_err(failed)?;
    let size = file.metadata().await.map_err(failed)?.len();
    let requested = headers.get(header::RANGE).and_then(|range| range.to_str().ok());
    let (status, start, length) = match requested.map_or(Range::All, |range| parse(range, size)) {
        Range::All => (StatusCode::OK, 0, size),
        Range::Part { start, length } => (StatusCode::PARTIAL_CONTENT, start, length),
        Range::Outside => {
            let failure = Failure::new(
                Code::RangeNotSatisfiable,
                format!("the range is outside the file, which has {size} bytes"),
            );
            let mut response = failure.field("Range").into_response();
            response.headers_mut().insert(header::CONTENT_RANGE, value(format!("bytes */{size}")));
            return Ok(response);
        }
    };
    file.seek(SeekFrom::Start(start)).await.map_err(failed)?;
    let body = Body::from_stream(ReaderStream::with_capacity(file.take(length), CHUNK));
    let mut response = (status, body).into_response();
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/octet-stream"));
    headers.insert(header::ACCEPT_RANGES, HeaderValue::from_static("bytes"));
    headers.insert(header::CONTENT_LENGTH, HeaderValue::from(length));
    headers.insert(header::ETAG, value(format!("\"{etag}\"")));
    if status == StatusCode::PARTIAL_CONTENT {
        let last = start + length - 1;
        headers.insert(header::CONTENT_RANGE, value(format!("bytes {start}-{last}/{size}")));
    }
    Ok(response)
}

/// Serves the file without its holes, from the first byte of the range to its end.
fn serve_sparse(path: &Path, headers: &HeaderMap) -> std::io::Result<Response> {
    let range = headers.get(header::RANGE).and_then(|range| range.to_str().ok());
    let from = range.and_then(|range| range.strip_prefix("bytes=")?.split('-').next()?.parse().ok());
    let (data_bytes, frames) = send(path, from.unwrap_or(0))?;
    let status = if from.is_some() { StatusCode::PARTIAL_CONTENT } else { StatusCode::OK };
    let accept = headers.get(header::ACCEPT).and_then(|accept| accept.to_str().ok()).unwrap_or_default();
    let body = if accept.contains(SPARSE_ZSTD) {
        Body::from_stream(compress(frames))
    } else {
        Body::from_stream(frames)
    };
    let headers = [(header::CONTENT_TYPE.as_str(), SPARSE.to_owned()), (DATA_BYTES, data_bytes.to_string())];
    Ok((status, headers, body).into_response())
}

fn value(text: String) -> HeaderValue {
    HeaderValue::try_from(text).expect("digits and punctuation are valid in a header")
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Range {
    All,
    Part { start: u64, length: u64 },
    Outside,
}

/// Reads the header `Range` for a file of `size` bytes. A range that is malformed, or has several parts, asks for the
/// whole file: a server may ignore it.
fn parse(range: &str, size: u64) -> Range {
    let Some((first, last)) = range.strip_prefix("bytes=").and_then(|range| range.split_once('-')) else {
        return Range::All;
    };
    let (start, end) = match (first.trim().parse::<u64>(), last.trim().parse::<u64>()) {
        (Ok(first), Ok(last)) if first <= last => (first, last.saturating_add(1).min(size)),
        (Ok(first), Err(_)) if last.trim().is_empty() => (first, size),
        (Err(_), Ok(suffix)) if first.trim().is_empty() => (size.saturating_sub(suffix), size),
        _ => return Range::All,
    };
    if start < end { Range::Part { start, length: end - start } } else { Range::Outside }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn range_header_selects_bytes_within_the_file() {
        let part = |start, length| Range::Part { start, length };
        for (range, requested) in [
            ("bytes=0-3", part(0, 4)),
            ("bytes=4-", part(4, 6)),
            ("bytes=-3", part(7, 3)),
            ("bytes=-30", part(0, 10)),
            ("bytes=8-99", part(8, 2)),
            ("bytes=10-", Range::Outside),
            ("bytes=10-12", Range::Outside),
            ("bytes=-0", Range::Outside),
            ("bytes=3-1", Range::All),
            ("bytes=0-1,4-5", Range::All),
            ("lines=0-1", Range::All),
            ("bytes=x-y", Range::All),
        ] {
            assert_eq!(parse(range, 10), requested, "{range}");
        }
        assert_eq!(parse("bytes=0-", 0), Range::Outside);
    }
}
