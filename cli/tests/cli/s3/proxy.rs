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
    /// The heads of all requests.
    pub requests: Arc<Mutex<Vec<String>>>,
}

impl Proxy {
    pub fn start(store: SocketAddr) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("loopback has a free port");
        let address = listener.local_addr().expect("it listens");
        let proxy = Self { address, plan: Arc::default(), requests: Arc::default() };
        let shared = (Arc::clone(&proxy.plan), Arc::clone(&proxy.requests));
        std::thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let (plan, requests) = shared.clone();
                std::thread::spawn(move || serve(&client, store, &plan, &requests));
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
    client.write_all(&response[..if fault == Some(Fault::Cut) { response.len() / 2 } else { response.len() }])
}
