//! The node's side of a stream in frames ([`holm_api::frame`]). Nodes that forward a request pass the frames on unchanged.

use std::io;
use std::time::Duration;

use axum::body::Bytes;
use axum::http::{HeaderMap, HeaderValue};
use axum::response::Response;
use futures::{Stream, StreamExt, stream};
use holm_api::frame::{self, Decoder};
use holm_api::header::FRAMING;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, split};
use tokio::time::timeout;

const READ_BYTES: usize = 32 * 1024;

/// How an error on the connection to the guest is reported to the client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GuestError {
    /// As a regular end: a console's socket is reset when the VM stops with unread input.
    Ends,
    /// As a cut connection: data may be lost.
    Cuts,
}

/// Whether the client asks for frames.
pub fn is_requested(headers: &HeaderMap) -> bool {
    headers.get(FRAMING).is_some_and(|version| version == frame::VERSION)
}

/// Tells the client that frames follow.
pub fn confirm(response: &mut Response) {
    response.headers_mut().insert(FRAMING, HeaderValue::from_static(frame::VERSION));
    // Otherwise nginx holds back the small frames of a followed log.
    response.headers_mut().insert("x-accel-buffering", HeaderValue::from_static("no"));
}

/// `output` in frames, with keep-alives while it is idle. An error ends the stream without the last frame.
pub fn frames(
    output: impl Stream<Item = io::Result<Bytes>> + Send,
) -> impl Stream<Item = io::Result<Bytes>> + Send {
    stream::unfold(Some(Box::pin(output)), |output| async move {
        let mut output = output?;
        Some(match timeout(frame::KEEP_ALIVE_AFTER, output.next()).await {
            Err(_) => (Ok(Bytes::from_static(&frame::KEEP_ALIVE)), Some(output)),
            Ok(Some(Ok(bytes))) => (Ok(frame::encode(&bytes).into()), Some(output)),
            Ok(Some(Err(error))) => (Err(error), None),
            Ok(None) => (Ok(Bytes::from_static(&frame::END)), None),
        })
    })
}

/// Joins a client that speaks frames to a guest that speaks raw bytes, until both directions have ended or one is cut.
pub async fn join<C, G>(
    client: C,
    guest: G,
    on_error: GuestError,
    silence_limit: Option<Duration>,
) -> io::Result<()>
where
    C: AsyncRead + AsyncWrite + Send,
    G: AsyncRead + AsyncWrite + Send,
{
    let ((mut from_client, mut to_client), (from_guest, mut to_guest)) = (split(client), split(guest));
    let downward = async {
        let output = stream::try_unfold(from_guest, move |mut from_guest| async move {
            let mut bytes = Vec::with_capacity(READ_BYTES);
            match from_guest.read_buf(&mut bytes).await {
                Err(error) if on_error == GuestError::Cuts => Err(error),
                Ok(0) | Err(_) => Ok(None),
                Ok(_) => Ok(Some((Bytes::from(bytes), from_guest))),
            }
        });
        let mut frames = Box::pin(frames(output));
        while let Some(frame) = frames.next().await {
            to_client.write_all(&frame?).await?;
            to_client.flush().await?;
        }
        io::Result::Ok(())
    };
    let upward = async {
        let (mut decoder, mut buffer) = (Decoder::default(), vec![0; READ_BYTES]);
        while !decoder.has_ended() {
            let length =
                timeout(silence_limit.unwrap_or(Duration::MAX), from_client.read(&mut buffer)).await??;
            if length == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            let written = to_guest.write_all(&decoder.push(&buffer[..length])).await;
            if on_error == GuestError::Cuts {
                written?;
            }
        }
        // The guest may have closed the connection already, which the other direction reports.
        let _ = to_guest.shutdown().await;
        Ok(())
    };
    tokio::try_join!(downward, upward)?;
    to_client.shutdown().await
}

#[cfg(test)]
mod tests {
    use tokio::io::duplex;

    use super::*;

    #[tokio::test]
    async fn each_direction_ends_separately() {
        let ((mut client, client_end), (mut guest, guest_end)) = (duplex(64), duplex(64));
        let joined = tokio::spawn(join(client_end, guest_end, GuestError::Cuts, None));
        client
            .write_all(&[&frame::KEEP_ALIVE[..], &frame::encode(b"ping"), &frame::END].concat())
            .await
            .unwrap();
        let mut request = Vec::new();
        guest.read_to_end(&mut request).await.unwrap();
        assert_eq!(request, b"ping");
        guest.write_all(b"pong").await.unwrap();
        drop(guest);
        let (mut response, mut decoder) = (Vec::new(), Decoder::default());
        client.read_to_end(&mut response).await.unwrap();
        assert_eq!((decoder.push(&response).as_slice(), decoder.has_ended()), (&b"pong"[..], true));
        joined.await.unwrap().unwrap();
    }

    #[tokio::test]
    async fn silent_client_is_disconnected() {
        let ((_client, client_end), (_guest, guest_end)) = (duplex(64), duplex(64));
        let ended = join(client_end, guest_end, GuestError::Ends, Some(Duration::from_millis(10))).await;
        assert_eq!(ended.unwrap_err().kind(), io::ErrorKind::TimedOut);
    }
}
