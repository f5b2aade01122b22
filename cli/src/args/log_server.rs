//! `holm access log-server …` as typed.

use std::path::PathBuf;

use clap::{Args, Subcommand};

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Send a test message, and then the audit log of all nodes and cells.
    ///
    /// The command replaces all earlier settings. A new receiver also gets the records that are already stored.
    Set(Set),
    /// Show where the audit log goes, and whether that works.
    Show,
    /// Stop sending the audit log.
    Remove,
}

#[derive(Debug, Args)]
pub struct Set {
    /// A server for syslog over TLS, as HOST or HOST:PORT. The default port is 6514.
    #[arg(required_unless_present = "journal")]
    pub server: Option<String>,
    /// The PEM file with the authority of the server's certificate [default: the authorities of each host].
    #[arg(long, value_name = "FILE", requires = "server")]
    pub ca_certificate: Option<PathBuf>,
    /// The PEM file with a client certificate, if the server requires one.
    #[arg(long, value_name = "FILE", requires = "server")]
    pub certificate: Option<PathBuf>,
    /// The PEM file with its unencrypted private key [default: the certificate's file].
    #[arg(long, value_name = "FILE", requires = "certificate")]
    pub key: Option<PathBuf>,
    /// Write the records to the systemd journal, where `journalctl -t holm-audit` shows them.
    #[arg(long)]
    pub journal: bool,
}
