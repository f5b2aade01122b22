//! `holm access web …` as typed.

use std::path::PathBuf;

use clap::{Args, Subcommand};

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Set the web name, or renew its certificate.
    ///
    /// Every node then serves the page under this name, without a restart. To renew the certificate, run the same command
    /// from the hook of your ACME client.
    Set(Set),
    /// Show the web name, the expiry of its certificate, and the nodes that serve it.
    Show,
    /// Remove the web name and its certificate.
    Remove,
}

#[derive(Debug, Args)]
pub struct Set {
    /// The DNS name, for example `holm.example.com`.
    pub name: String,
    /// The PEM file with the certificate and its issuers, for example `fullchain.pem`.
    #[arg(long, value_name = "FILE", required_unless_present_any = ["trusted_proxies", "no_trusted_proxy"])]
    pub certificate: Option<PathBuf>,
    /// The PEM file with the unencrypted private key [default: the certificate's file].
    #[arg(long, value_name = "FILE", requires = "certificate")]
    pub key: Option<PathBuf>,
    /// The port that every node opens [default: the current port, or 443].
    #[arg(long, value_name = "PORT", value_parser = super::value::between(1, u16::MAX))]
    pub port: Option<u16>,
    /// Believe the X-Forwarded-For and X-Forwarded-Proto of this IP address or range. Can be repeated. If the nodes have
    /// no certificate, the proxy ends TLS, --port is its port, and the nodes open none [default: the current proxies].
    #[arg(long = "trusted-proxy", value_name = "ADDRESS", value_delimiter = ',')]
    pub trusted_proxies: Vec<String>,
    /// Trust no proxy any more.
    #[arg(long, conflicts_with = "trusted_proxies")]
    pub no_trusted_proxy: bool,
    /// Remove the stored certificate, because the proxy ends TLS.
    #[arg(long, conflicts_with = "certificate", requires = "trusted_proxies")]
    pub no_certificate: bool,
}
