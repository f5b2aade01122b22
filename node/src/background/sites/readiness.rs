//! Tests whether a guest of this node accepts a connection, or responds to an HTTP request.

use std::time::Duration;

use holm_model::VmId;
use holm_model::site::Readiness;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::app::App;
use crate::ops::Caller;
use crate::ops::vms::tunnel;

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);

/// One attempt. The error is the reason why the guest is not ready.
pub async fn probe(app: &App, vm: VmId, test: &Readiness) -> Result<(), String> {
    let stream =
        tunnel::connect(app, &Caller::root(), vm, test.port).await.map_err(|failure| failure.detail)?;
    let Some(path) = &test.path else { return Ok(()) };
    let request = format!("GET {path} on port {}", test.port);
    match tokio::time::timeout(RESPONSE_TIMEOUT, status(stream, path)).await {
        Ok(Ok(Some(200..400))) => Ok(()),
        Ok(Ok(Some(status))) => Err(format!("{request} has the status {status}")),
        Ok(Ok(None)) => Err(format!("the response to {request} is not HTTP")),
        Ok(Err(error)) => Err(format!("{request} failed: {error}")),
        Err(_) => Err(format!("{request} got no response")),
    }
}

/// Reads only the status, because the guest's response is not trusted.
async fn status(mut stream: TcpStream, path: &str) -> std::io::Result<Option<u16>> {
    let host = stream.peer_addr()?;
    stream
        .write_all(
            format!("GET {path} HTTP/1.1\r\nHost: {host}\r\nUser-Agent: holm\r\nConnection: close\r\n\r\n")
                .as_bytes(),
        )
        .await?;
    let mut head = [0; b"HTTP/1.1 200".len()];
    stream.read_exact(&mut head).await?;
    Ok(str::from_utf8(&head[9..])
        .ok()
        .filter(|_| head.starts_with(b"HTTP/1."))
        .and_then(|status| status.parse().ok()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_an_http_response_has_a_status() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        for (response, expected) in [
            ("HTTP/1.0 204 No Content\r\n", Some(204)),
            ("HTTP/1.1 503 Busy\r\n", Some(503)),
            ("SSH-2.0-OpenSSH_9.2\r\n", None),
        ] {
            let client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
            let mut server = listener.accept().await.unwrap().0;
            server.write_all(response.as_bytes()).await.unwrap();
            assert_eq!(status(client, "/health").await.unwrap(), expected);
        }
    }
}
