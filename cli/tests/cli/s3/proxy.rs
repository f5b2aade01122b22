//! An HTTP proxy in front of a store that injects planned faults.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;

use parking_lot::Mutex;

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Fault {
    /// Responds with this status and an error document, without forwarding the request.
    Error(u16),
    FlipBit,
    /// Forwards the request, and only half of the response.
    Cut,
    /// Never responds.
    Hang,
}

/// Each fault is applied once, to the first request whose head contains all of its words.
type Plan = Vec<(&'static str, Fault)>;

pub struct Proxy {
    pub address: SocketAddr,
    pub plan: Arc<Mutex<Plan>>,
    /// The key of an object that all listings omit.
    pub omitted: Arc<Mutex<Option<String>>>,
    /// The heads of all requests.
    pub requests: Arc<Mutex<Vec<String>>>,
}

impl Proxy {
    pub fn start(store: SocketAddr) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("loopback has a free port");
        let address = listener.local_addr().expect("it listens");
        let proxy = Self { address, plan: Arc::default(), omitted: Arc::default(), requests: Arc::default() };
        let shared = (Arc::clone(&proxy.plan), Arc::clone(&proxy.requests), Arc::clone(&proxy.omitted));
        std::thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let (plan, requests, omitted) = shared.clone();
                std::thread::spawn(move || serve(&client, store, &plan, &requests, &omitted));
            }
        });
        proxy
    }
}

fn serve(
    mut client: &TcpStream,
    store: SocketAddr,
    plan: &Mutex<Plan>,
    requests: &Mutex<Vec<String>>,
    omitted: &Mutex<Option<String>>,
) -> io::Result<()> {
    let mut reader = BufReader::new(client);
    let lines = reader.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty());
    let head: String = lines.map(|line| line + "\r\n").collect();
    let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    let mut body = vec![0; length.unwrap_or(0)];
    reader.read_exact(&mut body)?;
    requests.lock().push(head.clone());
    let fault = {
        let mut plan = plan.lock();
        let index = plan.iter().position(|(words, _)| words.split(' ').all(|word| head.contains(word)));
        index.map(|index| plan.remove(index).1)
    };
    match fault {
        Some(Fault::Error(status)) => {
            let error = "<Error><Code>InternalError</Code><Message>Injected.</Message></Error>";
            let length = error.len();
            return write!(
                client,
                "HTTP/1.1 {status} X\r\nconnection: close\r\ncontent-length: {length}\r\n\r\n{error}"
            );
        }
        Some(Fault::Hang) => return reader.read(&mut [0]).map(drop),
        Some(Fault::FlipBit) => body[0] ^= 1,
        Some(Fault::Cut) | None => {}
    }
    let mut store = TcpStream::connect(store)?;
    write!(store, "{head}connection: close\r\n\r\n")?;
    store.write_all(&body)?;
    let mut response = Vec::new();
    store.read_to_end(&mut response)?;
    if let Some(key) = omitted.lock().as_deref().filter(|_| head.contains("list-type=2")) {
        response = without_object(&String::from_utf8_lossy(&response), key).into_bytes();
    }
    client.write_all(&response[..if fault == Some(Fault::Cut) { response.len() / 2 } else { response.len() }])
}

fn without_object(response: &str, key: &str) -> String {
    let Some(start) = response.find(&format!("<Contents><Key>{key}</Key>")) else {
        return response.to_owned();
    };
    let (_, before) = response[..start].split_once("\r\n\r\n").expect("the response has a head");
    let (_, after) = response[start..].split_once("</Contents>").expect("the listing is whole");
    let length = before.len() + after.len();
    format!("HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: {length}\r\n\r\n{before}{after}")
}
