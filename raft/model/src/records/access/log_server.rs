//! The receivers of the audit log outside the cluster, and how far each has it.

use imbl::OrdMap;
use serde::{Deserialize, Serialize};

use crate::values::secret::{Certificate, Secret};

/// Where the audit log goes. At least one receiver is set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditExport {
    pub to_journal: bool,
    pub server: Option<LogServer>,
}

/// A server for syslog over TLS.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogServer {
    /// A DNS name or an IP address.
    pub host: String,
    pub port: u16,
    /// The authorities of its certificate. If there are none, those of each host apply.
    pub authorities: Vec<Certificate>,
    pub client: Option<ClientCertificate>,
}

/// The certificate with which the nodes authenticate to a log server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientCertificate {
    pub chain: Vec<Certificate>,
    /// In DER: PKCS #8, PKCS #1 or SEC 1.
    pub key: Secret,
}

/// The run and the number of the last exported record, by receiver and by stream.
pub type Exported = OrdMap<String, OrdMap<String, (u64, u64)>>;

impl LogServer {
    /// As `HOST:PORT`.
    pub fn address(&self) -> String {
        let Self { host, port, .. } = self;
        if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
    }
}

impl AuditExport {
    /// The name of the journal among the receivers. A server has its address.
    pub const JOURNAL: &str = "journal";

    pub fn receivers(&self) -> Vec<String> {
        let journal = self.to_journal.then(|| Self::JOURNAL.to_owned());
        journal.into_iter().chain(self.server.as_ref().map(LogServer::address)).collect()
    }
}
