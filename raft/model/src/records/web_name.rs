//! The name and the certificate under which all nodes serve the web page. A top never copies them to its cells.

use serde::{Deserialize, Serialize};

use crate::values::id::Timestamp;
use crate::values::secret::{Certificate, Secret};

pub const HTTPS_PORT: u16 = 443;
/// Most certificates in a chain.
pub const CHAIN_MAX: usize = 8;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WebName {
    /// A DNS name in lower case, or an IPv4 address.
    pub name: String,
    pub port: u16,
    /// The server's certificate, followed by its issuers.
    pub chain: Vec<Certificate>,
    /// In DER: PKCS #8, PKCS #1 or SEC 1.
    pub key: Secret,
    pub validity: Validity,
}

impl WebName {
    /// The origin as browsers write it, such as `https://holm.example.com`.
    pub fn origin(&self) -> String {
        match self.port {
            HTTPS_PORT => format!("https://{}", self.name),
            port => format!("https://{}:{port}", self.name),
        }
    }
}

/// The dates in a certificate. They do not move when the cluster's clock is set.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Validity {
    pub from: Timestamp,
    pub until: Timestamp,
}
