//! The address of a daemon's API, as `--endpoint` takes it.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;

use super::credentials::Credentials;
use super::web_name::WebName;
use crate::error::Error;

/// Port of the REST API when an endpoint names none.
pub const DEFAULT_PORT: u16 = 7460;
/// The beginning of an endpoint that is reached over TLS.
pub const HTTPS: &str = "https://";

/// The address of one daemon.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Endpoint {
    /// Plain HTTP over TCP. `host` is without the brackets of an IPv6 address.
    Tcp { host: String, port: u16 },
    /// HTTP over TLS.
    Tls { host: String, port: u16, credentials: Arc<Credentials> },
    /// Plain HTTP over a Unix socket of this machine.
    Unix(PathBuf),
}

impl Endpoint {
    /// Parses `host:port`, `host`, `http://host:port` or `unix:/path`.
    ///
    /// # Errors
    /// [`Error::Usage`] that names the accepted forms.
    pub fn parse(text: &str) -> Result<Self, Error> {
        Self::parse_with(text, None)
    }

    /// Parses the forms of [`Endpoint::parse`], and `https://host:port` if there are credentials.
    ///
    /// # Errors
    /// As [`Endpoint::parse`], and for `https` without credentials.
    pub fn parse_with(text: &str, credentials: Option<&Arc<Credentials>>) -> Result<Self, Error> {
        let wrong = |why: &str| {
            let hint = "use `host:port`, `http://host:port`, `https://host:port` or `unix:/path`";
            Error::usage(
                format!("`{}` is not a valid endpoint: {why}", crate::secrets::hide_password(text)),
                hint,
            )
        };
        if let Some(path) = text.strip_prefix("unix:") {
            let path = PathBuf::from(path.strip_prefix("//").unwrap_or(path));
            return if path.is_absolute() {
                Ok(Self::Unix(path))
            } else {
                Err(wrong("the path is not absolute"))
            };
        }
        let (encrypted, rest) = match text.split_once("://") {
            Some(("http", rest)) => (false, rest),
            Some(("https", rest)) => (true, rest),
            Some(_) => return Err(wrong("the scheme is not supported")),
            None => (false, text),
        };
        let rest = rest.strip_suffix('/').unwrap_or(rest);
        if rest.contains(['/', '?', '#', '@']) || rest.contains(char::is_whitespace) {
            return Err(wrong("an endpoint can contain only a host and a port"));
        }
        let (host, port) =
            split_port(rest).ok_or_else(|| wrong("the port is not a number from 1 to 65535"))?;
        if host.is_empty() {
            return Err(wrong("the host is missing"));
        }
        if !host.is_ascii() {
            return Err(wrong("write an international name in its ASCII form, which begins with `xn--`"));
        }
        let host = host.to_owned();
        match (encrypted, credentials) {
            (false, _) => Ok(Self::Tcp { host, port }),
            (true, Some(credentials)) => Ok(Self::Tls { host, port, credentials: Arc::clone(credentials) }),
            (true, None) => Err(Error::usage(
                format!(
                    "`{text}` requires a login, which `holm` uses to verify that the node belongs to the \
                     cluster"
                ),
                "run `holm login` and paste the login that `holm access token create` prints",
            )),
        }
    }

    /// The endpoint of another node of the same cluster, at `address`, with the same encryption and credentials.
    ///
    /// # Errors
    /// As [`Endpoint::parse`].
    pub fn sibling(&self, address: &str) -> Result<Self, Error> {
        match self {
            Self::Tls { credentials, .. } => {
                Self::parse_with(&format!("{HTTPS}{address}"), Some(credentials))
            }
            _ => Self::parse(address),
        }
    }

    /// The credentials for an encrypted connection.
    pub fn credentials(&self) -> Option<&Credentials> {
        match self {
            Self::Tls { credentials, .. } => Some(credentials),
            Self::Tcp { .. } | Self::Unix(_) => None,
        }
    }

    /// The web name of a sign-in, if this endpoint is that name.
    pub fn web_name(&self) -> Option<&WebName> {
        let Self::Tls { host, port, credentials } = self else { return None };
        credentials.web_name().filter(|web| web.is_at(host, *port))
    }

    /// The value of the `Authorization` header; none on unencrypted connections, which must not carry a secret.
    pub fn authorization(&self) -> Option<String> {
        self.credentials().and_then(Credentials::authorization)
    }

