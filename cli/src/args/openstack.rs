//! `holm openstack …` as typed.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};

use super::access::Role;
use super::value::duration;

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Serve the OpenStack API on every node, on the port of the REST API.
    Enable,
    /// Stop serving the OpenStack API. This ends its sessions, and keeps all records and access tokens.
    Disable,
    /// Show whether the OpenStack API is on.
    Show,
    /// Create an access token, and print a `clouds.yaml` that uses it.
    ///
    /// The clients work in the project that --project names. The output contains the token's secret, and is printed only
    /// once. To revoke it, run `holm access token delete NAME`.
    Config(Config),
}

#[derive(Debug, Args)]
pub struct Config {
    /// The name of the new access token, which appears in events and in the audit log.
    #[arg(default_value = "openstack")]
    pub name: String,
    /// The permissions of the token. Only an administrator has access to other projects.
    #[arg(long, value_enum, default_value = "operator")]
    pub role: Role,
    /// How long the token is valid. The maximum is 10 years [default: until it is deleted].
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub ttl: Option<Duration>,
    /// The name of the cloud in the file, which you give to clients in OS_CLOUD.
    #[arg(long, value_name = "NAME", default_value = "holm")]
    pub cloud: String,
    /// Where to save the certificate of a closed cluster's authority [default: CLUSTER-ca.pem in ~/.config/holm].
    #[arg(long, value_name = "FILE")]
    pub ca_file: Option<PathBuf>,
}
