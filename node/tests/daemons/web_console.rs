//! The console over WebSocket.

use bytes::Bytes;
use futures::{SinkExt, StreamExt};
use hyper::Method;
use serde_json::json;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_tungstenite::tungstenite::client::ClientRequestBuilder;
use tokio_tungstenite::tungstenite::{Error, Message};
use tokio_tungstenite::{WebSocketStream, client_async};

use crate::cells::{top_with_cells, vm};
use crate::daemon::{Daemon, PATIENCE};

/// Opens the console of the VM `web` over `stream`. The error is the status of the refusal.
pub async fn open<S: AsyncRead + AsyncWrite + Unpin>(
    stream: S,
    protocols: &[&str],
    headers: &[(&str, &str)],
) -> Result<WebSocketStream<S>, u16> {
    open_at("/v1/vms/default%2Fweb/console", stream, protocols, headers).await
}

pub async fn open_at<S: AsyncRead + AsyncWrite + Unpin>(
    path: &str,
    stream: S,
    protocols: &[&str],
    headers: &[(&str, &str)],
) -> Result<WebSocketStream<S>, u16> {
    let mut request = ClientRequestBuilder::new(format!("ws://a{path}").parse().expect("a URI"));
    for protocol in protocols {
        request = request.with_sub_protocol(*protocol);
    }
    for (name, value) in headers {
        request = request.with_header(*name, *value);
    }
    match Box::pin(client_async(request, stream)).await {
        Ok((socket, _)) => Ok(socket),
        Err(Error::Http(response)) => Err(response.status().as_u16()),
        Err(error) => panic!("the handshake failed: {error}"),
    }
}

/// The next message other than a ping. None if the connection was cut.
pub async fn next<S: AsyncRead + AsyncWrite + Unpin>(socket: &mut WebSocketStream<S>) -> Option<Message> {
    let message = async {
        loop {
            match socket.next().await?.ok()? {
                Message::Ping(_) => {}
                message => return Some(message),
            }
        }
    };
    tokio::time::timeout(PATIENCE, message).await.expect("a message or the end arrives")
}

/// Types one key, which the simulated guest echoes.
pub async fn assert_echo<S: AsyncRead + AsyncWrite + Unpin>(socket: &mut WebSocketStream<S>, key: Message) {
    socket.send(key.clone()).await.expect("the console is open");
    let key = key.into_data();
    while !next(socket).await.expect("the console is open").into_data().ends_with(&key) {}
}

pub async fn start_vm(through: &Daemon, node: &str) {
    through.make_guest().await;
    let vm = json!({"name": "web", "flavor": "tiny", "image": "guest", "node": node});
    through.post("/v1/vms", vm).await.expect(202);
    through.until_status("web", "ACTIVE").await;
}

pub async fn connect(node: &Daemon) -> TcpStream {
    TcpStream::connect(&node.api).await.expect("the daemon listens")
}

pub async fn close_code(socket: &mut WebSocketStream<TcpStream>) -> Option<u16> {
    loop {
        if let Message::Close(frame) = next(socket).await? {
            return frame.map(|frame| frame.code.into());
        }
    }
}

#[tokio::test]
async fn console_works_through_another_node_and_closes_when_the_vm_stops() {
    let first = Daemon::first().await;
    let _second = Daemon::joined("n2", &first).await;
    start_vm(&first, "n2").await;
    let origin = format!("http://{}", first.api);
    let mut socket = open(connect(&first).await, &["holm-console"], &[("origin", &origin)]).await.unwrap();
    assert_echo(&mut socket, Message::binary(&b"\xff"[..])).await;
    assert_echo(&mut socket, Message::text("#")).await;
    first.post("/v1/vms/web/stop", json!({"force": true})).await.expect(202);
    assert_eq!(close_code(&mut socket).await, Some(1000));
    first.until_status("web", "SHUTOFF").await;
    assert_eq!(open(connect(&first).await, &[], &[]).await.err(), Some(409));
}

#[tokio::test(flavor = "multi_thread")]
async fn console_of_a_vm_in_a_cell_works_on_the_top() {
    let (top, _cells) = top_with_cells(&["berlin"]).await;
    top.post("/v1/vms", vm("web")).await.expect(202);
    assert_eq!(top.until_status("web", "ACTIVE").await["cell"], "berlin");
    let origin = format!("http://{}", top.api);
    let mut socket = open(connect(&top).await, &["holm-console"], &[("origin", &origin)]).await.unwrap();
    assert_echo(&mut socket, Message::binary(&b"\xff"[..])).await;
    assert_echo(&mut socket, Message::text("#")).await;
    top.post("/v1/vms/web/stop", json!({"force": true})).await.expect(202);
    assert_eq!(close_code(&mut socket).await, Some(1000));
    top.until_status("web", "SHUTOFF").await;
    assert_eq!(open(connect(&top).await, &[], &[]).await.err(), Some(409));
}

#[tokio::test]
async fn foreign_pages_bad_handshakes_and_large_messages_are_refused() {
    let node = Daemon::first().await;
    start_vm(&node, "n1").await;
    let foreign = [("origin", "https://other.example")];
    assert_eq!(open(connect(&node).await, &[], &foreign).await.err(), Some(403));
    for (version, field) in [("8", "Sec-WebSocket-Version"), ("13", "Sec-WebSocket-Key")] {
        let headers =
            [("connection", "upgrade"), ("upgrade", "websocket"), ("sec-websocket-version", version)];
        let refusal = node.send(Method::GET, "/v1/vms/web/console", &headers, Bytes::new()).await;
        assert_eq!(refusal.expect(400).json["field"], field);
    }
    let mut socket = open(connect(&node).await, &[], &[]).await.unwrap();
    socket.feed(Message::binary(vec![b'a'; 65_537])).await.expect("the console is open");
    // The node may close the connection before the whole message is sent.
    let _ = socket.flush().await;
    assert_eq!(close_code(&mut socket).await, Some(1009));
}

#[tokio::test]
async fn close_code_of_a_large_message_passes_through_another_node() {
    let first = Daemon::first().await;
    let _second = Daemon::joined("n2", &first).await;
    start_vm(&first, "n2").await;
    // A reset would overtake the close code only in some attempts.
    for _ in 0..20 {
        let mut socket = open(connect(&first).await, &[], &[]).await.unwrap();
        socket.send(Message::binary(vec![b'a'; 65_537])).await.expect("the node reads the whole message");
        assert_eq!(close_code(&mut socket).await, Some(1009));
    }
}