    /// Value of the `Host` header.
    pub fn host_header(&self) -> String {
        match self {
            Self::Tcp { host, port } | Self::Tls { host, port, .. } if host.contains(':') => {
                format!("[{host}]:{port}")
            }
            Self::Tcp { host, port } | Self::Tls { host, port, .. } => format!("{host}:{port}"),
            Self::Unix(_) => "localhost".into(),
        }
    }
}

/// `host[:port]`, with IPv6 addresses in brackets or bare.
fn split_port(text: &str) -> Option<(&str, u16)> {
    if let Some(rest) = text.strip_prefix('[') {
        let (host, after) = rest.split_once(']')?;
        return match after.strip_prefix(':') {
            Some(port) => Some((host, parse_port(port)?)),
            None if after.is_empty() => Some((host, DEFAULT_PORT)),
            None => None,
        };
    }
    if text.parse::<std::net::Ipv6Addr>().is_ok() {
        return Some((text, DEFAULT_PORT));
    }
    match text.rsplit_once(':') {
        Some((host, port)) => Some((host, parse_port(port)?)),
        None => Some((text, DEFAULT_PORT)),
    }
}

fn parse_port(text: &str) -> Option<u16> {
    text.parse().ok().filter(|port| *port != 0)
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tcp { .. } => write!(f, "http://{}", self.host_header()),
            Self::Tls { .. } => write!(f, "{HTTPS}{}", self.host_header()),
            Self::Unix(path) => write!(f, "unix:{}", path.display()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::login::{Fingerprint, Secret};

    #[test]
    fn every_documented_form_is_understood() {
        let tcp = |host: &str, port| Endpoint::Tcp { host: host.into(), port };
        let cases = [
            ("10.0.0.1:7460", tcp("10.0.0.1", 7460)),
            ("node-a", tcp("node-a", 7460)),
            ("http://node-a:80", tcp("node-a", 80)),
            ("http://node-a:80/", tcp("node-a", 80)),
            ("[::1]:7461", tcp("::1", 7461)),
            ("http://[fd00::2]", tcp("fd00::2", 7460)),
            ("::1", tcp("::1", 7460)),
            ("unix:/run/holm/api.sock", Endpoint::Unix("/run/holm/api.sock".into())),
            ("unix:///run/holm/api.sock", Endpoint::Unix("/run/holm/api.sock".into())),
        ];
        for (text, expected) in cases {
            assert_eq!(Endpoint::parse(text).unwrap(), expected, "{text}");
        }
    }

    #[test]
    fn a_wrong_endpoint_is_a_usage_error_that_shows_the_forms() {
        for text in [
            "ftp://a",
            "a:0",
            "a:70000",
            "a:b",
            ":7460",
            "http://",
            "unix:relative",
            "a/b",
            "http://a/v1",
            "user@a",
            "a b",
            "bücher.example",
        ] {
            let error = Endpoint::parse(text).expect_err(text);
            assert_eq!(error.exit_code(), 2, "{text}");
            assert!(error.to_string().starts_with(&format!("`{text}` is not a valid endpoint: ")), "{error}");
        }
    }

    #[test]
    fn an_ipv6_endpoint_is_shown_in_brackets() {
        assert_eq!(Endpoint::parse("::1").unwrap().to_string(), "http://[::1]:7460");
    }

    #[test]
    fn an_encrypted_endpoint_needs_a_login_and_names_the_command() {
        let error = Endpoint::parse("https://a:1").unwrap_err();
        assert_eq!(error.exit_code(), 2);
        assert!(error.to_string().starts_with("`https://a:1` requires a login"), "{error}");
        let credentials = Credentials::new(Fingerprint::of(b"authority"), None);
        let endpoint = Endpoint::parse_with("https://[fd00::2]", Some(&credentials)).unwrap();
        assert_eq!(endpoint.to_string(), "https://[fd00::2]:7460");
        assert_eq!(endpoint.sibling("10.0.0.3:7460").unwrap().to_string(), "https://10.0.0.3:7460");
    }

    #[test]
    fn a_token_is_sent_to_encrypted_endpoints_only() {
        let credentials = Credentials::new(Fingerprint::of(b"a"), Some(Secret::new("holm_x".into())));
        let authorization = |text| Endpoint::parse_with(text, Some(&credentials)).unwrap().authorization();
        assert_eq!(authorization("https://a:1").as_deref(), Some("Bearer holm_x"));
        for plain in ["http://a:1", "a:1", "unix:/run/holm/api.sock"] {
            assert_eq!(authorization(plain), None, "{plain}");
        }
    }
}
