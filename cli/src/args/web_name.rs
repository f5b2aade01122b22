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
    #[arg(long, value_name = "FILE")]
    pub certificate: PathBuf,
    /// The PEM file with the unencrypted private key [default: the certificate's file].
    #[arg(long, value_name = "FILE")]
    pub key: Option<PathBuf>,
    /// The port that every node opens [default: the current port, or 443].
    #[arg(long, value_name = "PORT", value_parser = super::value::between(1, u16::MAX))]
    pub port: Option<u16>,
}
