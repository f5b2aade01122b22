//! Decides which requests may use the user's login. Other users of this machine and any website can connect to the proxy.
//!
//! The page signs in as it does on a node, but without a cookie. Browsers would send that to every port of 127.0.0.1.

use std::collections::VecDeque;
use std::net::SocketAddr;

use holm_api::session;
use holm_trust::check_owner;
use hyper::Method;
use hyper::header::{AUTHORIZATION, HOST, ORIGIN, SEC_WEBSOCKET_PROTOCOL};
use hyper::http::request::Parts;
use parking_lot::Mutex;
use sha2::{Digest, Sha256};
use uuid::Uuid;

/// The most sessions. A further one replaces the oldest.
const SESSIONS_MAX: usize = 64;

pub struct Guard {
    address: SocketAddr,
    /// The secret of the link on standard output.
    pub printed_secret: String,
    /// The secret of the link that the browser is started with. Other users can read a process's arguments, so only
    /// connections of this user can use it.
    pub launch_secret: String,
    sessions: Mutex<VecDeque<String>>,
}

#[derive(Debug, PartialEq, Eq)]
pub enum Verdict {
    Forward,
    SignedIn {
        secret: String,
    },
    SignedOut,
    /// The request names another host, or comes from another website.
    Foreign,
    NotSignedIn,
}

impl Guard {
    pub fn new(address: SocketAddr) -> Self {
        Self {
            address,
            printed_secret: new_secret(),
            launch_secret: new_secret(),
            sessions: Mutex::default(),
        }
    }

    /// Checks a request on the connection from `peer`.
    pub fn check(&self, request: &Parts, peer: SocketAddr) -> Verdict {
        let text = |name: &str| request.headers.get(name).and_then(|value| value.to_str().ok());
        let host = text(HOST.as_str()).unwrap_or_default();
        let port = self.address.port();
        // A website can make its own DNS name point to 127.0.0.1.
        let is_own_host = host == format!("127.0.0.1:{port}") || host == format!("localhost:{port}");
        if !is_own_host
            || request.headers.get(ORIGIN).is_some_and(|origin| *origin != format!("http://{host}"))
        {
            return Verdict::Foreign;
        }
        let route = (&request.method, request.uri.path());
        match route {
            (&Method::GET | &Method::HEAD, path) if is_page(path) => return Verdict::Forward,
            (&Method::POST, "/v1/sessions") => {
                return self.sign_in(text(AUTHORIZATION.as_str()).and_then(session::link_secret), peer);
            }
            _ => {}
        }
        let secret = text(session::HEADER)
            .or_else(|| session::protocol_secret(text(SEC_WEBSOCKET_PROTOCOL.as_str())?));
        let mut sessions = self.sessions.lock();
        match sessions.iter().position(|known| matches(secret, known)) {
            None => Verdict::NotSignedIn,
            Some(index) if route == (&Method::DELETE, "/v1/sessions/current") => {
                sessions.remove(index);
                Verdict::SignedOut
            }
            Some(_) => Verdict::Forward,
        }
    }

    fn sign_in(&self, link: Option<&str>, peer: SocketAddr) -> Verdict {
        let is_valid = matches(link, &self.printed_secret)
            || (matches(link, &self.launch_secret) && check_owner(peer, self.address).is_ok());
        if !is_valid {
            return Verdict::NotSignedIn;
        }
        let (mut sessions, secret) = (self.sessions.lock(), new_secret());
        sessions.push_front(secret.clone());
        sessions.truncate(SESSIONS_MAX);
        Verdict::SignedIn { secret }
    }
}

fn new_secret() -> String {
    Uuid::new_v4().simple().to_string()
}

/// Compares digests, so that the time taken reveals nothing about the secret.
fn matches(sent: Option<&str>, secret: &str) -> bool {
    sent.is_some_and(|sent| Sha256::digest(sent) == Sha256::digest(secret))
}

/// Whether `path` is part of the page, also for a reverse proxy that resolves `..` in it.
fn is_page(path: &str) -> bool {
    let has_dots = path.to_ascii_lowercase().replace("%2e", ".").contains("..");
    matches!(path, "/" | "/ui") || (path.starts_with("/ui/") && !has_dots)
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream};

    use super::*;

    fn check(guard: &Guard, line: &str, headers: &[(&'static str, &str)], peer: SocketAddr) -> Verdict {
        let (method, path) = line.split_once(' ').unwrap();
        let request =
            hyper::Request::builder().method(method).uri(path).header(HOST, guard.address.to_string());
        let (mut request, ()) = request.body(()).unwrap().into_parts();
        for (name, value) in headers {
            request.headers.insert(*name, value.parse().unwrap());
        }
        guard.check(&request, peer)
    }

    #[test]
    fn only_the_page_is_served_without_a_session() {
        let guard = Guard::new("127.0.0.1:8000".parse().unwrap());
        let check = |line, headers: &[_]| check(&guard, line, headers, guard.address);
        for line in ["GET /", "GET /ui/vms/shop%2Fweb.1", "HEAD /ui/"] {
            assert_eq!(check(line, &[]), Verdict::Forward, "{line}");
        }
        for line in ["GET /v1/vms", "POST /ui/", "GET /uix", "GET /ui/../v1/vms", "GET /ui/%2E./v1/vms"] {
            assert_eq!(check(line, &[]), Verdict::NotSignedIn, "{line}");
        }
        assert_eq!(check("GET /ui/", &[("host", "localhost:8000")]), Verdict::Forward);
        for header in
            [("host", "other.example:8000"), ("origin", "http://127.0.0.1:8001"), ("origin", "null")]
        {
            assert_eq!(check("GET /ui/", &[header]), Verdict::Foreign, "{header:?}");
        }
    }

    #[test]
    fn launch_link_needs_a_connection_of_this_user() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let guard = Guard::new(listener.local_addr().unwrap());
        let link = format!("Link {}", guard.launch_secret);
        let sign_in = |peer| check(&guard, "POST /v1/sessions", &[("authorization", &link)], peer);
        let own = TcpStream::connect(guard.address).unwrap();
        assert!(matches!(sign_in(own.local_addr().unwrap()), Verdict::SignedIn { .. }));
        assert_eq!(sign_in("127.0.0.1:1".parse().unwrap()), Verdict::NotSignedIn);
    }
}
