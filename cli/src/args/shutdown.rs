//! The arguments of `holm cluster shutdown`.

use clap::Args;

use super::value;

const OPTIONS: [&str; 4] = ["timeout", "keep_hosts_on", "dry_run", "no_wait"];

#[derive(Debug, Args)]
pub struct Shutdown {
    /// The time within which all guests must be off. A guest that needs longer is powered off [default: 10m].
    #[arg(long, value_name = "DURATION", value_parser = value::seconds)]
    pub timeout: Option<u32>,
    /// Stop the guests, but do not power the hosts off.
    #[arg(long)]
    pub keep_hosts_on: bool,
    /// Show the order of the VMs and the hosts that would be powered off, without changing the cluster.
    #[arg(long)]
    pub dry_run: bool,
    /// Return as soon as the shutdown has begun.
    #[arg(long)]
    pub no_wait: bool,
    /// Show the latest shutdown.
    #[arg(long, conflicts_with_all = OPTIONS)]
    pub status: bool,
    /// End the shutdown, and start the VMs that it has stopped.
    #[arg(long, conflicts_with_all = OPTIONS, conflicts_with = "status")]
    pub cancel: bool,
}
