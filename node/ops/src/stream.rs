//! The bytes of an upload, independent of the protocol that carries them.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt;
use futures::stream::BoxStream;

/// Limits for reading a refused upload.
const DISCARD_MAX: usize = 16 * 1024 * 1024;
const DISCARD_TIMEOUT: Duration = Duration::from_secs(2);

pub type ByteStream = BoxStream<'static, io::Result<Bytes>>;

/// Reads and drops a refused upload, within limits, so that the client receives the refusal instead of a connection reset.
pub async fn discard(mut bytes: ByteStream) {
    let mut left = DISCARD_MAX;
    let read = async {
        while let Some(Ok(chunk)) = bytes.next().await {
            let Some(rest) = left.checked_sub(chunk.len()) else { break };
            left = rest;
        }
    };
    let _ = tokio::time::timeout(DISCARD_TIMEOUT, read).await;
}
