//! The statements of a reverse proxy about its client.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use axum::http::HeaderMap;

const FOR: &str = "x-forwarded-for";
const PROTO: &str = "x-forwarded-proto";
/// A node removes these when it forwards a request, because the next node may trust its address.
pub const PROXY_HEADERS: [&str; 2] = [FOR, PROTO];

/// Whether an address belongs to a trusted proxy at present.
pub type IsProxy = Arc<dyn Fn(IpAddr) -> bool + Send + Sync>;

/// The client of a trusted proxy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Forwarded {
    /// Its port is 0, unless the proxy has reported one.
    pub address: SocketAddr,
    /// None if the proxy has not reported it.
    pub is_https: Option<bool>,
}

impl Forwarded {
    /// None if `peer` is not a trusted proxy.
    pub fn of(headers: &HeaderMap, peer: SocketAddr, is_proxy: &IsProxy) -> Option<Self> {
        let (clients, protocols) = (list(headers, FOR), list(headers, PROTO));
        if clients.is_empty() && protocols.is_empty() || !is_proxy(peer.ip()) {
            return None;
        }
        // Each proxy appends its own client. Anything before the first untrusted one is that client's claim.
        let mut address = peer;
        for client in clients.iter().rev().map_while(|it| parse(it)) {
            address = client;
            if !is_proxy(client.ip()) {
                break;
            }
        }
        let is_https =
            protocols.last().map(|it| it.eq_ignore_ascii_case("https") || it.eq_ignore_ascii_case("wss"));
        Some(Self { address, is_https })
    }
}

fn list(headers: &HeaderMap, name: &str) -> Vec<String> {
    let lines = headers.get_all(name).iter().map(|line| String::from_utf8_lossy(line.as_bytes()));
    lines.flat_map(|line| line.split(',').map(|it| it.trim().to_owned()).collect::<Vec<_>>()).collect()
}

/// An address for the audit log. Proxies rarely report the port of their client.
pub fn address_text(address: SocketAddr) -> String {
    if address.port() == 0 { address.ip().to_string() } else { address.to_string() }
}

fn parse(text: &str) -> Option<SocketAddr> {
    let without_port =
        || text.trim_matches(['[', ']']).parse().ok().map(|ip: IpAddr| (ip.to_canonical(), 0).into());
    text.parse().ok().or_else(without_port)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_trusted_proxies_are_believed() {
        let is_proxy: IsProxy = Arc::new(|address| address.to_string().starts_with("10."));
        for (peer, lines, expected) in [
            ("10.0.0.5:1", &["192.0.2.7"][..], Some("192.0.2.7:0")),
            ("10.0.0.5:1", &["127.0.0.1, 192.0.2.7"], Some("192.0.2.7:0")),
            ("10.0.0.5:1", &["10.9.9.9", "192.0.2.7:4000, 10.0.0.6"], Some("192.0.2.7:4000")),
            ("10.0.0.5:1", &["2001:db8::7"], Some("[2001:db8::7]:0")),
            ("10.0.0.5:1", &["192.0.2.7, unknown"], Some("10.0.0.5:1")),
            ("192.0.2.9:1", &["192.0.2.7"], None),
        ] {
            let headers: HeaderMap =
                lines.iter().map(|it| (FOR.parse().unwrap(), it.parse().unwrap())).collect();
            let found = Forwarded::of(&headers, peer.parse().unwrap(), &is_proxy);
            assert_eq!(found.map(|it| it.address.to_string()).as_deref(), expected, "{lines:?}");
        }
    }
}
