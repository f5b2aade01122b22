//! Unary gRPC calls over HTTP/2. Responses are checked for their status but not decoded, like those of REST.

use anyhow::{Context, ensure};
use h2::client::SendRequest;
use hyper::HeaderMap;
use hyper::body::Bytes;
use hyper::header::{CONTENT_TYPE, TE};
use tokio::net::TcpStream;

/// Larger than any response, so that flow control never makes the server wait.
const WINDOW_BYTES: u32 = 64 << 20;

/// Encodes and frames a protobuf message whose fields 1, 2 and so on have the type `bytes`.
pub fn message(fields: &[&[u8]]) -> Bytes {
    const LENGTH_DELIMITED: usize = 2;
    let mut encoded = Vec::new();
    for (number, field) in (1..).zip(fields) {
        push_varint(&mut encoded, number << 3 | LENGTH_DELIMITED);
        push_varint(&mut encoded, field.len());
        encoded.extend_from_slice(field);
    }
    let length = u32::try_from(encoded.len()).expect("the benchmark's messages are small");
    // The first byte means that the message is not compressed.
    [&[0], &length.to_be_bytes()[..], &encoded].concat().into()
}

fn push_varint(encoded: &mut Vec<u8>, mut value: usize) {
    while value >= 0x80 {
        encoded.push(value as u8 | 0x80);
        value >>= 7;
    }
    encoded.push(value as u8);
}

pub(super) struct Connection {
    sender: SendRequest<Bytes>,
    origin: String,
}

impl Connection {
    pub(super) async fn open(stream: TcpStream) -> anyhow::Result<Self> {
        let origin = format!("http://{}", stream.peer_addr()?);
        let (sender, connection) = h2::client::Builder::new()
            .initial_window_size(WINDOW_BYTES)
            .initial_connection_window_size(WINDOW_BYTES)
            .handshake(stream)
            .await?;
        tokio::spawn(connection);
        Ok(Self { sender, origin })
    }

    /// Calls `method`, which must succeed. Returns the size of the response.
    pub(super) async fn call(&mut self, method: &str, message: Bytes) -> anyhow::Result<usize> {
        let request = hyper::Request::post(format!("{}{method}", self.origin))
            .header(CONTENT_TYPE, "application/grpc")
            .header(TE, "trailers")
            .body(())?;
        std::future::poll_fn(|context| self.sender.poll_ready(context)).await?;
        let (response, mut stream) = self.sender.send_request(request, false)?;
        stream.send_data(message, true)?;
        let (head, mut body) = response.await?.into_parts();
        let mut size = 0;
        while let Some(data) = body.data().await {
            let length = data?.len();
            body.flow_control().release_capacity(length)?;
            size += length;
        }
        // A call that fails at once has its status in the headers.
        check_status(&body.trailers().await?.unwrap_or(head.headers))?;
        Ok(size)
    }
}

/// gRPC reports failures with HTTP status 200, so only this field shows whether a call succeeded.
fn check_status(fields: &HeaderMap) -> anyhow::Result<()> {
    let status = fields.get("grpc-status").context("the response has no gRPC status")?;
    let message = fields.get("grpc-message").and_then(|message| message.to_str().ok());
    ensure!(status == "0", "gRPC status {}: {}", status.to_str()?, message.unwrap_or_default());
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn message_has_a_frame_and_numbered_fields() {
        assert_eq!(message(&[b"k", b"vv"]), b"\0\0\0\0\x07\x0a\x01k\x12\x02vv"[..]);
        assert_eq!(message(&[&[7; 300]])[..8], *b"\0\0\0\x01\x2f\x0a\xac\x02");
    }

    #[test]
    fn only_status_zero_is_a_success() {
        let with =
            |status: &str| HeaderMap::from_iter([("grpc-status".parse().unwrap(), status.parse().unwrap())]);
        assert!(check_status(&with("0")).is_ok());
        assert!(check_status(&with("14")).is_err());
        assert!(check_status(&HeaderMap::new()).is_err());
    }
}
