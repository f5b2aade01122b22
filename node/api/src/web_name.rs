//! The name and the certificate under which all nodes serve the web page.

pub use holm_model::web_name::CertificateState;
pub use holm_model::web_service::WebNodeState;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::Timestamp;

/// The largest text of a certificate chain or a key.
pub const PEM_BYTES_MAX: usize = 64 << 10;

/// The cluster's web name, and the nodes that serve it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct WebStatus {
    /// Null unless the nodes have the certificate of a web name.
    pub web: Option<WebName>,
    pub nodes: Vec<WebNode>,
    pub warnings: Vec<String>,
    pub revision: u64,
    /// The address of the web page, if only reverse proxies have its certificate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proxied_url: Option<String>,
    /// The addresses and ranges whose `X-Forwarded-For` and `X-Forwarded-Proto` are believed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub trusted_proxies: Vec<String>,
}

/// A web name and its certificate. The key is never returned.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct WebName {
    pub name: String,
    pub port: u16,
    pub url: String,
    /// The SHA-256 of the certificate.
    pub fingerprint: String,
    pub expires_at: Timestamp,
    pub state: CertificateState,
}

/// Whether one node serves the web name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct WebNode {
    pub name: String,
    pub state: WebNodeState,
    /// The cause of the state `failed`.
    pub reason: Option<String>,
}

/// Body of `PUT /v1/web`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SetWebName {
    /// A DNS name or an IPv4 address for which the certificate is valid.
    pub name: String,
    /// The default is the current port, or else 443.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub port: Option<u16>,
    /// The certificate and its issuers in PEM format, in any order. With `trusted_proxies`, you can omit it to keep the
    /// stored one, or leave it empty to remove that. Without any certificate, the proxies must end TLS.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate: Option<String>,
    /// The unencrypted private key in PEM format. You can omit it if `certificate` contains it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// The IP addresses or ranges of your reverse proxies. Omit it to keep the present ones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trusted_proxies: Option<Vec<String>>,
}

/// Hides the key from logs.
impl std::fmt::Debug for SetWebName {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SetWebName").field("name", &self.name).finish_non_exhaustive()
    }
}
