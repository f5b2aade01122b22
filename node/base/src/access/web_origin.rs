//! The origins (RFC 6454) whose web pages may send requests to this node.
//!
//! A browser names the page behind a request in `Origin`, and a page cannot change that header. `Origin` is never compared with
//! `Host`: a page that uses DNS rebinding controls both, and other clients may reach a node under any name.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// The scheme, host and port of a web page.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct WebOrigin {
    is_https: bool,
    host: Host,
    port: u16,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Host {
    Address(IpAddr),
    /// In lower case.
    Name(String),
}

impl WebOrigin {
    /// Whether the host is a loopback address, or a name that browsers resolve to one without DNS (RFC 6761).
    pub fn is_loopback(&self) -> bool {
        match &self.host {
            Host::Address(address) => address.is_loopback(),
            Host::Name(name) => name.rsplit('.').next() == Some("localhost"),
        }
    }

    pub fn has_host_of(&self, other: &Self) -> bool {
        self.host == other.host
    }
}

/// A text that is not an origin.
#[derive(Debug, thiserror::Error)]
#[error(
    "{0:?} is not a valid origin. Write the scheme and the host without a path or wildcard, such as \"https://holm.example.com\""
)]
pub struct InvalidOrigin(String);

impl FromStr for WebOrigin {
    type Err = InvalidOrigin;

    fn from_str(text: &str) -> Result<Self, InvalidOrigin> {
        parse(&text.to_ascii_lowercase()).ok_or_else(|| InvalidOrigin(text.to_owned()))
    }
}

fn parse(text: &str) -> Option<WebOrigin> {
    let (is_https, authority) = match text.split_once("://")? {
        ("http", rest) => (false, rest),
        ("https", rest) => (true, rest),
        _ => return None,
    };
    let authority = authority.strip_suffix('/').unwrap_or(authority);
    let (host, port) = match authority.rsplit_once(':') {
        Some((host, port)) if !authority.ends_with(']') => (host, port.parse().ok()?),
        _ => (authority, if is_https { 443 } else { 80 }),
    };
    let is_name =
        !host.is_empty() && host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte));
    let host = match (host.strip_prefix('['), host.parse::<Ipv4Addr>()) {
        (Some(bracketed), _) => {
            Host::Address(bracketed.strip_suffix(']')?.parse::<Ipv6Addr>().ok()?.to_canonical())
        }
        (None, Ok(address)) => Host::Address(address.into()),
        (None, Err(_)) => is_name.then(|| Host::Name(host.to_owned()))?,
    };
    Some(WebOrigin { is_https, host, port })
}

impl fmt::Display for WebOrigin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let scheme = if self.is_https { "https" } else { "http" };
        match &self.host {
            Host::Address(address) => write!(f, "{scheme}://{}", SocketAddr::new(*address, self.port)),
            Host::Name(name) => write!(f, "{scheme}://{name}:{}", self.port),
        }
    }
}

impl TryFrom<String> for WebOrigin {
    type Error = InvalidOrigin;

    fn try_from(text: String) -> Result<Self, InvalidOrigin> {
        text.parse()
    }
}

impl From<WebOrigin> for String {
    fn from(origin: WebOrigin) -> Self {
        origin.to_string()
    }
}

/// The origins that belong to a node.
#[derive(Clone, Debug)]
pub struct OwnOrigins {
    pub api: Service,
    /// `web.listen`, which always uses TLS.
    pub web: Option<Service>,
    /// `web.allowed_origins`
    pub configured: Vec<WebOrigin>,
}

/// The addresses of one listener.
#[derive(Clone, Debug)]
pub struct Service {
    pub listen: SocketAddr,
    /// As `host:port`.
    pub advertised: String,
}

impl OwnOrigins {
    /// The origin at which people open this node's page. `is_https` is the scheme of the API.
    pub fn for_links(&self, is_https: bool) -> String {
        match (self.configured.first(), &self.web) {
            (Some(origin), _) => origin.to_string(),
            (None, Some(web)) => format!("https://{}", web.advertised),
            (None, None) => format!("{}://{}", if is_https { "https" } else { "http" }, self.api.advertised),
        }
    }

    /// Whether `origin` belongs to this node. `is_https` is the scheme that the node serves, and `is_local` tells the addresses of
    /// this host, which matter if the node listens on all of them.
    pub fn contain(&self, origin: &WebOrigin, is_https: bool, is_local: impl Fn(IpAddr) -> bool) -> bool {
        self.configured.contains(origin)
            || self.api.serves(origin, is_https, &is_local)
            || self.web.as_ref().is_some_and(|web| web.serves(origin, true, &is_local))
    }
}

