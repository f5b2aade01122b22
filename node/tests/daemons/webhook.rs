//! A receiver of alerts on loopback, with or without TLS.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::sync::{Arc, Mutex};

use holm_api::{Alert, AlertNotice};
use rustls::{ServerConfig, ServerConnection, StreamOwned};

pub struct Webhook {
    pub url: String,
    alerts: Arc<Mutex<Vec<Alert>>>,
}

impl Webhook {
    pub fn start(tls: Option<Arc<ServerConfig>>) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let scheme = if tls.is_some() { "https" } else { "http" };
        let hook =
            Self { url: format!("{scheme}://{}/", listener.local_addr().unwrap()), alerts: Arc::default() };
        let alerts = Arc::clone(&hook.alerts);
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let _ = match tls.clone() {
                    Some(tls) => {
                        serve(StreamOwned::new(ServerConnection::new(tls).unwrap(), stream), &alerts)
                    }
                    None => serve(stream, &alerts),
                };
            }
        });
        hook
    }

    pub fn received(&self, kind: &str) -> Vec<Alert> {
        self.alerts.lock().unwrap().iter().filter(|alert| alert.kind == kind).cloned().collect()
    }
}

fn serve(stream: impl Read + Write, alerts: &Mutex<Vec<Alert>>) -> io::Result<()> {
    let (mut stream, mut head) = (BufReader::new(stream), String::new());
    while stream.read_line(&mut head)? > 2 {}
    let notice = serde_json::Deserializer::from_reader(&mut stream).into_iter::<AlertNotice>().next();
    alerts.lock().unwrap().extend(notice.ok_or(io::ErrorKind::UnexpectedEof)??.alerts);
    stream.get_mut().write_all(b"HTTP/1.1 204 No Content\r\n\r\n")
}
