//! `holm cluster policy …` as typed.

use std::time::Duration;

use clap::{Args, Subcommand};

use super::value::{bytes_per_s, duration};

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Show the policy and the allowed range of each value.
    Show,
    /// Change the values that you specify, and keep the others.
    Set(Set),
}

#[derive(Debug, Args)]
#[command(group(clap::ArgGroup::new("change").required(true).multiple(true)
    .args(["lease_ttl", "margin", "autostart_wait", "migrations_per_node", "migration_bandwidth"])))]
pub struct Set {
    /// How long a node can run failover VMs without contact with the cluster. A shorter lease gives faster failover,
    /// but shorter network outages then also stop failover VMs.
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub lease_ttl: Option<Duration>,
    /// The additional time that the cluster waits before it fences a node. It allows for clock drift and for VMs that
    /// are slow to stop.
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub margin: Option<Duration>,
    /// How long a node waits for the cluster after booting. After this time, it starts its pinned VMs without the
    /// cluster.
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub autostart_wait: Option<Duration>,
    /// The number of migrations in which one node takes part at the same time, as source or destination. Further
    /// migrations are queued.
    #[arg(long, value_name = "N")]
    pub migrations_per_node: Option<u32>,
    /// The bytes per second that a migration sends at most, for example `50M`, or `unlimited`.
    #[arg(long, value_name = "SIZE", value_parser = bandwidth)]
    pub migration_bandwidth: Option<u64>,
}

/// A rate, or 0 for no limit.
fn bandwidth(text: &str) -> Result<u64, String> {
    if text == "unlimited" {
        return Ok(0);
    }
    bytes_per_s(text).map_err(|why| format!("{why}. Use `unlimited` to remove the limit"))
}