impl Service {
    /// The advertised host. An IPv6 address keeps its brackets.
    pub fn host(&self) -> &str {
        self.advertised.rsplit_once(':').map_or(&self.advertised, |(host, _)| host)
    }

    fn serves(&self, origin: &WebOrigin, is_https: bool, is_local: impl Fn(IpAddr) -> bool) -> bool {
        let scheme = if is_https { "https" } else { "http" };
        if format!("{scheme}://{}", self.advertised)
            .parse()
            .is_ok_and(|advertised: WebOrigin| advertised == *origin)
        {
            return true;
        }
        let listen = self.listen.ip().to_canonical();
        let listens_on = |address: IpAddr| match listen.is_unspecified() {
            // `[::]` accepts IPv4 too, but `0.0.0.0` does not accept IPv6.
            true => (listen.is_ipv6() || address.is_ipv4()) && (address.is_loopback() || is_local(address)),
            false => address == listen,
        };
        let is_own_host = match &origin.host {
            Host::Address(address) => listens_on(*address),
            Host::Name(name) => {
                name == "localhost"
                    && (listens_on(Ipv4Addr::LOCALHOST.into()) || listens_on(Ipv6Addr::LOCALHOST.into()))
            }
        };
        is_own_host && origin.is_https == is_https && origin.port == self.listen.port()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn allows(listen: &str, origin: &str) -> bool {
        let own = OwnOrigins {
            api: Service {
                listen: listen.parse().unwrap(),
                advertised: "Node1.shop.example:7460".to_owned(),
            },
            web: None,
            configured: vec!["https://Holm.example.com/".parse().unwrap()],
        };
        let is_local = |address: IpAddr| ["192.0.2.7", "2001:db8::7"].contains(&address.to_string().as_str());
        origin.parse().is_ok_and(|origin| own.contain(&origin, false, is_local))
    }

    #[test]
    fn only_the_addresses_on_which_the_node_listens_are_its_origins() {
        for (listen, origin, expected) in [
            ("127.0.0.1:7460", "http://127.0.0.1:7460", true),
            ("127.0.0.1:7460", "http://localhost:7460", true),
            ("127.0.0.1:7460", "http://localhost:3000", false),
            ("127.0.0.1:7460", "http://localhost", false),
            ("127.0.0.1:7460", "https://127.0.0.1:7460", false),
            ("127.0.0.1:7460", "http://192.0.2.7:7460", false),
            ("192.0.2.7:7460", "http://localhost:7460", false),
            ("192.0.2.7:80", "http://192.0.2.7", true),
            ("[::1]:7460", "http://[::1]:7460", true),
            ("[::1]:7460", "http://localhost:7460", true),
            ("[2001:db8::7]:80", "http://[2001:DB8:0::7]", true),
            ("0.0.0.0:7460", "http://192.0.2.7:7460", true),
            ("0.0.0.0:7460", "http://localhost:7460", true),
            ("0.0.0.0:7460", "http://192.0.2.8:7460", false),
            ("0.0.0.0:7460", "http://0.0.0.0:7460", false),
            ("0.0.0.0:7460", "http://[2001:db8::7]:7460", false),
            ("0.0.0.0:7460", "http://rebound.example:7460", false),
            ("[::]:7460", "http://[2001:db8::7]:7460", true),
            ("[::]:7460", "http://192.0.2.7:7460", true),
            ("[::]:7460", "http://[2001:db8::8]:7460", false),
        ] {
            assert_eq!(allows(listen, origin), expected, "{origin} on {listen}");
        }
    }

    #[test]
    fn configured_names_must_match_exactly() {
        for (origin, expected) in [
            ("http://node1.shop.example:7460", true),
            ("http://node1.shop.example:8080", false),
            ("https://holm.example.com", true),
            ("https://holm.example.com:443", true),
            ("http://holm.example.com", false),
            ("https://holm.example.com.other.example", false),
        ] {
            assert_eq!(allows("192.0.2.7:7460", origin), expected, "{origin}");
        }
    }

    #[test]
    fn text_that_is_not_an_origin_is_refused() {
        for text in [
            "",
            "null",
            "*",
            "holm.example",
            "file://",
            "http://",
            "http://a@b",
            "http://a/b",
            "http://*.a",
            "http://::1",
        ] {
            assert!(text.parse::<WebOrigin>().is_err(), "{text}");
        }
    }
}
