//! TLS to a cluster's web name. Its certificate is verified as a browser would, by authority, name and time.

use std::sync::{Arc, OnceLock};

use holm_http_client::{Trust, certificates};
use rustls::pki_types::ServerName;
use rustls::{CertificateError, Error};
use serde::{Deserialize, Serialize};
use tokio_rustls::TlsConnector;

use super::credentials::connector;
use super::endpoint::HTTPS;
use super::transport::Failure;

const HTTPS_PORT: u16 = 443;

/// The address at which a person signs in.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WebName {
    pub host: String,
    pub port: u16,
    /// Certificates in PEM format, which are trusted in addition to the authorities of this machine.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca_certificate: Option<String>,
}

impl WebName {
    /// Reads a name, or any address of the web page.
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.trim().to_ascii_lowercase();
        let address = text.strip_prefix(HTTPS).unwrap_or(&text).split(['/', '?', '#']).next()?;
        let (host, port) = match address.split_once(':') {
            Some((host, port)) => (host, port.parse().ok().filter(|port| *port != 0)?),
            None => (address, HTTPS_PORT),
        };
        // Secrets have an underscore, and must not be sent to a DNS server.
        let is_name = !host.contains('_') && ServerName::try_from(host).is_ok();
        is_name.then(|| Self { host: host.to_owned(), port, ca_certificate: None })
    }

    /// The address as people write it.
    pub fn origin(&self) -> String {
        if self.port == HTTPS_PORT { format!("{HTTPS}{}", self.host) } else { self.endpoint() }
    }

    /// The address with its port, because the default port of an endpoint is that of the API.
    pub fn endpoint(&self) -> String {
        format!("{HTTPS}{}:{}", self.host, self.port)
    }

    pub fn is_at(&self, host: &str, port: u16) -> bool {
        self.host.eq_ignore_ascii_case(host) && self.port == port
    }
}

/// Reads the authorities of this machine once, at the first connection.
pub(super) struct WebTls {
    pub name: WebName,
    connector: OnceLock<Result<TlsConnector, Error>>,
}

impl WebTls {
    pub fn new(name: WebName) -> Self {
        Self { name, connector: OnceLock::new() }
    }

    pub fn connector(&self) -> Result<&TlsConnector, Failure> {
        let loaded = self.connector.get_or_init(|| {
            let given = certificates(self.name.ca_certificate.as_deref().unwrap_or_default());
            Ok(connector(Arc::new(Trust::host_and(given.unwrap_or_default()).verifier()?)))
        });
        loaded
            .as_ref()
            .map_err(|error| Failure::Foreign(format!("cannot load the trusted authorities: {error}")))
    }
}

pub(super) fn refusal(error: &CertificateError) -> String {
    match error {
        CertificateError::UnknownIssuer | CertificateError::BadSignature | CertificateError::Other(_) => {
            "this machine does not trust its certificate".into()
        }
        error => error.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_address_of_the_page_names_the_cluster() {
        for (text, expected) in [
            ("https://holm.example.com", Some("https://holm.example.com:443")),
            (" HTTPS://Holm.example.com:8443/ui/vms?q=1 ", Some("https://holm.example.com:8443")),
            ("192.0.2.1", Some("https://192.0.2.1:443")),
            ("http://holm.example.com", None),
            ("https://ben:secret@holm.example.com", None),
            ("https://", None),
            ("holm_secret", None),
        ] {
            assert_eq!(WebName::parse(text).map(|web| web.endpoint()).as_deref(), expected, "{text}");
        }
    }
}
