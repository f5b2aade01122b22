//! A web server or proxy that sends exactly the bytes that a test chooses, and then closes the connection.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio::task::JoinHandle;

/// The request line and the headers of a request.
#[derive(Clone, Debug)]
pub struct Head(pub String);

impl Head {
    /// The method and the target, such as `GET /disk.img`.
    pub fn request(&self) -> &str {
        self.0.split(" HTTP/").next().unwrap_or_default()
    }

    pub fn header(&self, name: &str) -> Option<&str> {
        let mut headers = self.0.lines().filter_map(|line| line.split_once(": "));
        headers.find(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value)
    }
}

pub struct WebServer {
    pub address: SocketAddr,
    heads: Arc<Mutex<Vec<Head>>>,
    task: JoinHandle<()>,
}

impl WebServer {
    /// Starts a server. The first argument of `respond` counts the earlier requests.
    pub async fn start(respond: impl Fn(usize, &Head) -> Vec<u8> + Send + 'static) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (address, heads) = (listener.local_addr().unwrap(), Arc::new(Mutex::new(Vec::new())));
        let kept = Arc::clone(&heads);
        let task = tokio::spawn(async move {
            for count in 0..usize::MAX {
                let (mut stream, _) = listener.accept().await.unwrap();
                let mut head = Vec::new();
                // A TLS handshake is not ASCII, and has no end of headers to wait for.
                while head.is_ascii() && !head.ends_with(b"\r\n\r\n") {
                    if stream.read_buf(&mut head).await.unwrap_or(0) == 0 {
                        break;
                    }
                }
                let head = Head(String::from_utf8_lossy(&head).into_owned());
                let response = respond(count, &head);
                kept.lock().unwrap().push(head);
                // The client may refuse the response before its end.
                let _ = stream.write_all(&response).await;
            }
        });
        Self { address, heads, task }
    }

    /// The requests since the last call.
    pub fn take(&self) -> Vec<Head> {
        std::mem::take(&mut self.heads.lock().unwrap())
    }
}

impl Drop for WebServer {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// A whole response. Each line of `headers` ends with `\r\n`.
pub fn response(status: u16, headers: &str, body: &[u8]) -> Vec<u8> {
    let length = body.len();
    let head =
        format!("HTTP/1.1 {status} X\r\nconnection: close\r\ncontent-length: {length}\r\n{headers}\r\n");
    [head.as_bytes(), body].concat()
}
