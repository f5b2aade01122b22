//! The export of the audit log to the journal and to a log server.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The port of syslog over TLS.
pub const DEFAULT_PORT: u16 = 6514;

/// Where the audit log goes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LogServerStatus {
    /// The server as `HOST:PORT`. Null if there is none.
    pub server: Option<String>,
    /// Whether the server's certificate is verified with stored authorities, instead of those of each host.
    pub has_ca_certificate: bool,
    pub has_client_certificate: bool,
    /// Whether the records go to the journal of `node`.
    pub journal: bool,
    /// The node that sends the records of all nodes and cells now. Null if the export is off.
    pub node: Option<String>,
    pub warnings: Vec<String>,
    pub revision: u64,
}

/// Body of `PUT /v1/log-server`. It replaces all settings. It has no `Debug`, because it holds a key.
#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SetLogServer {
    /// A server for syslog over TLS, as `HOST` or `HOST:PORT`. The default port is 6514.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub server: Option<String>,
    /// The authorities of the server's certificate in PEM format. The default is the authorities of each host.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca_certificate: Option<String>,
    /// A client certificate in PEM format, if the server requires one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate: Option<String>,
    /// Its unencrypted private key in PEM format. You can omit it if `certificate` contains it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// Writes the records to the systemd journal, with the identifier `holm-audit`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub journal: bool,
}
